import { isBytes } from '@noble/hashes/utils.js'
import type { Counter, Quota } from './counter.ts'
import type { Engine } from './engine.ts'
import { assertArgument, RlnError } from './errors.ts'
import type { MembershipCache } from './membership.ts'
import type { ProverProgress } from './options.ts'
import { untilAborted } from './until-aborted.ts'
import {
  encodeRateLimitProof,
  hashToField,
  type ProvedMessage,
  toEpoch,
  toExternalNullifier,
  toSignal
} from './values.ts'

/** Generates rate limit proofs. Pass it as the `proof` option of a push, an outbox or a channel. */
export interface Prover {
  /**
   * Generates the rate limit proof for a message.
   *
   * Each call counts against your quota for the epoch (the rate limit period) that the message's
   * timestamp falls in, because it uses up one of that epoch's message ids. This is true even if
   * the new proof replaces one that a service node rejected.
   */
  (
    message: ProvedMessage,
    pubsubTopic?: string,
    context?: {
      readonly signal?: AbortSignal | undefined
      readonly isRenewal?: boolean | undefined
    }
  ): Promise<Uint8Array<ArrayBuffer>>
  /**
   * Does the slow work that precedes a proof, such as warming up the worker. waku-light calls this
   * method before it sets a message's timestamp.
   *
   * If no quota is available in the current epoch, it resolves to `{ waitUntilMs }`, the time to
   * wait until before trying again. Otherwise it resolves to undefined.
   */
  prepare(context?: {
    readonly signal?: AbortSignal | undefined
    readonly nowMs?: number | undefined
  }): Promise<{ readonly waitUntilMs: number } | undefined>
  /** Returns the remaining quota for the current epoch. The quota is shared by all tabs. */
  quota(nowMs?: number): Promise<Quota>
  /** Ends the worker, and rejects pending and later calls. */
  close(): void
}

interface ProverParts {
  readonly secret: bigint
  readonly epochSeconds: number
  readonly counter: Counter
  readonly membership: MembershipCache
  readonly engine: Pick<Engine, 'warmUp' | 'prove' | 'stop'>
  readonly report: (progress: ProverProgress) => void
}

export function assembleProver({
  secret,
  epochSeconds,
  counter,
  membership,
  engine,
  report
}: ProverParts): Prover {
  const closing = new AbortController()
  let queue: Promise<unknown> = Promise.resolve()

  /** Runs one task at a time, so that a call that is aborted while it waits costs no id. */
  function enqueue<T>(
    caller: AbortSignal | undefined,
    task: (signal: AbortSignal) => Promise<T>
  ): Promise<T> {
    const signal = AbortSignal.any(caller ? [caller, closing.signal] : [closing.signal])
    const result = queue.then(() => {
      signal.throwIfAborted()
      return task(signal)
    })
    queue = result.catch(() => {})
    return untilAborted(result, signal)
  }

  async function prove(...[message, , context]: Parameters<Prover>): ReturnType<Prover> {
    assertMessage(message)
    const { timestamp } = message
    const x = hashToField(toSignal(message))
    const epoch = toEpoch(timestamp, epochSeconds)
    return enqueue(context?.signal, async (signal) => {
      if (context?.isRenewal) {
        membership.markRefused()
      }
      await engine.warmUp()
      const { limit, index, path } = await membership.get(signal)
      signal.throwIfAborted()
      const messageId = await counter.take(timestamp, limit)
      report({ step: 'proving' })
      closing.signal.throwIfAborted()
      const externalNullifier = toExternalNullifier(epoch)
      const proof = await engine.prove({
        secret,
        limit,
        index,
        path,
        messageId,
        x,
        externalNullifier
      })
      report({ step: 'ready' })
      return encodeRateLimitProof(proof, epoch)
    })
  }

  /** Answers for the time at which the slow steps are over. */
  async function getQuota(
    nowMs: number,
    caller?: AbortSignal,
    first?: () => Promise<void>
  ): Promise<Quota> {
    assertArgument(Number.isFinite(nowMs) && nowMs > 0, 'nowMs must be a Unix time in milliseconds')
    const startMs = performance.now()
    return enqueue(caller, async (signal) => {
      await first?.()
      const { limit } = await membership.get(signal)
      return counter.quota(
        BigInt(Math.floor(nowMs + performance.now() - startMs)) * 1_000_000n,
        limit
      )
    })
  }

  const methods: Pick<Prover, keyof Prover> = {
    async prepare({ signal, nowMs = Date.now() } = {}) {
      const { waitUntilMs } = await getQuota(nowMs, signal, () => engine.warmUp())
      return waitUntilMs === undefined ? undefined : { waitUntilMs }
    },
    quota: (nowMs = Date.now()) => getQuota(nowMs),
    close() {
      closing.abort(new RlnError('ERR_RLN_CLOSED', 'the prover is closed'))
      engine.stop(closing.signal.reason)
    }
  }
  return Object.assign(prove, methods)
}

function assertMessage(
  message: Partial<ProvedMessage> | undefined
): asserts message is ProvedMessage & { timestamp: bigint } {
  const { payload, contentTopic, timestamp } = message ?? {}
  assertArgument(isBytes(payload), 'message.payload must be a Uint8Array')
  assertArgument(typeof contentTopic === 'string', 'message.contentTopic must be a string')
  assertArgument(
    typeof timestamp === 'bigint' && timestamp > 0n && timestamp < 2n ** 63n,
    'message.timestamp must be a Unix time in nanoseconds, as a bigint'
  )
}
