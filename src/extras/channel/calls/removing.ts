import { assertText } from '../../../base/lib/checks.ts'
import { InvalidArgumentError } from '../../../errors.ts'
import { findCopies } from '../../archive/aliases.ts'
import type { MarkUpdates } from '../../archive/channel-archive.ts'
import { removeForGood } from '../../archive/removals.ts'
import type { OutboxEntry } from '../../outbox/entry.ts'
import type { ChannelContext } from '../context.ts'
import { assertRoom, rethrowUnlessFull } from '../session/reserve.ts'
import { toKey } from '../topics.ts'
import type { CancelOutcome } from '../types.ts'
import type { Feed } from '../view/feed.ts'
import type { View } from '../view/view.ts'

/** See {@link Channel.remove}. */
export async function removeMessage<T>(
  context: ChannelContext<T>,
  { list }: View<T>,
  feed: Feed<T>,
  id: string
): Promise<void> {
  const replayId = list.factsOf(id)?.replayId // Now, because stopping a message takes it off the list.
  const {
    stores: { archive, reserve },
    tabs,
    topic: { contentTopic },
    signal
  } = context
  const toIds = (other = id): string[] => [...new Set([id, other])]
  const findIds = async (): Promise<string[]> =>
    toIds(replayId ?? (await findReplayId(context, id)))
  const write = async (ids: readonly string[], marks: MarkUpdates | undefined): Promise<void> => {
    signal.throwIfAborted() // The topic may have been forgotten.
    await removeForGood(archive, contentTopic, ids, marks)
    tabs.emit({ type: 'marked', contentTopic })
  }
  try {
    await tellLeader(context, await stop(context, id, true))
    if (!list.removed.has(id)) {
      await assertRoom(archive)
      const ids = await findIds()
      await feed.betweenUpdates(async () => write(ids, await feed.unread.without(ids)))
    }
    await archive.scrub?.()
  } catch (error) {
    rethrowUnlessFull(error)
    // Counting waits for the app's codec, which must not hold up the reserve. If the tally is outdated by then, the feed counts again.
    const marks = await feed.unread.without(toIds(replayId))
    let entry: OutboxEntry | undefined
    await reserve
      .spend(async () => {
        entry = await stop(context, id, true)
        if (!list.removed.has(id)) {
          await assertRoom(archive)
          await write(await findIds(), marks)
        }
        await archive.scrub?.()
      }, signal)
      .finally(() => tellLeader(context, entry))
  }
  await feed.update()
  await feed.recount.running
}

/**
 * See {@link Channel.cancel}.
 *
 * @param isShown - whether the message is listed while the channel shows its initial page
 */
export async function cancelMessage<T>(
  context: ChannelContext<T>,
  view: View<T>,
  id: string,
  isShown: boolean
): Promise<CancelOutcome> {
  const entry = await context.stores.reserve.use(() => stop(context, id, false), context.signal)
  await tellLeader(context, entry)
  const shown = await view.change(async () => view.list.get(id)?.status)
  const state = entry?.state ?? shown // The outbox forgets finished entries.
  if (state === 'failed') {
    await context.stores.archive.scrub?.()
    return 'cancelled'
  }
  if (
    state === 'published' ||
    state === 'stored' ||
    (state === undefined && isShown) || // It is in the initial page.
    (await findReplayId(context, view.list.factsOf(id)?.replayId ?? id))
  ) {
    return 'sent'
  }
  if (state === undefined) {
    throw new InvalidArgumentError('id', 'does not match any message')
  }
  return 'may-have-left'
}

/** Ends the sending of a message, if this topic has it in the outbox, and of what depends on it. Returns its final entry. */
async function stop(
  { stores, outbox, key, signal }: ChannelContext<unknown>,
  id: string,
  dropContent: boolean
): Promise<OutboxEntry | undefined> {
  assertText('id', id)
  signal.throwIfAborted()
  const known = await stores.outbox.entry(id)
  const entry = known && toKey(known) === key ? await outbox.cancel(id, dropContent) : undefined
  await (entry?.isCancelled && outbox.dropWithdrawn())
  return entry
}

/** Ends an attempt to send a stopped message. It runs in the leading tab, and would go on to other nodes. */
async function tellLeader(
  { tabs, topic, signal }: ChannelContext<unknown>,
  entry: OutboxEntry | undefined
): Promise<void> {
  if (entry?.isCancelled && entry.state !== 'failed') {
    await tabs.call({ name: 'refresh', topic }, signal).catch(() => signal.throwIfAborted())
  }
}

/** Returns the id under which the archive knows a message. Only for an encrypted one can it differ from the public id. */
async function findReplayId(
  { stores, topic }: ChannelContext<unknown>,
  id: string
): Promise<string | undefined> {
  const [receipt] = await findCopies(stores.archive, topic.contentTopic, id)
  return receipt?.id
}
