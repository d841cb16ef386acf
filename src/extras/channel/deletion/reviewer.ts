import { TimeSlices } from '../../../base/lib/async/time-slices.ts'
import { identify } from '../../../base/message/identity.ts'
import type { ArchivedMessage } from '../../archive/archive.ts'
import type { Arrival } from '../../archive/arrivals.ts'
import { type Content, type Facts, idsOf, toMessage } from '../view/channel-message.ts'
import { type Signed, toKeyName } from '../view/signers.ts'
import { DeletionIndex } from './deletion-index.ts'
import { Eraser, isErasedBy } from './eraser.ts'
import { changeOf, type Parts, type Rules } from './parts.ts'
import type { Erased, Found, Ids } from './stored.ts'

/** Looks at each decoded message, keeps deleted ones from the app at once, and leaves the storage to the {@link Eraser}. */
export class Reviewer<T> {
  /** Retention has removed arrivals before this channel saw them. Another tab may have found a deletion among them. */
  hasMissed = false
  /** Up to this arrival, the storage has no payload that one of those arrivals deletes. */
  obeyedUntil = 0
  readonly rules: Rules<T>
  readonly eraser: Eraser<T>
  readonly #parts: Parts<T>
  readonly #index: DeletionIndex<T>
  readonly #slices = new TimeSlices()
  /** The placeholders that wait for the running change of the list, by replay id. */
  readonly #hiding = new Map<string, Found<T>>()
  #arrival = 0

  constructor(parts: Parts<T>, rules: Rules<T>) {
    this.#parts = parts
    this.rules = rules
    this.#index = new DeletionIndex(parts.context)
    this.eraser = new Eraser(parts, rules, this.#index, (ids, content) => this.#hide(ids, content))
  }

  /** Obeys a message if it is a deletion. Returns its content, or the placeholder if it is deleted. Never rejects. */
  async review(
    message: ArchivedMessage & Partial<Arrival>,
    content: Content<T> | undefined
  ): Promise<Content<T> | undefined> {
    const { context, feed, view } = this.#parts
    const { arrival = 0 } = message
    this.hasMissed ||= arrival > Math.max(this.#arrival, feed.arrival) + 1
    this.#arrival = Math.max(this.#arrival, arrival)
    const erased = message.erased as Erased | undefined
    // The decoder pauses between slices, but erased and known messages skip it. A flood of them would block the page.
    return await this.#slices.run(async () => {
      if (erased !== undefined && (await this.#canRead(erased))) {
        const placeholder = this.#toPlaceholder(erased.content)
        const listed = view.list.contentOf(erased.replayId)
        if (listed !== undefined && !listed.isDeleted) {
          this.#show(erased, placeholder)
        }
        return placeholder
      }
      return content?.signer
        ? await this.check(identify(message, context.stores.secret), content, message)
        : content
    })
  }

  /** The same for a signed message that is given by its ids. A deletion searches the storage only when it arrives. */
  async check(
    ids: Ids,
    content: Content<T>,
    { arrival, receipt }: Partial<Arrival> = {}
  ): Promise<Content<T>> {
    const index = this.#index
    const { about = '', isDeleted } = content
    const change = changeOf(this.rules, content)
    const hasArrived = arrival !== undefined
    if (change !== undefined && hasArrived && receipt !== undefined) {
      await this.#attempt(() => index.add(receipt, change, about, content))
    }
    if (change === 'deletion') {
      this.#deleteListed(about, content, [about])
      if (hasArrived) {
        this.eraser.obey(about, content)
      }
      return content
    }
    const targets = [...idsOf(ids), ...(change === 'edit' ? [about] : [])]
    // A page is read from the newest message on, so it has passed the deletions that the eraser may not have obeyed yet.
    const isKnown =
      !hasArrived && receipt !== undefined && receipt.seq <= this.obeyedUntil && !receipt.erased
    const target =
      (isDeleted ? ids.id : index.findSeen(targets, content)) ??
      (isKnown ? undefined : await this.#attempt(() => index.findStored(targets, content)))
    if (target === undefined) {
      return content
    }
    this.#hide(ids, content)
    this.eraser.erase(ids, content, target)
    return this.#toPlaceholder(content)
  }

  /** See {@link View.findPlaceholder}. Nobody has checked such a message, so it changes nothing here. */
  async findPlaceholder({ id, content }: Facts<T>): Promise<Content<T> | undefined> {
    const target =
      content.signer &&
      changeOf(this.rules, content) !== 'deletion' &&
      (await this.#attempt(() => this.#index.findStored([id], content)))
    return target ? this.#toPlaceholder(content) : undefined
  }

  /** Whether an erased message was for this channel. If other keys have erased it, only its deletion is left to show that. */
  async #canRead(erased: Erased): Promise<boolean | undefined> {
    const { reader, content } = erased
    const targets = idsOf(erased).concat(content.about ?? [])
    return (
      reader === this.#parts.context.decoder.reader ||
      this.#index.findSeen(targets, content) !== undefined ||
      (await this.#attempt(() => this.#index.canRead(targets, content)))
    )
  }

  /** Live messages are shown even while the storage fails. It reports that itself. */
  async #attempt<Result>(task: () => Promise<Result>): Promise<Result | undefined> {
    try {
      return await task()
    } catch {
      this.eraser.hasFailed = true
      return undefined
    }
  }

  /** Applies a deletion to the listed edits of its target, and to some other messages. The archive may lack them. */
  #deleteListed(target: string, signed: Signed, others: readonly string[] = []): void {
    const { list } = this.#parts.view
    this.#index.see(target, signed)
    const listed = others
      .flatMap((id) => list.factsOf(id) ?? [])
      .concat(list.related.list([target]))
    for (const facts of listed.filter(({ content }) => !content.isDeleted)) {
      const { replayId, content } = facts
      if (!this.#hiding.has(replayId) && isErasedBy(this.rules, [facts, content], target, signed)) {
        this.#hide(facts, content)
        this.eraser.erase(facts, content, target)
      }
    }
  }

  /** Keeps a message and its edits from the app. */
  #hide(ids: Ids, content: Erased['content']): void {
    this.#show(ids, this.#toPlaceholder(content))
    for (const id of idsOf(ids)) {
      this.#deleteListed(id, content)
    }
  }

  /** Puts a placeholder into the list, and takes back the news. Waits for the running change, which may be about to add the message. */
  #show(ids: Ids, placeholder: Content<T>): void {
    const isPlanned = this.#hiding.size > 0
    this.#hiding.set(ids.replayId, [ids, placeholder])
    if (!isPlanned) {
      this.#parts.view.change(async () => this.#showAll()).catch(() => {}) // The list has changed before anything can fail.
    }
  }

  #showAll(): void {
    const { view, feed } = this.#parts
    for (const [ids, placeholder] of this.#hiding.values()) {
      if (!view.list.contentOf(ids.replayId)?.isDeleted) {
        view.list.setContent(ids.replayId, placeholder)
      }
      for (const id of idsOf(ids)) {
        const message = toMessage({ id, replayId: id, isOwn: false, content: placeholder })
        feed.news.emit({ message, sizeBytes: 0 })
      }
    }
    this.#hiding.clear()
  }

  #toPlaceholder({ signer, writtenAt, about }: Erased['content']): Content<T> {
    const { owner } = this.#parts.context.decoder
    const isOwn = signer !== undefined && owner === toKeyName(signer)
    return {
      data: this.rules.placeholder,
      signer,
      writtenAt,
      about,
      isOwn,
      isDeleted: true,
      sizeBytes: 0
    }
  }
}
