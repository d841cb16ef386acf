import { addName, findCopies } from '../../archive/aliases.ts'
import type { ArchivedMessage } from '../../archive/archive.ts'
import type { Arrival } from '../../archive/arrivals.ts'
import type { Receipt } from '../../archive/channel-archive.ts'
import { isKept } from '../../archive/receipts.ts'
import { copyBytes } from '../../lib/bytes.ts'
import { groupBy } from '../../lib/group-by.ts'
import { TimeSlices } from '../../lib/time-slices.ts'
import { type Identity, identify } from '../../message/identity.ts'
import { isFinished, isRetryable } from '../../outbox/entry.ts'
import { assertRoom } from '../session/reserve.ts'
import { type Content, idsOf, toMessage } from '../view/channel-message.ts'
import { haveSameSigner, toKeyName } from '../view/signers.ts'
import { namesWholeSigner, toName, toShortName } from './names.ts'
import type { Change, Parts, Rules } from './parts.ts'

/** Prefix of the marks that say that a signer has deleted a message. They outlast the receipts, and so any flood. */
const DELETED = 'waku-light/channel/deleted/'
/** Any other target matches no message, and stays out of the index. */
const MESSAGE_ID = /^[\da-f]{32,64}$/

/** What the storage keeps of an erased message. Part of the format. */
interface Erased extends Identity {
  /** Channels with other keys cannot read the placeholder either; see {@link Decoder.reader}. */
  readonly reader: string
  readonly content: Pick<Content<unknown>, 'signer' | 'writtenAt' | 'about'>
}

type Ids = Pick<Identity, 'id' | 'replayId' | 'alias'>
type Found<T> = readonly [Ids, Content<T>]

/**
 * Applies one rule to the storage and the list: a deletion erases the messages of its own signer that are its target, or edits of it.
 *
 * Edits and deletions get a name in the index, made of their target and their signer. So the order of arrival does not matter, and the
 * messages of strangers have other names. Each side writes its name before it looks for the other, because tabs work at the same time.
 */
export class Eraser<T> {
  /** The storage has failed, so a deletion may be unfinished. */
  hasFailed = false
  /** Retention has removed arrivals before this channel saw them. Another tab may have found a deletion among them. */
  hasMissed = false
  readonly rules: Rules<T>
  readonly #parts: Parts<T>
  readonly #slices = new TimeSlices()
  #arrival = 0

