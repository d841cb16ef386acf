// Converts between the SDK's form of a message and ours. Only the rate limit proof differs: it has fields there, and is bytes here.
import type { IProtoMessage, IRateLimitProof } from '@waku/interfaces'
import { reader, writer } from 'protons-runtime'
import type { WakuMessage } from 'waku-light/message'
import { copyValue } from './copy-value.ts'

/** In the order of their field numbers (17/WAKU2-RLN-RELAY). All are bytes. */
const PROOF_FIELDS = [
  'proof',
  'merkleRoot',
  'epoch',
  'shareX',
  'shareY',
  'nullifier',
  'rlnIdentifier'
] as const

/** The SDK sends nothing for which {@link encodeProto} gives more. */
export const MAX_WIRE_BYTES = 2 ** 20

/** Writes the same bytes as the SDK, which checks no field and keeps those that have their default value. */
export function encodeProto(proto: IProtoMessage): Uint8Array {
  const { payload, contentTopic, version, timestamp, meta, rateLimitProof, ephemeral } = proto
  const output = writer()
  for (const [tag, kind, value] of [
    [10, 'bytes', payload?.length ? payload : undefined],
    [18, 'string', contentTopic],
    [24, 'uint32', version],
    [80, 'sint64', timestamp],
    [90, 'bytes', meta],
    [170, 'bytes', rateLimitProof && encodeProof(rateLimitProof)],
    [248, 'bool', ephemeral]
  ] as const) {
    if (value !== undefined && value !== null) {
      output.uint32(tag)[kind](value as never)
    }
  }
  return output.finish().slice()
}

export function toProto(message: WakuMessage): IProtoMessage {
  const { payload, contentTopic, version, timestamp, meta, ephemeral } = message
  const rateLimitProof = message.rateLimitProof && decodeProof(message.rateLimitProof)
  return { payload, contentTopic, version, timestamp, meta, ephemeral, rateLimitProof }
}

export function copyProof(proof: IRateLimitProof): IRateLimitProof {
  return {
    ...proof,
    ...Object.fromEntries(PROOF_FIELDS.map((name) => [name, copyValue(proof[name])]))
  }
}

function encodeProof(proof: IRateLimitProof): Uint8Array {
  const output = writer()
  PROOF_FIELDS.forEach((name, index) => output.uint32(((index + 1) << 3) | 2).bytes(proof[name]))
  return output.finish()
}

/** Returns undefined for a proof of another format, which is no reason to lose its message. */
function decodeProof(bytes: Uint8Array): IRateLimitProof | undefined {
  const fields = new Map(PROOF_FIELDS.map((name): [string, Uint8Array] => [name, new Uint8Array()]))
  try {
    for (const input = reader(bytes); input.pos < input.len;) {
      const tag = input.uint32()
      const name = PROOF_FIELDS[(tag >>> 3) - 1]
      if (name === undefined || (tag & 7) !== 2) {
        return undefined
      }
      fields.set(name, input.bytes())
    }
    return Object.fromEntries(fields) as unknown as IRateLimitProof
  } catch {
    return undefined
  }
}
