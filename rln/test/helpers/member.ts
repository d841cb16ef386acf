import { hexToBytes } from '@noble/hashes/utils.js'
import { expect } from 'chai'
import type { CounterStore } from '../../src/counter.ts'
import type { RlnError, RlnErrorCode } from '../../src/errors.ts'
import proofs from '../vectors/rln-proofs.json' with { type: 'json' }

/** The throwaway member of the recorded proofs. */
export const MEMBER = {
  secret: BigInt(proofs.member.secret),
  commitment: BigInt(proofs.member.commitment),
  root: BigInt(proofs.member.root),
  limit: proofs.member.limit,
  index: proofs.member.index,
  path: proofs.member.path.map(BigInt)
}

export function toMessage(recorded: { payload: string; contentTopic: string; timestamp: string }): {
  payload: Uint8Array<ArrayBuffer>
  contentTopic: string
  timestamp: bigint
} {
  return {
    contentTopic: recorded.contentTopic,
    payload: hexToBytes(recorded.payload),
    timestamp: BigInt(recorded.timestamp)
  }
}

export function toNs(ms: number): bigint {
  return BigInt(ms) * 1_000_000n
}

export function memoryStore(records = new Map<string, string>()): CounterStore {
  return async (key, change) => {
    await Promise.resolve()
    const [text, result] = change(records.get(key))
    records.set(key, text)
    return result
  }
}

export async function expectCode(call: Promise<unknown>, code: RlnErrorCode): Promise<RlnError> {
  const error = await call.then(
    () => expect.fail(`no ${code}`),
    (thrown: unknown) => thrown as RlnError
  )
  expect(error.code, error.message).to.equal(code)
  return error
}
