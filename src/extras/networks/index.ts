/**
 * `waku-light/networks`: predefined public networks, and ways to discover their service nodes.
 *
 * @module networks
 */
export type { FoundNode, Network, NodeSource } from '../../base/peers/model/network.ts'
export { type DnsListOptions, dnsList } from './dns-list.ts'
export { dnsOverHttps, type TxtResolver } from './dns-over-https.ts'
export {
  LOGOS_DEV,
  LOGOS_TEST,
  RAILGUN,
  STATUS_PROD,
  STATUS_STAGING,
  WAKU_NETWORK
} from './networks.ts'
export { nodeSource } from './node-source.ts'
