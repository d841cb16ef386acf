import { Deadline } from '../../base/lib/async/deadline.ts'
import type { HashFinder } from '../../base/peers/read-policy.ts'
import { findInStore, type LookUpOptions } from '../../light-push/sending/look-up.ts'
import type { OutboxEntry, SentMessage } from './entry.ts'
import type { OutboxSettings } from './options.ts'
import { ageMs, MAX_RESEND_AGE_MS } from './push-entry.ts'
import type { OutboxSession } from './session.ts'

const TIMEOUT_MS = 15_000
/** If a store node lacks a message that is this old, further nodes are asked for it. */
const THOROUGH_AGE_MS = 2_000
/** With no more unfinished entries than this, each is looked up at once. */
const FEW_ENTRIES = 8
/** Otherwise a look-up waits for this many entries, for a limited time. */
const BATCH_SIZE = 25
const GATHER_MS = 100
const MAX_GATHER_MS = 4_000

interface Batch {
  readonly entries: OutboxEntry[]
  readonly work: Deadline
  /** The messages that are stored. */
  readonly found: Promise<ReadonlySet<Uint8Array>>
}

/** True if a look-up of these messages asks further nodes, so that its answer says more than "not yet". */
export function isOldEnough(sent: readonly SentMessage[], settings: OutboxSettings): boolean {
  return sent.some((copy) => ageMs(copy, settings) >= THOROUGH_AGE_MS)
}

/** Asks store nodes for the messages of many entries in one request. */
export class LookUps {
  readonly #session: OutboxSession
  /** The batches that still take entries, by pubsub topic and accepting nodes. */
  readonly #batches = new Map<string, Batch>()

  constructor(session: OutboxSession) {
    this.#session = session
  }

  /**
   * Returns the last message of an entry that a store node has, or false. Rejects if no node answers.
   *
   * @param silent - the nodes that got the message too, but did not answer
   * @param spreadTo - the nodes that got it later
   */
  async find(
    entry: OutboxEntry,
    store: HashFinder,
    signal: AbortSignal,
    silent: readonly string[],
    spreadTo: readonly string[]
  ): Promise<SentMessage | false> {
    const { sent } = entry
    const pushedTo = [...new Set([...sent.flatMap(({ acceptedBy = [] }) => acceptedBy), ...silent])]
    const last = sent.at(-1)
    // A node may leave out the topics that we may not read. Before a message counts as lost, its topic is asked about alone.
    const isOverdue = last && ageMs(last, this.#session.settings) >= MAX_RESEND_AGE_MS
    const key = [
      last?.pubsubTopic,
      isOverdue && entry.contentTopic,
      ...pushedTo,
      '+',
      ...spreadTo
    ].join()
    let batch = this.#batches.get(key)
    if (batch === undefined) {
      const entries: OutboxEntry[] = []
      const work = new Deadline([this.#session.signal])
      batch = {
        entries,
        work,
        found: work.run(() => this.#ask(key, entries, { pushedTo, spreadTo }, store, work))
      }
      this.#batches.set(key, batch)
    }
    batch.entries.push(entry)
    batch.found.catch(() => {}) // Each entry may have stopped waiting.
    const found = await new Deadline([signal]).follow(batch.work).run(() => batch.found)
    return sent.findLast(({ messageHash }) => found.has(messageHash)) ?? false
  }

  async #ask(
    key: string,
    batch: readonly OutboxEntry[],
    recipients: Pick<LookUpOptions, 'pushedTo' | 'spreadTo'>,
    store: HashFinder,
    work: Deadline
  ): Batch['found'] {
    await this.#gather(batch)
    return await this.#session.semaphores.ordered.run(({ signal }) => {
      this.#batches.delete(key)
      const topics = [...new Set(batch.map(({ contentTopic }) => contentTopic))]
      const sent = batch.flatMap((entry) => entry.sent)
      const isThorough = isOldEnough(sent, this.#session.settings)
      const options = { ...recipients, isThorough, signal, defaultTimeoutMs: TIMEOUT_MS }
      return findInStore(store, topics, sent, options)
    }, work)
  }

  async #gather(batch: readonly OutboxEntry[]): Promise<void> {
    const { entries, pauses, signal } = this.#session
    const count = entries.unfinished().length
    for (let ms = 0; count > FEW_ENTRIES && ms < MAX_GATHER_MS; ms += GATHER_MS) {
      await pauses.wait(GATHER_MS, undefined, signal)
      // A message without an answer can only be repeated for a short time.
      const isUrgent = batch.some(({ state }) => state === 'sending')
      if (isUrgent || batch.length >= Math.min(BATCH_SIZE, entries.unfinished().length)) {
        return
      }
    }
  }
}
