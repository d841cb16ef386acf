import { groupBy } from '../../../base/lib/group-by.ts'
import { earlier } from '../../../base/lib/ranges.ts'
import { identify } from '../../../base/message/identity.ts'
import { NotStoredError } from '../../../errors.ts'
import { type ChannelArchive, updateMarks } from '../../archive/channel-archive.ts'
import type { OutboxEntry } from '../../outbox/entry.ts'
import { kindOf } from '../../outbox/limits.ts'
import { type Topic, toKey } from '../topics.ts'

const FORGOTTEN = 'waku-light/channel/forgotten/'
const MAX_IDS = 100

/** The own messages of a topic that the outbox had to forget although they are not known to be stored. Saved until `flush` reports it. */
export interface Forgotten {
  /** Those of the last ones. */
  readonly ids: readonly string[]
  readonly count: number
  /** Some may be with no node. The others were published, and only lack a confirmation. */
  readonly isLost: boolean
  /** The earliest timestamp with which one was last published. */
  readonly since?: bigint | undefined
}

/** Adds entries to the marks of their topics. */
export async function noteForgotten(
  archive: ChannelArchive,
  entries: readonly OutboxEntry[]
): Promise<void> {
  const marks = [...groupBy(entries, toKey)].map(([key, own]) => {
    const update = (mark: unknown): Forgotten => {
      const { ids = [], count = 0, isLost = false, since } = (mark ?? {}) as Partial<Forgotten>
      const added = own.map(({ id }) => id).filter((id) => !ids.includes(id)) // A crash may have kept them.
      return {
        ids: [...ids, ...added].slice(-MAX_IDS),
        count: count + added.length,
        isLost: isLost || own.some((entry) => kindOf(entry) === 'failed'),
        since: own
          .flatMap(({ sent }) => sent.findLast(({ acceptedBy }) => acceptedBy)?.timestamp ?? [])
          .reduce<bigint | undefined>((a, b) => earlier(a ?? b, b), since)
      }
    }
    return [FORGOTTEN + key, update] as const
  })
  await updateMarks(archive, Object.fromEntries(marks))
}

export async function readForgotten(
  archive: ChannelArchive,
  key: string
): Promise<Forgotten | undefined> {
  return (await archive.getMark(FORGOTTEN + key)) as Forgotten | undefined
}

/** Deletes a mark that the app has been told about, unless it has grown since. */
export async function clearForgotten(
  archive: ChannelArchive,
  key: string,
  { count }: Forgotten
): Promise<void> {
  await updateMarks(archive, {
    [FORGOTTEN + key]: (mark) =>
      (mark as Forgotten | undefined)?.count === count ? undefined : mark
  })
}

/** Whether the archive knows by now that store nodes have all the messages of a mark. */
export async function areStored(
  { archive, secret }: { readonly archive: ChannelArchive; readonly secret: Uint8Array },
  { contentTopic, pubsubTopic }: Topic,
  { isLost, since }: Forgotten
): Promise<boolean> {
  if (isLost || since === undefined) {
    return false
  }
  const own = new Map<string, boolean>()
  let first: bigint | undefined
  const criteria = { contentTopics: [contentTopic], pubsubTopic, timeStart: since }
  for await (const message of archive.walk(criteria)) {
    const { id, isOwn } = identify(message, secret)
    first ??= message.timestamp
    if (isOwn) {
      own.set(id, own.get(id) || message.isConfirmed === true)
    }
  }
  // Retention removes the oldest messages first.
  return first === since && [...own.values()].every(Boolean)
}

/**
 * Returns the error for the messages that are missing, or were forgotten.
 *
 * @param reason - why the former are missing
 */
export function toNotStoredError(
  missing: readonly string[],
  reason: string | undefined,
  forgotten: Forgotten | undefined
): NotStoredError {
  const { ids = [], count = 0, isLost } = forgotten ?? {}
  const dropped = `the outbox was full, so it dropped ${count} ${isLost ? 'failed' : 'unconfirmed'} ${count === 1 ? 'message' : 'messages'}`
  const reasons = [reason, forgotten && dropped].filter(Boolean).join('; ')
  const known = [...new Set([...ids, ...missing])]
  // Only the last ids of the dropped messages are known.
  return new NotStoredError(known, reasons, known.length + count - ids.length)
}
