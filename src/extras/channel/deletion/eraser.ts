import { monotonicNow } from '../../../base/lib/async/clock.ts'
import { TimeSlices } from '../../../base/lib/async/time-slices.ts'
import { copyBytes } from '../../../base/lib/bytes.ts'
import { groupBy } from '../../../base/lib/group-by.ts'
import { identify } from '../../../base/message/identity.ts'
import { findCopies } from '../../archive/aliases.ts'
import type { Receipt } from '../../archive/channel-archive.ts'
import { hasPayload } from '../../archive/receipts.ts'
import { isFinished, isRetryable } from '../../outbox/entry.ts'
import { assertRoom } from '../session/reserve.ts'
import { type Content, idsOf } from '../view/channel-message.ts'
import { haveSameSigner, type Signed } from '../view/signers.ts'
import type { DeletionIndex } from './deletion-index.ts'
import { toName } from './names.ts'
import { changeOf, type Parts, type Rules } from './parts.ts'
import { decodeAny, type Erased, type Found, type Ids } from './stored.ts'

/** Further tasks count as failed, so they are found again in the storage. */
const MAX_TASKS = 10_000

/** Takes a message out of what the app sees. */
type Hide = (ids: Ids, content: Erased['content']) => void

/** Erases deleted messages from the storage, one after the other. That may wait for room or for another tab, so the view does not wait for it. */
export class Eraser<T> {
  /** The storage has failed, so a deletion may be unfinished. */
  hasFailed = false
  /** Resolves when the tasks so far have ended. */
  idle: Promise<void> = Promise.resolve()
  readonly #parts: Parts<T>
  readonly #rules: Rules<T>
  readonly #index: DeletionIndex<T>
  readonly #hide: Hide
  readonly #slices = new TimeSlices()
  /** The keys of the tasks that have not started. */
  readonly #waiting = new Set<string>()
  #movedAtMs = -Infinity

  /** @param hide - called with each further message that it finds in the storage */
  constructor(parts: Parts<T>, rules: Rules<T>, index: DeletionIndex<T>, hide: Hide) {
    this.#parts = parts
    this.#rules = rules
    this.#index = index
    this.#hide = hide
  }

  /** Erases the stored messages that a deletion applies to. */
  obey(target: string, deletion: Content<T>): void {
    const { stores, topic } = this.#parts.context
    const signed = toRest(deletion)
    this.#add(toName('deletion', target, signed), async () => {
      const copies = await findCopies(stores.archive, topic.contentTopic, target)
      await this.#eraseStored(copies, target, signed)
      await this.#eraseEdits(target, signed) // There may be edits without their target.
      await this.#parts.feed.unread.subtractErased(copies.map(({ id }) => id))
    })
  }

  /** Erases all copies of a message and its edits, and notes for good that its signer has deleted the target. */
  erase({ id, replayId, alias }: Ids, content: Content<T>, target: string): void {
    const rest = toRest(content)
    this.#add(replayId, async () => {
      await this.#erase({ id, replayId, alias }, rest, target)
      await this.#parts.feed.unread.subtractErased([replayId])
    })
  }

  /** When a message was last erased. */
  movedAtMs(): number {
    return this.#movedAtMs
  }

  #add(key: string, task: () => Promise<void>): void {
    if (this.#waiting.size >= MAX_TASKS) {
      this.hasFailed = true
    } else if (!this.#waiting.has(key)) {
      this.#waiting.add(key)
      this.idle = this.idle
        .then(async () => {
          this.#waiting.delete(key)
          this.#parts.context.released.throwIfAborted()
          await this.#slices.run(task)
        })
        .catch(() => {
          this.hasFailed = true // The storage reports that itself.
        })
    }
  }

  async #eraseEdits(target: string, signed: Signed): Promise<void> {
    const { stores, topic } = this.#parts.context
    const names = [toName('edit', target, signed)]
    const edits = await stores.archive.findReceipts(topic.contentTopic, names)
    await this.#eraseStored(edits, target, signed)
  }

  async #eraseStored(receipts: readonly Receipt[], target: string, signed: Signed): Promise<void> {
    const { context, view } = this.#parts
    for (const [replayId, copies] of groupBy(receipts.filter(hasPayload), ({ id }) => id)) {
      const facts = view.list.factsOf(replayId)
      const found: Found<T> | undefined = facts
        ? [facts, facts.content]
        : await decodeAny(context, copies)
      if (found !== undefined && isErasedBy(this.#rules, found, target, signed)) {
        this.#hide(...found)
        await this.#erase(found[0], toRest(found[1]), target)
      }
    }
  }

  async #erase(ids: Ids, content: Erased['content'], target: string): Promise<void> {
    const { stores, outbox, topic, decoder, released: signal } = this.#parts.context
    const { archive } = stores
    const rest = { reader: decoder.reader, content }
    for (const id of idsOf(ids)) {
      await this.#eraseEdits(id, content) // First, because afterwards nothing leads to them.
    }
    await stores.reserve.use(async () => {
      const entry = outbox.get(ids.id)
      if (entry !== undefined && (!isFinished(entry) || isRetryable(entry))) {
        await outbox.cancel(ids.id, true)
      }
      const copies = (await archive.findReceipts(topic.contentTopic, [ids.replayId])).filter(
        hasPayload
      )
      const erased = new Map<number, Erased>()
      for (const { seq, messageHash } of copies) {
        const [message] = await archive.get([messageHash])
        if (message !== undefined) {
          erased.set(seq, { ...identify(message, stores.secret), ...rest })
        }
      }
      signal.throwIfAborted() // The topic may have been forgotten.
      await assertRoom(archive)
      await archive.updateReceipts(
        copies.filter(({ seq }) => erased.has(seq)),
        (receipt) =>
          hasPayload(receipt)
            ? { ...receipt, erased: erased.get(receipt.seq), sizeBytes: 0, isDecoded: true }
            : receipt,
        undefined,
        this.#index.toMarks([target, ...idsOf(ids)], content)
      )
      await archive.scrub?.()
    }, signal)
    this.#movedAtMs = monotonicNow()
  }
}

/** The one rule of deleting: a deletion erases the messages of its own signer that are its target, or edits of it. */
export function isErasedBy<T>(
  rules: Rules<T>,
  [ids, content]: Found<T>,
  target: string,
  deletion: Signed
): boolean {
  const change = changeOf(rules, content)
  const isMeant = idsOf(ids).includes(target) ? change !== 'deletion' : change === 'edit'
  return (content.isDeleted === true || isMeant) && haveSameSigner(content, deletion)
}

function toRest({ signer, writtenAt, about }: Erased['content']): Erased['content'] {
  return { signer: signer && copyBytes(signer), writtenAt, about } // A view of the payload would be saved with all of it.
}
