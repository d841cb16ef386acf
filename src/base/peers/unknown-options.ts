import { warnOnce } from '../lib/input.ts'

/** What people mean by the names of `@waku/sdk` and logos-delivery. */
const MEANINGS: readonly (readonly [RegExp, string])[] = [
  [/^(network|cluster|shard|numshards|pubsub)/, 'network: { clusterId, shards }'],
  [/^defaultbootstrap|discovery/, 'the `network` option with a preset from waku-light/networks'],
  [/^(bootstrap|peers|multiaddr|address)|nodes?$/, 'serviceNodes'],
  [/^maxm(sg|essage)/, 'network: { maxMessageBytes }'],
  [/key$/, 'privateKey'],
  [/^libp2p/, 'createServicePeers(libp2p, options)']
]

/** Warns about each option that has no effect, and names the right one. */
export function warnAboutUnknown(options: object, known: readonly string[], prefix = ''): void {
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !known.includes(name)) {
      const plain = name.toLowerCase().replace(/[-_]/g, '')
      const meant =
        MEANINGS.find(([pattern]) => pattern.test(plain))?.[1] ??
        known.find((candidate) => candidate.toLowerCase().startsWith(plain)) ??
        `one of ${known.join(', ')}`
      warnOnce(`ignoring the unknown option \`${prefix}${name}\`; use ${meant}`)
    }
  }
}
