// Creates valid and invalid DNS node lists (EIP-1459).

import { multiaddr } from '@multiformats/multiaddr'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { toString as toText } from 'uint8arrays/to-string'
import type { TxtResolver } from '../../src/extras/networks/index.ts'

const encodeText = (text: string): Uint8Array => new TextEncoder().encode(text)

const BRANCH = 'enrtree-branch:'

/** The contents of a node record. */
export interface RecordInit {
  /** A secp256k1 key, 32 bytes. */
  readonly secretKey?: Uint8Array
  readonly multiaddrs?: readonly string[]
  readonly clusterId?: number
  readonly shards?: readonly number[]
  /** Keys to add or replace. */
  readonly entries?: Readonly<Record<string, Uint8Array>>
}

/** Encodes and signs a node record (EIP-778). */
export function createRecord(init: RecordInit = {}): string {
  const { secretKey = secp256k1.utils.randomSecretKey(), clusterId = 66, shards = [0] } = init
  const multiaddrs = (init.multiaddrs ?? ['/dns4/a.example/tcp/443/wss']).flatMap((address) => {
    const { bytes } = multiaddr(address.replace(/\/p2p\/.*/, ''))
    return [...uint16(bytes.length), ...bytes]
  })
  const entries: Record<string, Uint8Array> = {
    id: encodeText('v4'),
    multiaddrs: Uint8Array.from(multiaddrs),
    rs: Uint8Array.from([...uint16(clusterId), shards.length, ...shards.flatMap(uint16)]),
    secp256k1: secp256k1.getPublicKey(secretKey),
    waku2: Uint8Array.of(0b1111),
    ...init.entries
  }
  const pairs = Object.entries(entries).sort(([a], [b]) => (a < b ? -1 : 1))
  const content = [
    Uint8Array.of(1),
    ...pairs.flatMap(([key, value]) => [encodeText(key), value])
  ].map(encodeItem)
  const signature = secp256k1.sign(keccak_256(encodeList(content)), secretKey, { prehash: false })
  return `enr:${toText(encodeList([encodeItem(signature), ...content]), 'base64url')}`
}

/** A published list of nodes. */
export interface NodeTree {
  readonly url: string
  /** The text of each entry by its domain name. */
  readonly texts: Map<string, string>
}

/**
 * Signs a tree.
 *
 * @param entries - node records, or the text of any other entry
 * @param links - URLs of other trees
 */
export function createTree(
  domain: string,
  entries: readonly string[],
  links: readonly string[] = [],
  secretKey = secp256k1.utils.randomSecretKey()
): NodeTree {
  const texts = new Map<string, string>()
  const add = (text: string): string => {
    const hash = toText(keccak_256(encodeText(text)).subarray(0, 16), 'base32upper')
    texts.set(`${hash}.${domain}`, text)
    return hash
  }
  /** Adds branches of up to 13 entries above others until one is left. */
  const addBranches = (hashes: readonly string[]): string => {
    if (hashes.length <= 13) {
      return add(BRANCH + hashes.join())
    }
    const groups = Array.from({ length: Math.ceil(hashes.length / 13) }, (_, index) =>
      hashes.slice(13 * index, 13 * (index + 1))
    )
    return addBranches(groups.map((group) => add(BRANCH + group.join())))
  }
  const roots = [entries, links].map((all) => addBranches(all.map(add)))
  const root = `enrtree-root:v1 e=${roots[0]} l=${roots[1]} seq=1`
  const signature = secp256k1.sign(keccak_256(encodeText(root)), secretKey, { prehash: false })
  texts.set(domain, `${root} sig=${toText(Uint8Array.of(...signature, 0), 'base64url')}`)
  const publicKey = toText(secp256k1.getPublicKey(secretKey), 'base32upper')
  return { url: `enrtree://${publicKey}@${domain}`, texts }
}

/** Resolves the entries of some trees. */
export function resolverOf(...trees: readonly Pick<NodeTree, 'texts'>[]): TxtResolver {
  return async (name) => trees.flatMap(({ texts }) => texts.get(name) ?? [])
}

/** Encodes bytes in RLP. */
function encodeItem(bytes: Uint8Array): Uint8Array {
  return bytes.length === 1 && (bytes[0] ?? 0) < 0x80
    ? bytes
    : Uint8Array.from([...header(0x80, bytes.length), ...bytes])
}

function encodeList(items: readonly Uint8Array[]): Uint8Array {
  const content = items.flatMap((item) => [...item])
  return Uint8Array.from([...header(0xc0, content.length), ...content])
}

function header(offset: number, length: number): readonly number[] {
  return length < 56
    ? [offset + length]
    : length < 256
      ? [offset + 56, length]
      : [offset + 57, ...uint16(length)]
}

function uint16(value: number): readonly [number, number] {
  return [value >> 8, value & 0xff]
}
