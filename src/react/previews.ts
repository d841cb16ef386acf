import type { ChannelOptions } from '../channel/options.ts'
import type { ChannelMessage } from '../channel/view/channel-message.ts'
import { readInitialPage } from '../channel/view/initial-page.ts'
import { listRows } from '../channel/view/list-rows.ts'
import { toReaderId } from '../message/key-id.ts'

/** What a hook with an initial page shows until its channel is open, and the page that this channel gets. */
export interface Preview<T> {
  readonly messages: readonly ChannelMessage<T>[]
  readonly page: ChannelOptions<T>['initialPage']
}

/** The options that tell one user from another. */
type User = Pick<ChannelOptions<unknown>, 'codec' | 'storage' | 'ownSigner' | 'pubsubTopic'>

/**
 * Decides whether a mounted hook may show its initial page. The page is a prop, and so is still there when its user has gone.
 *
 * React may discard a render, so `choose` changes nothing.
 */
export class Previews<T> {
  /** Who has had each topic open. Null after a logout or a change of user. */
  readonly #users = new Map<string, User | null>()
  #current: { topic: string; handOver: () => Preview<T> | undefined } | undefined

  /** Returns the preview for the next channel of the hook. */
  choose(topic: string, options: ChannelOptions<T>): Preview<T> | undefined {
    if (!this.#isFor(topic, options)) {
      return undefined
    }
    if (this.#current?.topic === topic) {
      return this.#current.handOver() // That channel may know better than the page by now.
    }
    const page = options.initialPage ?? undefined
    try {
      const messages = listRows(readInitialPage(topic, options), options)
      return page && { page, messages }
    } catch {
      return { page, messages: [] } // Opening the channel reports the wrong option.
    }
  }

  /**
   * Notes the arguments of a render that React has kept.
   *
   * @param handOver - returns the preview for a later channel of the same topic and user
   */
  note(
    topic: string | undefined,
    options: ChannelOptions<T> | undefined,
    handOver: () => Preview<T> | undefined
  ): void {
    if (topic === undefined || !options) {
      this.logOut()
      return
    }
    const { codec, storage, ownSigner, pubsubTopic } = options
    const user = { codec, storage, ownSigner, pubsubTopic }
    this.#users.set(topic, this.#isFor(topic, user) ? user : null)
    this.#current = { topic, handOver }
  }

  /** Refuses the pages of all topics that the hook has had open. */
  logOut(): void {
    this.#users.forEach((_, topic) => this.#users.set(topic, null))
    this.#current = undefined
  }

  #isFor(topic: string, user: User): boolean {
    const before = this.#users.get(topic)
    return before === undefined || (before !== null && isSameUser(before, user))
  }
}

/** Returns the name of a storage. */
export function nameOf(storage: User['storage']): unknown {
  return (storage as { readonly name?: string } | undefined)?.name ?? storage
}

/** A server renders without the user's signing key, and the browser adds that after hydration. That is no change of user. */
function isSameUser(before: User, next: User): boolean {
  const describe = ({ codec, storage, ownSigner, pubsubTopic }: User): unknown[] => [
    before.codec?.isUnsigned ? toReaderId(codec?.keyId) : codec?.keyId,
    before.ownSigner && String(ownSigner),
    nameOf(storage),
    pubsubTopic
  ]
  const expected = describe(before)
  return describe(next).every((value, index) => value === expected[index])
}