  constructor(parts: Parts<T>, rules: Rules<T>) {
    this.#parts = parts
    this.rules = rules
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
      if (erased?.reader === context.decoder.reader) {
        const placeholder = this.#toPlaceholder(erased.content)
        const listed = view.list.contentOf(erased.replayId)
        if (listed !== undefined && !listed.isDeleted) {
          this.#show(erased, placeholder)
        }
        return placeholder
      }
      return content?.signer
        ? await this.check(identify(message, context.stores.secret), content, message.receipt)
        : content
    })
  }

  /**
   * The same for a signed message that is given by its ids.
   *
   * @param receipt - given when a message arrives, which is when a deletion changes the storage. Without it, a deletion only checks the list
   */
  async check(ids: Ids, content: Content<T>, receipt?: Receipt): Promise<Content<T>> {
    const { about = '', isDeleted } = content
    const change = this.#changeOf(content)
    if (change !== undefined && receipt !== undefined) {
      await this.#attempt(() => this.#index(receipt, toName(change, about, content), change))
    }
    if (change === 'deletion') {
      await this.#attempt(() => this.#obey(about, content, receipt === undefined))
      return content
    }
    const targets = [...idsOf(ids), ...(change === 'edit' ? [about] : [])]
    const target = isDeleted
      ? ids.id
      : await this.#attempt(() => this.#findDeleted(targets, content))
    if (target === undefined) {
      return content
    }
    await this.#attempt(() => this.#erase(ids, content, target))
    return this.#toPlaceholder(content)
  }

  #changeOf({ about = '', data, isDeleted, signer }: Content<T>): Change | undefined {
    return MESSAGE_ID.test(about) && !isDeleted && signer?.length
      ? this.rules.changeOf(data)
      : undefined
  }

  /** Live messages are shown even while the storage fails. It reports that itself. */
  async #attempt<Result>(task: () => Promise<Result>): Promise<Result | undefined> {
    try {
      return await task()
    } catch {
      this.hasFailed = true
      return undefined
    }
  }

  async #index(receipt: Receipt, name: string, change: Change): Promise<void> {
    const { stores, signal } = this.#parts.context
    signal.throwIfAborted()
    if (!receipt.names?.includes(name)) {
      await stores.archive.updateReceipts([receipt], (stored) => ({
        ...addName(stored, name),
        ...(change === 'deletion' && { isDeletion: true })
      }))
    }
  }

  /** Returns one of the targets, if the signer of a message has deleted it. */
  async #findDeleted(targets: readonly string[], signed: Content<T>): Promise<string | undefined> {
    const { stores, topic } = this.#parts.context
    for (const target of targets) {
      const name = toName('deletion', target, signed)
      const short = toShortName('deletion', target, signed)
      const [mark, shortMark, receipts] = await Promise.all([
        stores.archive.getMark(this.#toMark(name)),
        stores.archive.getMark(this.#toMark(short)),
        stores.archive.findReceipts(topic.contentTopic, [name, short])
      ])
      if (
        mark !== undefined ||
        receipts.some(({ names }) => names?.includes(name)) ||
        (await this.#holdsByShortName(target, signed, receipts, shortMark !== undefined))
      ) {
        return target
      }
    }
    return undefined
  }

  /** A deletion that was saved under a short name holds, unless the storage shows that it has another signer. */
  async #holdsByShortName(
    target: string,
    signed: Content<T>,
    deletions: readonly Receipt[],
    hasMark: boolean
  ): Promise<boolean> {
    const { stores, topic } = this.#parts.context
    for (const receipt of deletions.filter((one) => !namesWholeSigner(one))) {
      const found = await this.#decodeAny([receipt])
      if (found === undefined || haveSameSigner(found[1], signed)) {
        return true
      }
    }
    // Strangers get a mark for the target by erasing their own edit of it. The target itself then has no erased copy.
    return (
      hasMark &&
      (deletions.length === 0 ||
        (await stores.archive.findReceipts(topic.contentTopic, [target])).some(
          ({ erased }) => erased
        ))
    )
  }

  /** Erases what a deletion applies to. */
  async #obey(target: string, deletion: Content<T>, isListOnly: boolean): Promise<void> {
    const { stores, topic } = this.#parts.context
    const found = await this.#find(
      [target],
      async () => (isListOnly ? [] : await findCopies(stores.archive, topic.contentTopic, target)),
      (content) => haveSameSigner(content, deletion) && this.#changeOf(content) !== 'deletion'
    )
    for (const [ids, content] of found) {
      await this.#erase(ids, content, target)
    }
    await (isListOnly || this.#eraseEdits(target, deletion)) // There may be edits without their target.
  }

  async #eraseEdits(target: string, signed: Content<T>): Promise<void> {
    const { context, view } = this.#parts
    const { stores, topic } = context
    const found = await this.#find(
      view.list.related.list([target]).map(({ id }) => id),
      () => stores.archive.findReceipts(topic.contentTopic, [toName('edit', target, signed)]),
      (content) => haveSameSigner(content, signed) && this.#changeOf(content) === 'edit'
    )
    for (const [ids, content] of found) {
      await this.#erase(ids, content, target)
    }
  }

  /** Returns the messages that have to be erased. The list may have some that the archive lacks, and the other way round. */
  async #find(
    listed: readonly string[],
    findStored: () => Promise<Receipt[]>,
    isMeant: (content: Content<T>) => boolean
  ): Promise<Iterable<Found<T>>> {
    const { list } = this.#parts.view
    const found = new Map<string, Found<T>>()
    for (const facts of listed.flatMap((id) => list.factsOf(id) ?? [])) {
      if (!facts.content.isDeleted && isMeant(facts.content)) {
        found.set(facts.replayId, [facts, facts.content])
        this.#show(facts, this.#toPlaceholder(facts.content)) // Even if the storage fails.
      }
    }
    const stored = groupBy((await findStored()).filter(hasPayload), ({ id }) => id)
    for (const [replayId, copies] of stored) {
      const facts = list.factsOf(replayId)
      const one: Found<T> | undefined =
        facts && !facts.content.isDeleted ? [facts, facts.content] : await this.#decodeAny(copies)
      if (one !== undefined && isMeant(one[1])) {
        found.set(replayId, one)
      }
    }
    return found.values()
  }

  async #decodeAny(copies: readonly Receipt[]): Promise<Found<T> | undefined> {
    const { stores, decoder } = this.#parts.context
    for (const { messageHash } of copies) {
      const [message] = await stores.archive.get([messageHash])
      const content = message && !message.erased && (await decoder.decode(message))
      if (content) {
        return [identify(message, stores.secret), content]
      }
    }
    return undefined
  }

  /** Erases all copies of a message and its edits, and notes for good that its signer has deleted the target. */
  async #erase(ids: Ids, content: Content<T>, target: string): Promise<void> {
    const { stores, outbox, topic, decoder, signal } = this.#parts.context
    const { archive } = stores
    const { writtenAt, about } = content
    const signer = content.signer && copyBytes(content.signer) // A view of the payload would be saved with all of it.
    const rest = { reader: decoder.reader, content: { signer, writtenAt, about } }
    const marks = [target, ...idsOf(ids)].map(
      (id) => [this.#toMark(toName('deletion', id, content)), (): boolean => true] as const
    )
    this.#show(ids, this.#toPlaceholder(content))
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
        Object.fromEntries(marks)
      )
      await archive.scrub?.()
    }, signal)
  }

  /** Puts a placeholder into the list, and takes back the news. Waits for the running change, which may be about to add the message. */
  #show(ids: Ids, placeholder: Content<T>): void {
    const { view, feed } = this.#parts
    const show = async (): Promise<void> => {
      if (!view.list.contentOf(ids.replayId)?.isDeleted) {
        view.list.setContent(ids.replayId, placeholder)
      }
      for (const id of idsOf(ids)) {
        const message = toMessage({ id, replayId: id, isOwn: false, content: placeholder })
        feed.news.emit({ message, sizeBytes: 0 })
      }
    }
    view.change(show).catch(() => {}) // The list has changed before anything can fail.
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

  #toMark(name: string): string {
    return DELETED + JSON.stringify([this.#parts.context.topic.contentTopic]) + name
  }
}

function hasPayload(receipt: Receipt): boolean {
  return isKept(receipt) && receipt.erased === undefined
}
