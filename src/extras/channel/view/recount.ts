import { Pauses, retry } from '../../../base/lib/async/backoff.ts'
import { readArrivals } from '../../archive/arrivals.ts'
import { reportDecoding, type TriedMessage } from '../../archive/retention.ts'
import type { ChannelContext } from '../context.ts'
import { toError } from '../tabs/tab-errors.ts'
import { isOnTopic } from '../topics.ts'
import { toCopy } from './decoder.ts'
import type { Unread } from './unread.ts'
import type { View } from './view.ts'

const MAX_ATTEMPTS = 5

/**
 * Brings a tally up to the arrivals that the view has had. It falls behind when the keys, the options or the read mark change. That can
 * mean decoding the whole storage, so the view does not wait for it.
 */
export class Recount<T> {
  /** Set while it runs. Never rejects, but results in the error that has ended it. */
  running: Promise<Error | undefined> | undefined
  readonly #context: ChannelContext<T>
  readonly #view: View<T>
  readonly #feed: { readonly arrival: number; readonly unread: Unread }
  /** Set until everything is counted, also between failed runs. */
  #sparing: AbortController | undefined

  constructor(
    context: ChannelContext<T>,
    view: View<T>,
    feed: { readonly arrival: number; readonly unread: Unread }
  ) {
    this.#context = context
    this.#view = view
    this.#feed = feed
  }

  /** How many arrivals are left to count. */
  get backlog(): number {
    const { arrival, unread } = this.#feed
    return unread.cleared.aborted ? 0 : arrival - unread.tally.until
  }

  start(): void {
    this.#releaseIfDone()
    if (this.backlog > 0) {
      this.running ??= this.#run()
    }
  }

  /** Resolves when everything is counted. Rejects if the storage keeps failing. */
  async finish(signal: AbortSignal): Promise<void> {
    let attempts = 0
    const attempt = async (): Promise<void> => {
      this.start()
      const error = await this.running
      if (error !== undefined) {
        throw error
      }
    }
    await retry(new Pauses(), attempt, signal, (error) => {
      if (++attempts === MAX_ATTEMPTS) {
        throw error
      }
    })
  }

  async #run(): Promise<Error | undefined> {
    try {
      this.#sparing ??= this.#spare()
      while (this.backlog > 0) {
        await this.#countBatch()
      }
      return undefined
    } catch (error) {
      this.#context.stores.report(error) // The next update starts again.
      return toError(error)
    } finally {
      this.running = undefined
      this.#releaseIfDone()
    }
  }

  /** Retention would otherwise remove unread messages before their turn. */
  #spare(): AbortController {
    const { topics, topic, signal } = this.#context
    const sparing = new AbortController()
    const afterArrival = this.#feed.unread.tally.read
    topics.add({ ...topic, afterArrival }, AbortSignal.any([signal, sparing.signal]))
    return sparing
  }

  #releaseIfDone(): void {
    if (this.backlog <= 0) {
      this.#sparing?.abort()
      this.#sparing = undefined
    }
  }

  async #countBatch(): Promise<void> {
    const { stores, topic, signal, notify } = this.#context
    const { unread, arrival: last } = this.#feed
    await unread.adoptSaved()
    const { version } = unread
    const isOutdated = (): boolean => unread.version !== version || unread.cleared.aborted
    let previous = unread.tally.until
    const arrivals = await readArrivals(stores.archive, topic.contentTopic, previous)
    const due = arrivals.filter(({ arrival }) => arrival <= last)
    const tried: TriedMessage[] = []
    for (const message of due) {
      signal.throwIfAborted()
      const copy = toCopy(message, stores.secret)
      const isHere = isOnTopic(topic, message)
      const content = isHere ? await this.#view.decode(message, copy) : undefined
      if (isOutdated()) {
        return
      }
      unread.add(previous, message, copy, content)
      previous = message.arrival
      if (isHere) {
        tried.push({ ...message, memo: content?.memo, isUndecodable: content === undefined })
      }
    }
    signal.throwIfAborted()
    if (!isOutdated()) {
      unread.miss(previous, due.length > 0 ? previous : last)
      unread.save()
      notify()
      await reportDecoding(stores.archive, tried).catch(stores.report)
    }
  }
}
