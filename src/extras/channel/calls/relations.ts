import { withSignals } from '../../../base/lib/async/deadline.ts'
import type { WakuMessage } from '../../../base/message/message.ts'
import { InvalidArgumentError } from '../../../errors.ts'
import type { OutboxEntry, OutboxMessage, Relation } from '../../outbox/entry.ts'
import { isUnpublished } from '../../outbox/withdrawals.ts'
import type { ChannelContext } from '../context.ts'
import { toKey } from '../topics.ts'
import type { Content } from '../view/channel-message.ts'
import { haveSameSigner } from '../view/signers.ts'
import type { View } from '../view/view.ts'

/** Tells the outbox what the user's messages are about, because the tab that sends them may not have the codec. */
export class Relations<T> {
  readonly #context: ChannelContext<T>
  readonly #view: View<T>
  /** Ids of the entries that may be edits or deletions without saying so: an earlier release or a channel with other options may have written them. */
  readonly #unchecked = new Set<string>()

  constructor(context: ChannelContext<T>, view: View<T>) {
    this.#context = context
    this.#view = view
  }

  /** Checks the entries that are there before this tab sends them, and further ones until the channel is closed. Never rejects. */
  async open(): Promise<void> {
    const { outbox, stores, signal } = this.#context
    const removers = [
      outbox.onChange(({ entry, previousState }) => {
        if (
          previousState === undefined &&
          !this.#view.decoded.has(entry.id) &&
          this.#isVague(entry)
        ) {
          this.#unchecked.add(entry.id)
          this.#check(entry.id).catch(() => {})
        }
      }),
      stores.changes.add(() => {
        if (stores.error === undefined) {
          this.#checkAll().catch(() => {})
        }
      })
    ]
    signal.addEventListener('abort', () => removers.forEach((remove) => remove()))
    for (const { id } of outbox.list().filter((entry) => this.#isVague(entry))) {
      this.#unchecked.add(id)
    }
    await this.#checkAll()
  }

  /** Describes a new message by what readers get, which may differ from the data that the app has passed. */
  async describeNew(id: string, message: OutboxMessage): Promise<Relation | undefined> {
    const copy = structuredClone(message) as WakuMessage // A codec may change it.
    const content = await this.#context.decoder.decode(copy)
    const { deletion } = this.#context.settings
    if (
      content?.about !== undefined &&
      !content.signer?.length &&
      deletion?.changeOf(content.data)
    ) {
      const problem = 'must sign edits and deletions; use encrypted(codec, { key, signingKey })'
      throw new InvalidArgumentError('options.codec', problem)
    }
    this.#view.decoded.set(id, content)
    return await this.describe(content)
  }

  /** Returns what the outbox has to know of an own message. That is saved unencrypted, so it is nothing for most reactions. */
  async describe(
    content: Content<T> | undefined,
    writtenAtMs = Infinity
  ): Promise<Relation | undefined> {
    if (content?.about === undefined || content.isDeleted) {
      return undefined
    }
    const { outbox, settings, key } = this.#context
    const facts = this.#view.list.factsOf(content.about)
    const target = facts?.id ?? content.about
    const entry = outbox.get(target)
    const kind = settings.deletion?.changeOf(content.data)
    if (entry !== undefined && toKey(entry) !== key) {
      return undefined
    }
    const isLater = entry?.isCancelled && writtenAtMs > (entry.finishedAtMs ?? 0)
    const relation = { target, ...(isLater && { afterRevision: entry.revision }) }
    if (kind === 'edit' || (kind === 'deletion' && (await this.#isAuthor(content, target)))) {
      return { kind, ...relation }
    }
    const hasLeft = facts?.copy || !entry || entry.state === 'published' || entry.state === 'stored'
    return hasLeft ? undefined : { kind: 'other', ...relation }
  }

  #isVague(entry: OutboxEntry): boolean {
    const { kind = 'other' } = entry.relation ?? {}
    return kind === 'other' && isUnpublished(entry) && toKey(entry) === this.#context.key
  }

  /** The storage reports its failures itself, and this runs again when it has recovered. */
  async #checkAll(): Promise<void> {
    const { outbox, topic, signal } = this.#context
    const checking = withSignals([signal], async () => {
      for (const id of this.#unchecked) {
        await this.#check(id)
      }
    }).catch(() => {})
    outbox.postpone(topic.contentTopic, checking)
    await checking
  }

  async #check(id: string): Promise<void> {
    const { outbox, signal } = this.#context
    const content = await this.#read(id)
    const entry = outbox.get(id)
    const relation = await this.describe(content, entry?.enqueuedAtMs)
    signal.throwIfAborted()
    if (entry && relation && this.#isVague(entry) && relation.kind !== entry.relation?.kind) {
      await outbox.amend(id, { relation })
    }
    this.#unchecked.delete(id)
  }

  /** Whether readers will obey a deletion, as far as this device can tell. */
  async #isAuthor(deletion: Content<T>, target: string): Promise<boolean> {
    const entry = this.#context.outbox.get(target)
    const content = await this.#read(target)
    const hasOtherKeys = content === undefined && entry !== undefined && isUnpublished(entry)
    return !hasOtherKeys && haveSameSigner(deletion, content ?? deletion)
  }

  async #read(id: string): Promise<Content<T> | undefined> {
    const { outbox, decoder } = this.#context
    const { list, decoded } = this.#view
    const known = list.contentOf(id) ?? decoded.get(id)
    const message = known ? undefined : ((await outbox.message(id)) as WakuMessage | undefined)
    const content = message ? await decoder.decode(message) : known
    if (message !== undefined && list.get(id) === undefined && this.#unchecked.has(id)) {
      decoded.set(id, content) // The list is about to decode it too.
    }
    return content
  }
}
