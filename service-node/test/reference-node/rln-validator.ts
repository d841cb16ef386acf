import { reader } from 'protons-runtime'
import type { WakuMessage } from 'waku-light/message'

/** The causes as the reference node's metrics name them. On the wire they all look the same. */
export type Verdict =
  'valid' | 'invalid_timestamp' | 'timestamp_mismatch' | 'invalid_root' | 'invalid_proof' | 'spam'

/** A real verifier. Takes proof, root, epoch, y, nullifier, identifier and signal, in hex. */
export type Verify = (values: readonly (string | undefined)[]) => Promise<boolean>

/** Checks proofs as the reference node does, for `checkProof` of its model. It shares no code with the prover. */
export class RlnValidator {
  readonly verdicts: Verdict[] = []
  /** The signals seen with each nullifier, in refused messages too. Two would reveal the secret. */
  readonly signals = new Map<string, Set<string>>()
  readonly #verify: Verify
  readonly #contract: { readonly roots: readonly bigint[] }
  readonly #epochSeconds: number
  readonly #spent = new Set<string>()
  #roots: bigint[] = []
  #fetchedAtMs = 0

  constructor(
    verify: Verify,
    contract: { readonly roots: readonly bigint[] },
    epochSeconds: number
  ) {
    this.#verify = verify
    this.#contract = contract
    this.#epochSeconds = epochSeconds
  }

  async judge(message: WakuMessage, nowMs: number): Promise<Verdict> {
    const verdict = await this.#check(message, nowMs)
    this.verdicts.push(verdict)
    return verdict
  }

  async #check(message: WakuMessage, nowMs: number): Promise<Verdict> {
    const { root, epoch, nullifier, signal, values } = parseProof(message)
    if (nullifier !== '') {
      this.signals.set(nullifier, (this.signals.get(nullifier) ?? new Set<string>()).add(signal))
    }
    const seconds = Number(message.timestamp ?? 0) / 1e9
    if (Math.abs(seconds - nowMs / 1000) > 20) {
      return 'invalid_timestamp'
    }
    if (Number(epoch) !== Math.floor(seconds / this.#epochSeconds)) {
      return 'timestamp_mismatch'
    }
    if (!this.#roots.includes(root) && nowMs - this.#fetchedAtMs >= 2000) {
      this.#fetchedAtMs = nowMs
      this.#roots = [...new Set([...this.#contract.roots, ...this.#roots])].slice(0, 50)
    }
    if (!this.#roots.includes(root)) {
      return 'invalid_root'
    }
    if (!(await this.#verify(values))) {
      return 'invalid_proof'
    }
    const isSpent = this.#spent.has(nullifier)
    this.#spent.add(nullifier)
    return isSpent ? 'spam' : 'valid'
  }
}

export function parseProof(message: WakuMessage): {
  root: bigint
  epoch: bigint
  nullifier: string
  signal: string
  values: Parameters<Verify>[0]
} {
  const input = reader(message.rateLimitProof ?? new Uint8Array(0))
  const fields: string[] = []
  try {
    while (input.pos < input.len) {
      fields[input.uint32() >> 3] = Buffer.from(input.bytes()).toString('hex')
    }
  } catch {
    fields.length = 0 // As if there were no proof.
  }
  const [, proof, root, epoch, , y, nullifier = '', identifier] = fields
  const time = Buffer.alloc(8)
  time.writeBigInt64LE(message.timestamp ?? 0n)
  const signal = Buffer.concat([message.payload, Buffer.from(message.contentTopic), time]).toString(
    'hex'
  )
  const toNumber = (hex = ''): bigint =>
    BigInt(`0x0${Buffer.from(hex, 'hex').reverse().toString('hex')}`)
  return {
    root: toNumber(root),
    epoch: toNumber(epoch),
    nullifier,
    signal,
    values: [proof, root, epoch, y, nullifier, identifier, signal]
  }
}
