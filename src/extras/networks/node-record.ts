import { CODE_IP4, CODE_IP6, CODE_TCP, multiaddr } from '@multiformats/multiaddr'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { fromString } from 'uint8arrays/from-string'
import { toString as toText } from 'uint8arrays/to-string'
import type { FoundNode } from '../../base/peers/model/network.ts'
import type { Service } from '../../base/peers/model/peer.ts'
import { InvalidMessageError } from '../../errors.ts'

/** Largest record, in bytes (EIP-778). */
const MAX_RECORD_BYTES = 300

const SIGNATURE_BYTES = 64

/** Precedes a secp256k1 key in its peer id: an identity multihash of a libp2p public key. */
const PEER_ID_PREFIX = [0x00, 0x25, 0x08, 0x02, 0x12, 0x21]

/** Bits of the key `waku2` (31/WAKU2-ENR). */
const SERVICE_BITS: readonly (readonly [number, Service])[] = [
  [1, 'store'],
  [2, 'filter'],
  [3, 'light-push'],
  [4, 'sync']
]

/**
 * Reads a node record (EIP-778) and checks its signature.
 *
 * @param text - `enr:` and the record in base64url
 * @throws an {@link InvalidMessageError} if it is malformed or the signature is wrong
 */
export function decodeNodeRecord(text: string): FoundNode {
  const entries = readVerifiedEntries(text)
  const key = entries.get('secp256k1') ?? new Uint8Array()
  const peerId = toText(Uint8Array.from([...PEER_ID_PREFIX, ...key]), 'base58btc')
  const capabilities = entries.get('waku2')?.[0]
  const tcp = entries.get('tcp')
  const listed = decodeMultiaddrs(entries.get('multiaddrs'))
  // A node with a domain name lists its TCP port twice.
  const addresses = listed.some((address) => /\/dns.*\/tcp\/\d+$/.test(address))
    ? listed
    : listed.concat(
        decodeTcp(CODE_IP4, entries.get('ip'), tcp),
        decodeTcp(CODE_IP6, entries.get('ip6'), entries.get('tcp6') ?? tcp)
      )
  return {
    peerId,
    multiaddrs: addresses.map((address) => `${address}/p2p/${peerId}`),
    ...decodeShards(entries),
    services:
      capabilities === undefined
        ? undefined
        : SERVICE_BITS.filter(([bit]) => (capabilities >> bit) & 1).map(([, service]) => service)
  }
}

/** Verifies a record and returns its values by key. Values that are lists are left out. */
function readVerifiedEntries(text: string): Map<string, Uint8Array> {
  const record = fromBase64(text)
  const all = readItem(record, 0)
  if (!all.isList || all.end !== record.length || record.length > MAX_RECORD_BYTES) {
    throw new InvalidMessageError('the node record is malformed')
  }
  const items: Item[] = []
  for (let position = all.start; position < all.end;) {
    const item = readItem(record, position)
    items.push(item)
    position = item.end
  }
  const [signature, sequence, ...pairs] = items
  if (signature === undefined || sequence === undefined || pairs.length % 2 !== 0) {
    throw new InvalidMessageError('the node record is malformed')
  }
  const valueOf = ({ start, end }: Item): Uint8Array => record.subarray(start, end)
  const entries = new Map<string, Uint8Array>()
  let previous = ''
  for (let index = 0; index < pairs.length; index += 2) {
    const [key, value] = pairs.slice(index, index + 2) as [Item, Item]
    const name = toText(valueOf(key), 'ascii')
    if (name <= previous) {
      throw new InvalidMessageError('the keys of the node record are not sorted')
    }
    previous = name
    if (!value.isList) {
      entries.set(name, valueOf(value))
    }
  }
  const content = record.subarray(signature.end)
  const isSigned =
    toText(entries.get('id') ?? new Uint8Array(), 'ascii') === 'v4' &&
    isSignedBy(
      entries.get('secp256k1'),
      valueOf(signature),
      encodeListHeader(content.length),
      content
    )
  if (!isSigned) {
    throw new InvalidMessageError('the node record has an invalid signature')
  }
  return entries
}

