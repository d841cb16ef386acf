import { findCopies } from '../../archive/aliases.ts'
import { InvalidArgumentError } from '../../errors.ts'
import { assertText } from '../../lib/checks.ts'
import type { OutboxEntry } from '../../outbox/entry.ts'
import type { ChannelContext } from '../context.ts'
import { assertRoom } from '../session/reserve.ts'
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
  const { archive, reserve } = context.stores
  await reserve.use(async () => {
    await stop(context, id, true)
    if (!list.removed.has(id)) {
      await assertRoom(archive)
      await feed.remove([...new Set([id, replayId ?? (await findReplayId(context, id)) ?? id])])
    }
    await archive.scrub?.()
  }, context.signal)
}

/** See {@link Channel.cancel}. */
export async function cancelMessage<T>(
  context: ChannelContext<T>,
  view: View<T>,
  id: string
): Promise<CancelOutcome> {
  const entry = await context.stores.reserve.use(() => stop(context, id, false), context.signal)
  const shown = await view.change(async () => view.list.get(id)?.status)
  const state = entry?.state ?? shown // The outbox forgets finished entries.
  if (state === 'failed') {
    await context.stores.archive.scrub?.()
    return 'cancelled'
  }
  if (
    state === 'published' ||
    state === 'stored' ||
    (await findReplayId(context, view.list.factsOf(id)?.replayId ?? id))
  ) {
    return 'sent'
  }
  if (state === undefined) {
    throw new InvalidArgumentError('id', 'matches no message')
  }
  return 'may-have-left'
}

/** Ends the sending of a message, if this topic has it in the outbox. Returns its final entry. */
async function stop(
  { stores, outbox, tabs, topic, key, signal }: ChannelContext<unknown>,
  id: string,
  dropContent: boolean
): Promise<OutboxEntry | undefined> {
  assertText('id', id)
  signal.throwIfAborted()
  const known = await stores.outbox.entry(id)
  const entry = known && toKey(known) === key ? await outbox.cancel(id, dropContent) : undefined
  if (entry?.isCancelled && entry.state !== 'failed') {
    // An attempt that is running in the leading tab would go on to other nodes.
    await tabs.call({ name: 'refresh', topic }, signal).catch(() => signal.throwIfAborted())
  }
  return entry
}

/** Returns the id under which the archive knows a message. Only for an encrypted one can it differ from the public id. */
async function findReplayId(
  { stores, topic }: ChannelContext<unknown>,
  id: string
): Promise<string | undefined> {
  const [receipt] = await findCopies(stores.archive, topic.contentTopic, id)
  return receipt?.id
}
