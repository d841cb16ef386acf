import { keccak_256 } from '@noble/hashes/sha3.js'
import { fromString } from 'uint8arrays/from-string'
import { toString as toText } from 'uint8arrays/to-string'
import { race } from '../../base/lib/async/concurrency.ts'
import { withDeadline } from '../../base/lib/async/deadline.ts'
import { encodeText } from '../../base/lib/bytes.ts'
import { unwrap } from '../../base/lib/input.ts'
import type { FoundNode, NodeSource } from '../../base/peers/model/network.ts'
import {
  ConnectionError,
  InvalidArgumentError,
  InvalidMessageError,
  LimitExceededError
} from '../../errors.ts'
import { dnsOverHttps, type TxtResolver } from './dns-over-https.ts'
import { decodeNodeRecord, isSignedBy } from './node-record.ts'
import { nodeSource } from './node-source.ts'

/** Public resolvers that allow requests from web pages, in order of preference. */
const PUBLIC_RESOLVERS = ['https://cloudflare-dns.com/dns-query', 'https://dns.google/dns-query']

/** How long to wait for a resolver before also asking the next one, in milliseconds. */
const HEAD_START_MS = 500

/** Timeout for one entry, in milliseconds. */
const LOOKUP_TIMEOUT_MS = 5_000

/** Maximum number of concurrent lookups. */
const MAX_LOOKUPS = 4

/** Maximum number of entries that one search reads, across all trees. */
const MAX_ENTRIES = 500

/** Options for {@link dnsList}. */
export interface DnsListOptions {
  /**
   * The resolvers to use for TXT records, in order. The next resolver is tried if the previous one
   * fails, returns a forged entry, or doesn't respond within half a second.
   *
   * Defaults to Cloudflare's and Google's DNS over HTTPS resolvers.
   */
  readonly resolvers?: readonly TxtResolver[] | undefined
}

/**
 * Discovers service nodes from a list that is published in DNS (EIP-1459). All signatures and
 * hashes are verified, so you don't have to trust the resolvers.
 *
 * @param url - the URL of the list, in the form `enrtree://{public key}@{domain}`
 * @throws an {@link InvalidArgumentError} if the URL is malformed
 *
 * @example
 * ```ts
 * const discovery = [dnsList('enrtree://AOGYWMBY…@nodes.example')]
 * const node = await createLightNode({ network: { clusterId: 66, shards: [0], discovery } })
 * ```
 */
export function dnsList(url: string, { resolvers }: DnsListOptions = {}): NodeSource {
  const name = unwrap(String(url))
  const root = parseUrl(name)
  if (root === undefined) {
    throw new InvalidArgumentError('url', 'must have the form enrtree://{public key}@{domain}')
  }
  const chosen = resolvers?.slice()
  return nodeSource({
    name,
    find: (signal) => findNodes(root, chosen ?? PUBLIC_RESOLVERS.map(dnsOverHttps), signal)
  })
}

/** An entry of a tree. */
interface Entry {
  /** The domain of the tree. */
  readonly domain: string
  /** The key that signs the tree. */
  readonly publicKey: Uint8Array
  /** The hash of the entry; undefined for the root of the tree. */
  readonly hash?: string | undefined
}

/** The TXT record of an entry, or the error that its lookup failed with. */
interface Lookup {
  readonly entry: Entry
  readonly text: string
  readonly error?: Error
}

/** Reads a tree and its linked trees, in random order, so that clients spread over all nodes. */
async function* findNodes(
  root: Entry,
  resolvers: readonly TxtResolver[],
  signal: AbortSignal
): AsyncGenerator<FoundNode> {
  const names = new Set([root.domain])
  const waiting = [root]
  const running = new Map<Entry, Promise<Lookup>>()
  while (waiting.length + running.size > 0) {
    while (waiting.length > 0 && running.size < MAX_LOOKUPS) {
      const next = waiting.pop() as Entry
      running.set(next, lookUp(next, resolvers, signal))
    }
    const { entry, text, error } = await Promise.race(running.values())
    signal.throwIfAborted()
    running.delete(entry)
    if (error !== undefined && entry === root) {
      throw error
    }
    const children = error === undefined ? childrenOf(entry, text) : undefined
    for (const child of children ?? []) {
      if (!names.has(nameOf(child)) && names.size < MAX_ENTRIES) {
        names.add(nameOf(child))
        waiting.push(child)
      }
    }
    if (children === undefined) {
      yield toNode(nameOf(entry), text, error)
    }
  }
  if (names.size === MAX_ENTRIES) {
    throw new LimitExceededError('the node list is too long to read in full', MAX_ENTRIES)
  }
}

