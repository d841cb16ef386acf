import {
  assertKnownKeys,
  assertMethod,
  assertObject,
  definedOnly
} from '../../../base/lib/checks.ts'
import { InvalidArgumentError } from '../../../errors.ts'
import type { Deletion } from '../options.ts'
import type { ChannelMessage } from '../view/channel-message.ts'
import { haveSameSigner } from '../view/signers.ts'
import { addEdits } from './add-edits.ts'
import { catchUp } from './catch-up.ts'
import type { Change, Parts, Rules } from './parts.ts'
import { Reviewer } from './reviewer.ts'

/**
 * Options for {@link deleteForEveryone}. `isDeletion` and `isEdit` are only called for messages
 * that refer to another message, that is, those for which the channel's `about` option returns an
 * id.
 */
export interface DeletionOptions<T> {
  /**
   * Returns whether `data` represents a deletion of its target, which is the message identified by
   * the channel's `about` option.
   */
  readonly isDeletion: (data: T) => boolean
  /**
   * Returns whether `data` represents an edit of its target, which is the message identified by the
   * channel's `about` option. Deleting a message also erases its edits. By default, no message is
   * treated as an edit.
   */
  readonly isEdit?: ((data: T) => boolean) | undefined
  /** The value that replaces the `data` of a deleted message. */
  readonly placeholder: NoInfer<T>
}

/**
 * Lets authors delete their messages for everyone. Pass the result as a channel's `deletion`
 * option. Deletions only take effect for readers that use this option: service nodes and other
 * programs keep their copies.
 *
 * The payloads of a deleted message and its edits are erased from the storage, and the channel's
 * `messages` list keeps a placeholder with `isDeleted` set. A deleted reaction or edit is simply
 * removed from its target's `related` list.
 *
 * An edit or deletion only applies if it has the same `signer` as the message that it targets, so
 * unsigned messages cannot be edited or deleted. Any other edit or deletion is left out of
 * `related`.
 *
 * If you read messages with {@link Channel.consume} or `for await`, you receive edits and deletions
 * whoever signed them, and must compare the signers yourself. A message that is erased before you
 * reach it is skipped.
 *
 * When you delete one of your own messages:
 *
 * - The placeholder is shown immediately. You can track the deletion's status in the placeholder's
 *   `related` list.
 * - The content is erased once the channel receives the deletion back from a service node. Until
 *   then, the message reappears if the deletion fails or {@link Channel.cancel} stops it in time.
 * - If the message or its edits have not been sent yet, they are held back, and are only sent if
 *   you cancel the deletion.
 *
 * @throws an {@link InvalidArgumentError} if an option is invalid
 *
 * @example
 * ```ts
 * type Data = { type: 'post' | 'edit' | 'delete'; text?: string; target?: string }
 *
 * const chat = await openChannel<Data>('/team-chat/1/private/json', {
 *   codec: encrypted(json(), { key, signingKey }),
 *   connect: () => createLightNode({ serviceNodes }),
 *   about: (data) => data.target,
 *   deletion: deleteForEveryone<Data>({
 *     isDeletion: (data) => data.type === 'delete',
 *     isEdit: (data) => data.type === 'edit',
 *     placeholder: { type: 'post', text: 'This message was deleted.' }
 *   })
 * })
 * const id = await chat.send({ type: 'post', text: 'Oops' })
 * await chat.send({ type: 'delete', target: id })
 * ```
 */
export function deleteForEveryone<T>(options: DeletionOptions<T>): Deletion<T> {
  assertObject('options', options)
  assertKnownKeys(options, ['isDeletion', 'isEdit', 'placeholder'])
  const { isDeletion, isEdit = (): boolean => false, placeholder } = options
  assertMethod('options', { isDeletion }, 'isDeletion')
  assertMethod('options', { isEdit }, 'isEdit')
  if (!('placeholder' in options)) {
    throw new InvalidArgumentError(
      'options.placeholder',
      'is required; pass the value that replaces the data of a deleted message'
    )
  }
  const changeOf = (data: T): Change | undefined => {
    try {
      return isDeletion(data) ? 'deletion' : isEdit(data) ? 'edit' : undefined
    } catch {
      return 'edit' // That keeps strangers out, and deletes nothing.
    }
  }
  const rules = { placeholder, changeOf, hasEdits: options.isEdit !== undefined }
  return {
    placeholder,
    changeOf,
    present: (message, relatedTo) => present(relatedTo, rules, message),
    start(parts: Parts<T>) {
      const { list } = parts.view
      const reviewer = new Reviewer(parts, rules)
      parts.context.decoder.review = (message, content) => reviewer.review(message, content)
      list.present = (message) =>
        present(({ id }) => list.relatedTo(id).map((item) => item.message), rules, message)
      parts.view.findPlaceholder = (facts) => reviewer.findPlaceholder(facts)
      parts.view.complete = (message, ids) => addEdits(parts, message, ids)
      parts.view.erased = (deadline) => {
        deadline?.follow(reviewer.eraser)
        return reviewer.eraser.idle
      }
      parts.view.indexed = new Promise<void>((resolve) => {
        catchUp(parts, reviewer, resolve).catch(() => resolve()) // The channel is closed.
      })
    }
  }
}

/** Applies the rules to a message and its related ones. That includes deletions that the storage does not have, such as unsent ones. */
function present<T>(
  relatedTo: (message: ChannelMessage<T>) => readonly ChannelMessage<T>[],
  { placeholder, changeOf }: Rules<T>,
  message: ChannelMessage<T>
): ChannelMessage<T> {
  const deletes = (one: ChannelMessage<T>, target: ChannelMessage<T>): boolean =>
    !one.isDeleted && changeOf(one.data) === 'deletion' && haveSameSigner(one, target)
  const isDeleted = (target: ChannelMessage<T>, others: readonly ChannelMessage<T>[]): boolean =>
    target.isDeleted ?? others.some((one) => one.status !== 'failed' && deletes(one, target))
  const { id, sentAt, isOwn, isLate, signer, related = [] } = message
  if (isDeleted(message, related)) {
    const rest = {
      id,
      sentAt,
      isOwn,
      isLate,
      signer,
      related: related.filter((one) => deletes(one, message))
    }
    return { ...definedOnly(rest), data: placeholder, isDeleted: true }
  }
  const counts = (one: ChannelMessage<T>): boolean =>
    !isDeleted(one, relatedTo(one)) &&
    (changeOf(one.data) === undefined || haveSameSigner(one, message))
  return { ...message, related: related.filter(counts) }
}
