import type { ChannelArchive } from '../../archive/channel-archive.ts'
import { NotStoredError } from '../../errors.ts'
import type { OutboxEntry } from '../../outbox/entry.ts'
import { kindOf } from '../../outbox/limits.ts'
import { toKey } from '../topics.ts'

const FORGOTTEN = 'waku-light/channel/forgotten/'
const MAX_IDS = 100

/** The own messages of a topic that the outbox had to forget although they are not known to be stored. Saved until `flush` reports it. */
export interface Forgotten {
  /** Those of the last ones. */
  readonly ids: readonly string[]
  readonly count: number
  /** Some may be with no node. The others were published, and only lack a confirmation. */
  readonly isLost: boolean
}

/** Adds entries to the marks of their topics. */
export async function noteForgotten(
  archive: ChannelArchive,
  entries: readonly OutboxEntry[]
): Promise<void> {
  const marks = [...Map.groupBy(entries, toKey)].map(([key, own]) => {
    const update = (mark: unknown): Forgotten => {
      const { ids = [], count = 0, isLost = false } = (mark ?? {}) as Partial<Forgotten>
      const added = own.map(({ id }) => id).filter((id) => !ids.includes(id)) // A crash may have kept them.
      return {
        ids: [...ids, ...added].slice(-MAX_IDS),
        count: count + added.length,
        isLost: isLost || own.some((entry) => kindOf(entry) === 'failed')
      }
    }
    return [FORGOTTEN + key, update] as const
  })
  await archive.updateReceipts([], (receipt) => receipt, undefined, Object.fromEntries(marks))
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
  await archive.updateReceipts([], (receipt) => receipt, undefined, {
    [FORGOTTEN + key]: (mark) =>
      (mark as Forgotten | undefined)?.count === count ? undefined : mark
  })
}

export function describeForgotten({ count, isLost }: Forgotten): string {
  return `too many messages ${isLost ? 'have failed' : 'are unconfirmed'}, so the oldest ${count} can no longer be retried`
}

export function toForgottenError(forgotten: Forgotten): NotStoredError {
  return new NotStoredError(forgotten.ids, describeForgotten(forgotten))
}