/** Looks an entry up and checks it. Never rejects. */
async function lookUp(
  entry: Entry,
  resolvers: readonly TxtResolver[],
  signal: AbortSignal
): Promise<Lookup> {
  const name = nameOf(entry)
  const attempts = resolvers.map((resolve) => async (inner: AbortSignal) => {
    const text = (await resolve(name, inner)).find((each) => isGenuine(entry, each))
    if (text === undefined) {
      throw new InvalidMessageError('the DNS entry is missing or forged')
    }
    return text
  })
  try {
    const text = await withDeadline('lookup', { signal }, LOOKUP_TIMEOUT_MS, ({ signal: inner }) =>
      race(attempts, HEAD_START_MS, inner)
    )
    return { entry, text }
  } catch (cause) {
    const reasons = cause instanceof AggregateError ? cause.errors : [cause]
    const error = new ConnectionError(`${name}: ${reasons.map(String).join('; ')}`, { cause })
    return { entry, text: '', error }
  }
}

/** Returns the entries to which an entry refers. Undefined if it is a node. */
function childrenOf(entry: Entry, text: string): readonly Entry[] | undefined {
  const root = ROOT.exec(text)
  if (root !== null) {
    const [, , nodes, links] = root
    return [links, nodes].map((hash) => ({ ...entry, hash })) // the last one is read first
  }
  if (text.startsWith('enrtree://')) {
    return [parseUrl(text) ?? []].flat()
  }
  const hashes = /^enrtree-branch:(.*)$/.exec(text)?.[1]?.split(',')
  return hashes
    ?.filter((hash) => HASH.test(hash))
    .map((hash) => ({ order: Math.random(), entry: { ...entry, hash } }))
    .sort((a, b) => a.order - b.order)
    .map((child) => child.entry)
}

const HASH = /^[A-Z2-7]{20,52}$/
const ROOT = /^(enrtree-root:v1 e=([A-Z2-7]{20,52}) l=([A-Z2-7]{20,52}) seq=\d+) sig=([\w-]{87})$/

/** Checks the signature of a root, or the hash of any other entry. */
function isGenuine({ hash, publicKey }: Entry, text: string): boolean {
  if (hash === undefined) {
    const [, signed = '', , , signature = ''] = ROOT.exec(text) ?? []
    return isSignedBy(publicKey, fromString(signature, 'base64url'), encodeText(signed))
  }
  const digest = keccak_256(encodeText(text)).subarray(0, Math.floor((hash.length * 5) / 8))
  return toText(digest, 'base32upper') === hash
}

function toNode(name: string, text: string, error: Error | undefined): FoundNode {
  try {
    if (error === undefined) {
      return decodeNodeRecord(text)
    }
    throw error
  } catch (reason) {
    return { peerId: name, multiaddrs: [], error: reason as Error }
  }
}

function nameOf({ hash, domain }: Entry): string {
  return hash === undefined ? domain : `${hash}.${domain}`
}

/** Parses `enrtree://{public key}@{domain}`. */
function parseUrl(url: string): Entry | undefined {
  const [, key = '', domain = ''] =
    /^enrtree:\/\/([A-Z2-7]{52}[ACEGIKMOQSUWY246])@([a-z0-9_-]{1,63}(?:\.[a-z0-9_-]{1,63})+)$/i.exec(
      url
    ) ?? []
  return domain === '' ? undefined : { domain, publicKey: fromString(key, 'base32upper') }
}
