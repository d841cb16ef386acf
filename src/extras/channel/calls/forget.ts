import { monotonicNow } from '../../../base/lib/async/clock.ts'
import { delay, withDeadline } from '../../../base/lib/async/deadline.ts'
import { assertText } from '../../../base/lib/checks.ts'
import { warnAboutTopic } from '../../../base/message/topics.ts'
import { hasErrorCode, StorageError } from '../../../errors.ts'
import { selectReceipts } from '../../archive/arrivals.ts'
import type { ChannelArchive } from '../../archive/channel-archive.ts'
import { type SavedCoverage, toScopeName } from '../../resume/scope.ts'
import { findLocks } from '../options.ts'
import { rethrowUnlessFull } from '../session/reserve.ts'
import type { ChannelStorage, StorageContents } from '../session/stores.ts'
import { POLL_MS, reachProcess, reachTabs, type Users } from '../session/users.ts'
import { NEEDS, OVERFLOW, type Topic, toNeedKey, USED } from '../topics.ts'
import { assertStorage, visitStorage } from './visit-storage.ts'

/** Long enough for a tab to take over from a frozen one. */
const PATIENCE_MS = 20_000
const MARKS = 'waku-light/channel/'

/** A content topic, or only one of its consumers. */
interface Target {
  readonly contentTopic: string
  readonly consumer?: string
}

/**
 * Deletes all of a content topic's data from a storage: its messages (including unsent ones), its
 * consumers (see {@link Channel.consume}), and the record of which messages were read or removed.
 * Service nodes and other users keep their copies.
 *
 * The topic's channels close in all tabs, and their `status.error` is set to a
 * {@link StorageError}. Opening the topic again counts as a first visit. You can call this function
 * whether or not the channels are open, and even if the storage quota is exhausted.
 *
 * @param storage - the `storage` that you passed to {@link openChannel}
 * @throws a {@link StorageError} if the storage fails. The reason is `blocked` if a frozen tab is
 * still using the topic or another process is using the storage, in which case you should try again
 * later.
 *
 * @example
 * ```ts
 * await forgetTopic('team-chat', '/team-chat/1/lobby/json')
 * ```
 */
export async function forgetTopic(
  storage: string | ChannelStorage,
  contentTopic: string
): Promise<void> {
  await whileUnused(storage, { contentTopic }, async (users) => {
    // First, because an attempt to send is not made without its entry.
    await visitStorage(storage, (contents) => contents.forgetEntries(contentTopic))
    await release(users, contentTopic)
    await visitStorage(storage, (contents) => forgetMessages(contents, contentTopic))
  })
}

/**
 * Deletes a consumer's saved position, so that the storage stops keeping messages for that
 * consumer. Does nothing if the consumer doesn't exist. Works even if the storage quota is
 * exhausted.
 *
 * The consumer's running {@link Channel.consume} calls reject with a {@link StorageError} in all
 * tabs. The next call with the same name starts a new consumer.
 *
 * @param storage - the `storage` that you passed to {@link openChannel}
 * @throws a {@link StorageError} if the storage fails. The reason is `blocked` if a frozen tab is
 * still running the consumer or another process is using the storage, in which case you should try
 * again later.
 *
 * @example
 * ```ts
 * await deleteConsumer('team-chat', '/team-chat/1/lobby/json', 'bot')
 * ```
 */
export async function deleteConsumer(
  storage: string | ChannelStorage,
  contentTopic: string,
  name: string
): Promise<void> {
  assertText('name', name)
  await whileUnused(storage, { contentTopic, consumer: name }, async (users) => {
    await visitStorage(storage, ({ archive }) => deletePositions(archive, contentTopic, name))
    await users.emit({ type: 'needs' })
  })
}

/** Ends the channels or consumers of a target, and runs a task. Repeats that if one has started meanwhile, and may have read old data. */
async function whileUnused(
  storage: string | ChannelStorage,
  target: Target,
  task: (users: Users) => Promise<void>
): Promise<void> {
  assertStorage(storage)
  assertText('contentTopic', target.contentTopic)
  warnAboutTopic(target.contentTopic)
  const users =
    typeof storage === 'string'
      ? reachTabs(storage, findLocks(storage))
      : reachProcess(storage.name)
  const isUsed = async (): Promise<boolean> =>
    (await users.list()).some(
      ({ contentTopic, consumer }) =>
        contentTopic === target.contentTopic && (target.consumer ?? consumer) === consumer
    )
  const endMs = monotonicNow() + PATIENCE_MS
  try {
    for (let isDone = false; !isDone;) {
      await users.emit({ type: 'forget', ...target })
      await delay(POLL_MS)
      if (!(await isUsed())) {
        await task(users)
        isDone = !(await isUsed())
      }
      if (!isDone && monotonicNow() > endMs) {
        throw createBlockedError()
      }
    }
  } finally {
    users.close()
  }
}

async function release(users: Users, contentTopic: string): Promise<void> {
  const call = { name: 'release', topic: { contentTopic } } as const
  try {
    await withDeadline('forgetTopic', {}, PATIENCE_MS, ({ signal }) => users.call(call, signal))
  } catch (error) {
    // A session that closes has released everything.
    if (!hasErrorCode(error, 'ERR_CLOSED')) {
      throw hasErrorCode(error, 'ERR_TIMEOUT') ? createBlockedError() : error
    }
  }
}

function createBlockedError(): StorageError {
  return new StorageError(
    'blocked',
    'the topic is still in use, perhaps in a frozen tab; close that tab and try again'
  )
}

async function forgetMessages(contents: StorageContents, contentTopic: string): Promise<void> {
  const { archive } = contents
  // After its kind, the key of a mark has a list in JSON that starts with the content topic.
  const start = `[${JSON.stringify(contentTopic)}`
  const marks = [...(await archive.getMarks(MARKS)).keys()].filter((key) =>
    key.startsWith(start, key.indexOf('/', MARKS.length) + 1)
  )
  await contents.forgetMessages(contentTopic, [...marks, OVERFLOW + contentTopic])
  await archive.scrub?.()
}

/** A consumer has a position for each pubsub topic that its channel was opened with. */
async function deletePositions(
  archive: ChannelArchive,
  contentTopic: string,
  name: string
): Promise<void> {
  const needs = [...((await archive.getMarks(NEEDS)) as Map<string, Topic>)].filter(
    ([, topic]) => topic.contentTopic === contentTopic
  )
  const own = needs.filter(([key, topic]) => key === toNeedKey(topic, name))
  if (own.length === 0) {
    return
  }
  const keys = own.flatMap(([key]) => [key, USED + key.slice(NEEDS.length)])
  await archive.putMany([], { marks: Object.fromEntries(keys.map((key) => [key, undefined])) })
  const isAlone = (topic: Topic): boolean =>
    needs.filter(([key]) => key.startsWith(toNeedKey(topic, ''))).length === 1
  const unwatched = own.flatMap(([, topic]) =>
    isAlone(topic) ? toScopeName([contentTopic], topic.pubsubTopic) : []
  )
  await archive
    .updateReceipts(
      await selectReceipts(archive, contentTopic, ({ refusedBy }) => refusedBy?.includes(name)),
      (receipt) => ({
        ...receipt,
        refusedBy: receipt.refusedBy?.filter((other) => other !== name)
      }),
      (coverage, scope): SavedCoverage =>
        unwatched.includes(scope) ? { ...coverage, seen: undefined } : coverage
    )
    .catch(rethrowUnlessFull) // The position is gone, which is what frees the room.
}
