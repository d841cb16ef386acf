import { withDeadline } from '../../lib/deadline.ts'
import { warnOnce } from '../../lib/input.ts'
import type { WakuMessage } from '../../message/message.ts'
import type { OutboxEntry, OutboxMessage, Relation } from '../../outbox/entry.ts'
import { isDeletion, isUnpublished } from '../../outbox/withdrawals.ts'
import type { ChannelContext } from '../context.ts'
import { toKey } from '../topics.ts'
import type { Content } from '../view/channel-message.ts'
import { haveSameSigner } from '../view/signers.ts'
import type { View } from '../view/view.ts'

/** A leading tab that takes longer to answer is frozen or gone, and sends nothing. */
const LEADER_MS = 1_000

/** Tells the outbox what the user's messages are about, because the tab that sends them may not have the codec. */
export class Relations<T> {
  readonly #context: ChannelContext<T>
  readonly #view: View<T>

  constructor(context: ChannelContext<T>, view: View<T>) {
    this.#context = context
    this.#view = view
  }

  /** Calls {@link Relations.complete} before the list is loaded, because the first connection may come sooner than that. */
  async open(): Promise<void> {
    for (const { id } of this.#listVague()) {
      this.#view.decoded.set(id, await this.#read(id))
    }
    await this.complete()
  }

  /** Describes a new message by what readers get, which may differ from the data that the app has passed. */
  async describeNew(id: string, message: OutboxMessage): Promise<Relation | undefined> {
    const copy = structuredClone(message) as WakuMessage // A codec may change it.
    const content = await this.#context.decoder.decode(copy)
    this.#view.decoded.set(id, content)
    const relation = await this.describe(content)
    await (relation?.kind === 'deletion' && this.complete())
    return relation
  }

  /** Returns what the outbox has to know of an own message. That is saved unencrypted, so it is nothing for most reactions. */
  async describe(content: Content<T> | undefined): Promise<Relation | undefined> {
    if (content?.about === undefined || content.isDeleted) {
      return undefined
    }
    const { outbox, settings, key } = this.#context
    const facts = this.#view.list.factsOf(content.about)
    const target = facts?.id ?? content.about
    const entry = outbox.get(target)
    const kind = settings.deletion?.changeOf(content.data)
    if (kind !== undefined && !content.signer?.length) {
      warnOnce(
        'readers ignore edits and deletions that are not signed; use encrypted(codec, { key, signingKey })'
      )
    }
    if (entry !== undefined && toKey(entry) !== key) {
      return undefined
    }
    if (kind === 'edit' || (kind === 'deletion' && (await this.#isAuthor(content, target)))) {
      return { kind, target }
    }
    const hasLeft = facts?.copy || !entry || entry.state === 'published' || entry.state === 'stored'
    return hasLeft ? undefined : { kind: 'other', target }
  }

  /** Describes the unsent messages of an earlier release, or of a channel with other options. Never rejects. */
  async complete(): Promise<void> {
    try {
      for (const entry of this.#listVague()) {
        const relation = await this.describe(this.#contentOf(entry.id))
        if (relation !== undefined && relation.kind !== entry.relation?.kind) {
          await this.#context.outbox.relate(entry.id, relation)
        }
      }
    } catch {
      // The storage reports its failures itself.
    }
  }

  /** Resolves when the leading tab knows what a new deletion holds back. Never rejects. */
  async tellLeader(): Promise<void> {
    const { tabs, topic, signal } = this.#context
    if (!this.#listUnsent().every(isDeletion)) {
      await withDeadline('send', { signal }, LEADER_MS, (ended) =>
        tabs.call({ name: 'refresh', topic }, ended.signal)
      ).catch(() => {})
    }
  }

  /** Whether readers will obey a deletion, as far as this device can tell. */
  async #isAuthor(deletion: Content<T>, target: string): Promise<boolean> {
    const entry = this.#context.outbox.get(target)
    const content = this.#contentOf(target) ?? (await this.#read(target))
    const hasOtherKeys = content === undefined && entry !== undefined && isUnpublished(entry)
    return !hasOtherKeys && haveSameSigner(deletion, content ?? deletion)
  }

  #listUnsent(): OutboxEntry[] {
    const { outbox, key } = this.#context
    return outbox.list().filter((entry) => toKey(entry) === key && isUnpublished(entry))
  }

  /** Returns the entries that may be edits or deletions without saying so. */
  #listVague(): OutboxEntry[] {
    const entries = this.#context.settings.about ? this.#listUnsent() : []
    return entries.filter(({ relation }) => relation === undefined || relation.kind === 'other')
  }

  #contentOf(id: string): Content<T> | undefined {
    return this.#view.list.contentOf(id) ?? this.#view.decoded.get(id)
  }

  async #read(id: string): Promise<Content<T> | undefined> {
    const { outbox, decoder } = this.#context
    const message = (await outbox.message(id)) as WakuMessage | undefined
    return message && (await decoder.decode(message))
  }
}
