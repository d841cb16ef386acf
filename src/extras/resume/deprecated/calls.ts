import { withDeadline } from '../../../base/lib/async/deadline.ts'
import type { TimeRange } from '../../../base/lib/ranges.ts'
import { fromMilliseconds, toTimestamp } from '../../../base/lib/time.ts'
import { InvalidArgumentError } from '../../../errors.ts'
import type { CallOptions } from '../../../options.ts'
import { type Context, toQuery } from '../context.ts'
import { read } from '../reading.ts'
import type { Scope } from '../scope.ts'
import type { SharedState } from '../state.ts'
import { Progress } from './progress.ts'
import type { DeprecatedResumeMethods, ResumeProgress, ResumeResult } from './types.ts'

type Options = CallOptions<ResumeProgress>

/** The methods, results and events of the first release. */
export class DeprecatedCalls implements DeprecatedResumeMethods {
  readonly #context: Context
  readonly #scope: Scope
  readonly #calls: Set<Progress>

  constructor(context: Context, scope: Scope, calls: Set<Progress>) {
    this.#context = context
    this.#scope = scope
    this.#calls = calls
  }

  async gaps(options?: Options): Promise<TimeRange[]> {
    await this.coveredUntil(options)
    return [...this.#scope.gaps]
  }

  async coveredUntil({ signal }: Options = {}): Promise<bigint | undefined> {
    await this.#context.updater.load(this.#scope, signal)
    return this.#scope.compared.at(-1)?.to
  }

  async fillGap(
    ...[gap, options = {}]: Parameters<DeprecatedResumeMethods['fillGap']>
  ): Promise<ResumeResult> {
    const from = toTimestamp(gap?.from, 'gap.from')
    const to = toTimestamp(gap.to, 'gap.to')
    const { store, nodes, updater } = this.#context
    if (to <= from) {
      throw new InvalidArgumentError('gap.to', 'must be after gap.from')
    }
    if (store === undefined) {
      throw new InvalidArgumentError('components.store', 'is missing')
    }
    const context = { ...this.#context, store }
    const part = { scope: this.#scope, from, to }
    return await withDeadline('resume', options, Infinity, ({ signal }) =>
      this.#observe(new Progress('gap', options.onProgress), signal, async (progress) => {
        progress.start({ from, to })
        // Any time may be asked for, even the future, so only a known gap is recorded.
        const isKnown = (await this.gaps({ signal })).some(
          (one) => one.from <= from && to <= one.to
        )
        await nodes.askAny(
          0,
          async (request) => {
            if (isKnown) {
              return await read(
                context,
                [{ ...part, source: 'missed', count: Infinity }],
                'forward',
                request
              )
            }
            for await (const { messages } of store.queryPages(toQuery(context, [part]), request)) {
              await updater.put([part], messages, signal)
            }
          },
          signal
        )
      })
    )
  }

  /** Adds the result and the events to `run`. */
  protected async observeRun(
    { onProgress }: Options,
    signal: AbortSignal,
    run: () => Promise<void>
  ): Promise<ResumeResult> {
    return await this.#observeCatchUp(new Progress('walk', onProgress), signal, run)
  }

  /** Adds the events to `follow`. */
  protected async observeFollow(
    { onProgress }: Options,
    state: SharedState,
    signal: AbortSignal,
    follow: () => Promise<unknown>
  ): Promise<unknown> {
    if (onProgress === undefined) {
      return await follow()
    }
    const progress = new Progress('walk', onProgress)
    const removeListener = state.onChange(({ status, gaps, error }) => {
      if (error !== undefined) {
        progress.fail(error)
      } else if (status !== 'offline' && gaps.length === 0 && !progress.isDone) {
        progress.succeed()
      }
    })
    return await this.#observeCatchUp(progress, signal, follow).finally(removeListener)
  }

  async #observeCatchUp(
    progress: Progress,
    signal: AbortSignal,
    run: () => Promise<unknown>
  ): Promise<ResumeResult> {
    const { clock, windowMs } = this.#context.settings
    const result = await this.#observe(progress, signal, async () => {
      const from =
        (await this.coveredUntil({ signal })) ?? fromMilliseconds(Math.max(0, clock() - windowMs))
      progress.start({ from, to: fromMilliseconds(clock()) })
      await run()
    })
    if (result.status === 'failed') {
      throw result.error
    }
    return result
  }

  async #observe(
    progress: Progress,
    signal: AbortSignal,
    run: (progress: Progress) => Promise<void>
  ): Promise<ResumeResult> {
    this.#calls.add(progress)
    try {
      await run(progress)
      return progress.succeed()
    } catch (error) {
      signal.throwIfAborted()
      const failed = progress.fail(error)
      if (failed === undefined) {
        throw error
      }
      return failed
    } finally {
      this.#calls.delete(progress)
    }
  }
}
