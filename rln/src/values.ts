// The values of 17/WAKU2-RLN-RELAY, as logos-delivery computes and encodes them.
import { keccak_256 } from '@noble/hashes/sha3.js'
import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { poseidon1 } from 'poseidon-lite/poseidon1'
import { poseidon2 } from 'poseidon-lite/poseidon2'
import { writer } from 'protons-runtime'
import { fromLittleEndian, ORDER, toLittleEndian } from './field.ts'

/** The fields of a message that a proof covers. */
export interface ProvedMessage {
  /** The payload exactly as it is sent, after any encryption. */
  readonly payload: Uint8Array
  /** The content topic. */
  readonly contentTopic: string
  /**
   * The message's timestamp, in nanoseconds since the Unix epoch. The prover rejects messages
   * without a timestamp.
   */
  readonly timestamp?: bigint | undefined
}

/** A Groth16 proof and the outputs of the circuit. */
export interface Proof {
  readonly proof: Uint8Array
  readonly root: bigint
  readonly x: bigint
  readonly y: bigint
  readonly nullifier: bigint
}

export const TREE_DEPTH = 20
export const IDENTIFIER: Uint8Array = /* @__PURE__ */ utf8ToBytes(
  'rln/waku-rln-relay/v2.0.0\0\0\0\0\0\0\0'
)

export function hashToField(bytes: Uint8Array): bigint {
  return fromLittleEndian(keccak_256(bytes)) % ORDER
}

export function toCommitment(secret: bigint): bigint {
  return poseidon1([secret])
}

export function toRoot(
  commitment: bigint,
  { limit, index, path }: { limit: number; index: number; path: readonly bigint[] }
): bigint {
  return path.reduce(
    (node, sibling, level) => poseidon2((index >> level) & 1 ? [sibling, node] : [node, sibling]),
    poseidon2([commitment, limit])
  )
}

export function toSignal({ payload, contentTopic, timestamp = 0n }: ProvedMessage): Uint8Array {
  return concatBytes(payload, utf8ToBytes(contentTopic), toLittleEndian(timestamp, 8))
}

/** Divides in floating point as nodes do, for which the last nanoseconds of an epoch belong to the next one. */
export function toEpoch(timestamp: bigint, epochSeconds: number): number {
  return Math.floor(Number(timestamp) / 1e9 / epochSeconds)
}

export function toExternalNullifier(epoch: number): bigint {
  return poseidon2([hashToField(toLittleEndian(epoch)), hashToField(IDENTIFIER)])
}

export function encodeRateLimitProof(
  { proof, root, x, y, nullifier }: Proof,
  epoch: number
): Uint8Array<ArrayBuffer> {
  const numbers = [root, epoch, x, y, nullifier].map((value) => toLittleEndian(value))
  const output = writer()
  for (const [index, field] of [proof, ...numbers, IDENTIFIER].entries()) {
    output.uint32(((index + 1) << 3) | 2).bytes(field)
  }
  return new Uint8Array(output.finish())
}
