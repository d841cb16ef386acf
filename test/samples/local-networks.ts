// Replaces `waku-light/networks` in samples, so that they never contact a public network or resolver.
import * as networks from '../../src/extras/networks/index.ts'

export const { dnsOverHttps } = networks

export const dnsList: typeof networks.dnsList = (url) =>
  networks.dnsList(url, { resolvers: [async () => []] })

export const STATUS_PROD = {
  clusterId: 66,
  shards: [0, 1, 2, 3, 4, 5, 6, 7],
  discovery: [
    dnsList('enrtree://AOGYWMBYOUIMOENHXCHILPKY3ZRFEULMFI4DOM442QSZ73TT2A7VI@nodes.example')
  ]
}
