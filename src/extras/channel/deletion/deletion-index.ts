import { trim } from '../../../base/lib/trim.ts'
import { addName } from '../../archive/aliases.ts'
import type { MarkUpdates, Receipt } from '../../archive/channel-archive.ts'
import { hasPayload } from '../../archive/receipts.ts'
import type { ChannelContext } from '../context.ts'
import { haveSameSigner, type Signed } from '../view/signers.ts'
import { namesWholeSigner, toName, toShortName } from './names.ts'
import type { Change } from './parts.ts'
import { decodeAny } from './stored.ts'

/** Prefix of the marks that say that a signer has deleted a message. They outlast the receipts, and so any flood. */
const DELETED = 'waku-light/channel/deleted/'
const MAX_SEEN = 10_000
/** Anybody can make copies of a deletion, so only the earliest ones are decoded. */
const MAX_TRIED = 10

/**
 * Knows which signer has deleted which message.
 *
 * Edits and deletions get a name in the index, made of their target and their signer. So the order of arrival does not matter, and the
 * messages of strangers have other names. Each side writes its name before it looks for the other, because tabs work at the same time.
 */
export class DeletionIndex<T> {
  readonly #context: ChannelContext<T>
  /** The names of the last deletions that this channel has seen. The storage may lack them, or still have their targets. */
  readonly #seen = new Set<string>()

  constructor(context: ChannelContext<T>) {
    this.#context = context
  }

  /** Saves the name of an edit or a deletion. */
  async add(receipt: Receipt, change: Change, target: string, signed: Signed): Promise<void> {
    const { stores, signal } = this.#context
    const name = toName(change, target, signed)
    signal.throwIfAborted()
    if (!receipt.names?.includes(name)) {
      await stores.archive.updateReceipts([receipt], (stored) => ({
        ...addName(stored, name),
        ...(change === 'deletion' && { isDeletion: true })
      }))
    }
  }

  /** Notes in memory that a signer has deleted a target. */
  see(target: string, signed: Signed): void {
    this.#seen.add(toName('deletion', target, signed))
    trim(this.#seen, MAX_SEEN)
  }

  /** Returns the marks that note the same for good. */
  toMarks(targets: readonly string[], signed: Signed): MarkUpdates {
    return Object.fromEntries(
      targets.map((target) => [this.#toMark(toName('deletion', target, signed)), () => true])
    )
  }

  /** Returns one of the targets, if this channel has seen the signer of a message delete it. */
  findSeen(targets: readonly string[], signed: Signed): string | undefined {
    const seen = this.#seen
    return targets.find((target) => seen.size > 0 && seen.has(toName('deletion', target, signed)))
  }

  /** Returns one of the targets, if the storage says that the signer of a message has deleted it. */
  async findStored(targets: readonly string[], signed: Signed): Promise<string | undefined> {
    const { stores, topic } = this.#context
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

  /** Whether this channel can decode a stored deletion of one of the targets by the signer of a message. */
  async canRead(targets: readonly string[], signed: Signed): Promise<boolean> {
    const { stores, topic } = this.#context
    const names = targets.flatMap((target) => [
      toName('deletion', target, signed),
      toShortName('deletion', target, signed)
    ])
    const receipts = await stores.archive.findReceipts(topic.contentTopic, names)
    const found = await decodeAny(this.#context, receipts.filter(hasPayload).slice(0, MAX_TRIED))
    return found !== undefined && haveSameSigner(found[1], signed)
  }

  /** A deletion that was saved under a short name holds, unless the storage shows that it has another signer. */
  async #holdsByShortName(
    target: string,
    signed: Signed,
    deletions: readonly Receipt[],
    hasMark: boolean
  ): Promise<boolean> {
    const { stores, topic } = this.#context
    for (const receipt of deletions.filter((one) => !namesWholeSigner(one))) {
      const found = await decodeAny(this.#context, [receipt])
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

  #toMark(name: string): string {
    return DELETED + JSON.stringify([this.#context.topic.contentTopic]) + name
  }
}
