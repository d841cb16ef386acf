import { toReaderId } from '../../base/message/key-id.ts'
import type { ChannelOptions } from '../channel/options.ts'
import type { ChannelMessage } from '../channel/view/channel-message.ts'
import { type Rows, readInitialPage } from '../channel/view/initial-page.ts'
import { listRows } from '../channel/view/list-rows.ts'

/** What a hook with an initial page shows until its channel is open, and the page that this channel gets. */
export interface Preview<T> {
  readonly messages: readonly ChannelMessage<T>[]
  readonly rows: Rows<T> | undefined
}

/** Returns the preview for a later channel of the same topic and user. */
type HandOver<T> = () => Preview<T> | undefined

/** The options that tell one user from another. */
type User = Pick<ChannelOptions<unknown>, 'codec' | 'ownSigner' | 'pubsubTopic'>

/**
 * Decides whether a mounted hook may show its initial page. The page is a prop, and so is still there when its user has gone.
 *
 * React may discard a render, so `choose` changes nothing.
 */
export class Previews<T> {
  /** Set by a logout or a change of user. The page of any topic may then be that of the earlier user. */
  isEnded = false
  /** Who has had each topic open, and with which page. */
  readonly #visits = new Map<string, User & { readonly pageId: string | undefined }>()
  #current: { topic: string; storage: unknown; handOver: HandOver<T> } | undefined

  /** Returns the preview for the next channel of the hook. */
  choose(topic: string, options: ChannelOptions<T>): Preview<T> | undefined {
    if (this.isEnded || this.#isNewUser(topic, options)) {
      return undefined
    }
    if (this.#current?.topic === topic) {
      return this.#current.handOver() // That channel may know better than the page by now.
    }
    try {
      const rows = readInitialPage<T>(topic, options)
      // Back in an earlier room, the same page would undo the edits and deletions that the user has seen.
      const isUsed = rows.size > 0 && toPageId(options) === this.#visits.get(topic)?.pageId
      return options.initialPage && !isUsed
        ? { rows, messages: listRows(rows, options) }
        : undefined
    } catch {
      return { rows: undefined, messages: [] } // Opening the channel reports the wrong option.
    }
  }

  /** Notes the arguments of a render that React has kept. */
  note(
    topic: string | undefined,
    options: ChannelOptions<T> | undefined,
    handOver: HandOver<T>
  ): void {
    if (topic === undefined || !options) {
      this.isEnded ||= this.#current !== undefined // That is how an app says that it has no key any more.
      return
    }
    const { codec, storage, ownSigner, pubsubTopic } = options
    this.isEnded ||= this.#isNewUser(topic, options)
    this.#visits.set(topic, { codec, ownSigner, pubsubTopic, pageId: toPageId(options) })
    this.#current = { topic, storage: nameOf(storage), handOver }
  }

  /** Notes that a channel has closed. If no other has followed it, the component is hidden, and would miss a logout. */
  leave(handOver: HandOver<T>): void {
    this.isEnded ||= this.#current?.handOver === handOver
  }

  /** A user has one storage, but each topic may have keys of its own. */
  #isNewUser(topic: string, options: ChannelOptions<T>): boolean {
    const before = this.#visits.get(topic)
    return (
      (this.#current !== undefined && this.#current.storage !== nameOf(options.storage)) ||
      (before !== undefined && !isSameUser(before, options))
    )
  }
}

/** The newest message stands for a page, because an app may parse the same page for each render. */
function toPageId({ initialPage }: ChannelOptions<unknown>): string | undefined {
  return initialPage?.messages?.at?.(-1)?.id
}

/** Returns the name of a storage. */
export function nameOf(storage: ChannelOptions<unknown>['storage']): unknown {
  return (storage as { readonly name?: string } | undefined)?.name ?? storage
}

/** A server renders without the user's signing key, and the browser adds that after hydration. That is no change of user. */
function isSameUser(before: User, next: User): boolean {
  const describe = ({ codec, ownSigner, pubsubTopic }: User): unknown[] => [
    before.codec?.isUnsigned ? toReaderId(codec?.keyId) : codec?.keyId,
    before.ownSigner && String(ownSigner),
    pubsubTopic
  ]
  const expected = describe(before)
  return describe(next).every((value, index) => value === expected[index])
}
