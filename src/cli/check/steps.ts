import { after, monotonicNow } from '../../base/lib/async/clock.ts'
import type { Context } from '../context.ts'
import { describeError, UsageError } from '../failures.ts'
import { shorten } from '../terminal.ts'

/** `refused`: the node works, but does not allow this. `warn`: it works in part. */
export type StepStatus = 'ok' | 'warn' | 'refused' | 'failed'

/** What a step has found. */
export interface Finding {
  readonly status: StepStatus
  readonly detail: string
  /** What to do about it. */
  readonly advice?: string | undefined
}

/** A fault that a step has recognised. */
export class Fault extends Error {
  readonly advice: string

  constructor(detail: string, advice: string) {
    super(detail)
    this.advice = advice
  }
}

/** Ends the check of an address after a step has failed and was reported. */
export class StepFailed extends Error {}

/** Time limit of one step, in milliseconds. */
export const STEP_MS = 20_000

/** Runs and reports the steps of one address. */
export class Steps {
  readonly statuses = new Map<string, StepStatus>()
  readonly #context: Context
  readonly #address: string

  constructor(context: Context, address: string) {
    this.#context = context
    this.#address = address
  }

  /**
   * Runs a step, which returns what is fine as text, or a finding.
   *
   * @param advice - what to do about an error that is no {@link Fault}
   * @throws a {@link StepFailed}
   */
  async run(
    step: string,
    advice: string,
    test: (signal: AbortSignal) => Promise<string | Finding>
  ): Promise<void> {
    const { terminal, line, environment } = this.#context
    const deadline = new AbortController()
    const cancel = after(STEP_MS, () =>
      deadline.abort(new Error(`timed out after ${STEP_MS / 1_000} s`))
    )
    const signal = AbortSignal.any([this.#context.signal, deadline.signal])
    terminal.showProgress(() => `waiting for the "${step}" step`)
    const startedAtMs = monotonicNow()
    let finding: Finding
    try {
      signal.throwIfAborted()
      const found = await test(signal)
      finding = typeof found === 'string' ? { status: 'ok', detail: found } : found
    } catch (error) {
      environment.signal.throwIfAborted()
      if (error instanceof UsageError) {
        throw error
      }
      const isFault = error instanceof Fault
      const detail = describeError(signal.aborted && !isFault ? signal.reason : error)
      finding = { status: 'failed', detail, advice: isFault ? error.advice : advice }
    } finally {
      cancel()
      deadline.abort() // closes the step's sockets
      terminal.showProgress()
    }
    const durationMs = Math.round(monotonicNow() - startedAtMs)
    const { status } = finding
    const detail = shorten(finding.detail)
    this.statuses.set(step, status)
    await terminal.report(
      line.flags.json === undefined
        ? [
            `  ${status.padEnd(8)}${step.padEnd(11)}${detail} (${durationMs} ms)`,
            ...(finding.advice ? [`${' '.repeat(21)}${finding.advice}`] : [])
          ]
        : [JSON.stringify({ address: this.#address, step, ...finding, detail, durationMs })]
    )
    if (status === 'failed') {
      throw new StepFailed()
    }
  }
}
