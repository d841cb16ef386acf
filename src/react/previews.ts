import type { ChannelOptions } from '../channel/options.ts'
import type { ChannelMessage } from '../channel/view/channel-message.ts'
import { type Rows, readInitialPage } from '../channel/view/initial-page.ts'
import { listRows } from '../channel/view/list-rows.ts'
import { toReaderId } from '../message/key-id.ts'

/** What a hook with an initial page shows until its channel is open, and the page that this channel gets. */
export interface Preview<T> {
  readonly messages: readonly ChannelMessage<T>[]
  readonly rows: Rows<T> | undefined
}

/** The options that tell one user from another. */
type User = Pick<ChannelOptions<unknown>, 'codec' | 'storage' | 'ownSigner' | 'pubsubTopic'>

/**
 * Decides whether a mounted hook may show its initial page. The page is a prop, and so is still there when its user has gone.
 *
 * React may discard a render, so `choose` changes nothing.
 */
export class Previews<T> {
  /** Who has had each topic open. */
  readonly #users = new Map<string, User>()
  /** After a logout or a change of user, the page of any topic may be that of the earlier user. */
  #isLoggedOut = false
  #current: { topic: string; handOver: () => Preview<T> | undefined } | undefined

  /** Returns the preview for the next channel of the hook. */
  choose(topic: string, options: ChannelOptions<T>): Preview<T> | undefined {
    if (this.#isLoggedOut || this.#isNewUser(topic, options)) {
      return undefined
    }
    if (this.#current?.topic === topic) {
      return this.#current.handOver() // That channel may know better than the page by now.
    }
    try {
      const rows = readInitialPage<T>(topic, options)
      return options.initialPage ? { rows, messages: listRows(rows, options) } : undefined
    } catch {
      return { rows: undefined, messages: [] } // Opening the channel reports the wrong option.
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
      this.#isLoggedOut ||= this.#users.size > 0 // That is how an app says that it has no key any more.
      return
    }
    const { codec, storage, ownSigner, pubsubTopic } = options
    this.#isLoggedOut ||= this.#isNewUser(topic, options)
    this.#users.set(topic, { codec, storage, ownSigner, pubsubTopic })
    this.#current = { topic, handOver }
  }

  logOut(): void {
    this.#isLoggedOut = true
  }

  /** Each topic may have keys of its own. */
  #isNewUser(topic: string, user: User): boolean {
    const before = this.#users.get(topic)
    return before !== undefined && !isSameUser(before, user)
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