/** Checks a signature of secp256k1 over keccak-256. Bytes after the first 64, such as a recovery id, are ignored. */
export function isSignedBy(
  publicKey: Uint8Array | undefined,
  signature: Uint8Array,
  ...signed: readonly Uint8Array[]
): boolean {
  const hash = keccak_256.create()
  signed.forEach((bytes) => hash.update(bytes))
  try {
    return (
      publicKey?.length === 33 &&
      secp256k1.verify(signature.subarray(0, SIGNATURE_BYTES), hash.digest(), publicKey, {
        prehash: false
      })
    )
  } catch {
    return false // the key or the signature is malformed
  }
}

/** Decodes what follows `enr:`. */
function fromBase64(text: string): Uint8Array {
  try {
    return fromString(text.slice('enr:'.length), 'base64url')
  } catch (cause) {
    throw new InvalidMessageError('the node record is not valid base64url', { cause })
  }
}

/** The content offsets of an item in RLP, Ethereum's encoding of nested lists. */
interface Item {
  readonly isList: boolean
  readonly start: number
  readonly end: number
}

/** Reads the header of an item. Records have at most 300 bytes, so a length takes at most two bytes. */
function readItem(bytes: Uint8Array, position: number): Item {
  const first = bytes[position] ?? 0
  const isList = first >= 0xc0
  const short = first - (isList ? 0xc0 : 0x80)
  let start = position
  let length = 1 // a byte below 0x80 stands for itself
  if (first >= 0x80) {
    const lengthBytes = Math.max(0, short - 55)
    start += 1 + lengthBytes
    length =
      lengthBytes === 0
        ? short
        : bytes.subarray(position + 1, start).reduce((sum, byte) => 256 * sum + byte, 0)
  }
  if (start + length > bytes.length) {
    throw new InvalidMessageError('the node record is truncated')
  }
  return { isList, start, end: start + length }
}

/** Encodes the header of a list in RLP. */
function encodeListHeader(length: number): Uint8Array {
  return Uint8Array.from(
    length < 56
      ? [0xc0 + length]
      : length < 256
        ? [0xf8, length]
        : [0xf9, length >> 8, length & 0xff]
  )
}

/** Decodes `multiaddrs`, each prefixed with a two-byte length. Skips addresses that name a peer, because they are relayed. */
function decodeMultiaddrs(bytes: Uint8Array = new Uint8Array()): readonly string[] {
  const addresses: string[] = []
  for (let position = 0; position + 2 < bytes.length;) {
    const start = position + 2
    position = start + readUint16(bytes, position)
    try {
      const address = multiaddr(bytes.subarray(start, position)).toString()
      if (position <= bytes.length && !address.includes('/p2p')) {
        addresses.push(address)
      }
    } catch {
      // other implementations skip unknown addresses too
    }
  }
  return addresses
}

/** Decodes an IP address and a port, which has no leading zeros. Returns nothing if one is missing or malformed, or the address is zero. */
function decodeTcp(code: number, ip?: Uint8Array, port?: Uint8Array): readonly string[] {
  if (
    ip?.length !== (code === CODE_IP4 ? 4 : 16) ||
    !ip.some(Boolean) ||
    !port?.[0] ||
    port.length > 2
  ) {
    return []
  }
  return [multiaddr(Uint8Array.of(code, ...ip, CODE_TCP, ...[0, ...port].slice(-2))).toString()]
}

/** Decodes the cluster and its shards, from a list (`rs`) or from a bitmap of 128 bytes (`rsv`). */
function decodeShards(
  entries: ReadonlyMap<string, Uint8Array>
): Pick<FoundNode, 'clusterId' | 'shards'> {
  const list = entries.get('rs')
  const bitmap = entries.get('rsv')
  if (list !== undefined && list.length >= 3 && list.length === 3 + 2 * (list[2] ?? 0)) {
    const shards = Array.from({ length: list[2] ?? 0 }, (_, index) =>
      readUint16(list, 3 + 2 * index)
    )
    return { clusterId: readUint16(list, 0), shards }
  }
  if (bitmap?.length === 130) {
    const isSet = (shard: number): boolean =>
      (((bitmap[2 + (shard >> 3)] ?? 0) >> (shard & 7)) & 1) === 1
    const shards = Array.from({ length: 1024 }, (_, shard) => shard).filter(isSet)
    return { clusterId: readUint16(bitmap, 0), shards }
  }
  return {}
}

function readUint16(bytes: Uint8Array, position: number): number {
  return 256 * (bytes[position] ?? 0) + (bytes[position + 1] ?? 0)
}
