// Peers do not say which time they compare, or whether they apply our topics. These questions find out, with ordinary payloads.
import { isSame } from '../../base/lib/bytes.ts'
import { decodeSyncPayload, encodeSyncPayload } from '../../base/wire/sync.ts'
import {
  type RangeBounds,
  SYNC_PAYLOAD_LIMITS,
  type SyncId,
  type SyncPayload,
  type SyncRange
} from '../../base/wire/sync-payload.ts'
import { MIN_FINGERPRINT_SPAN } from './engine/reply.ts'
import type { SyncIndex } from './engine/sync-index.ts'
import type { SyncWindow } from './engine/sync-session.ts'

/** A peer with the same range as ours starts it a little later, because of jitter and clocks. In nanoseconds. */
const MAX_SLACK = 60_000_000_000n

/** How many moments of a window are tested. */
const MAX_MOMENTS = 32

/** Splitting by eight gets from any window to a nanosecond in this many rounds. */
const MAX_DESCENT = 21

/** A reconciliation stream on which no session has started yet. */
export interface ProbeStream {
  readonly scope: SyncPayload['scope']
  /** Writes a payload and reads the reply; undefined if the peer closed the stream, or reset it before its first reply. */
  readonly ask: (payload: Uint8Array) => Promise<Uint8Array | undefined>
}

/**
 * Finds out from when on a peer compares a window. It skips what is too old for it, just as it skips what is equal. So this sends
 * wrong fingerprints for some moments: the peer objects to those that it compares.
 *
 * @returns `since` is undefined if the peer objects to none. Its `reply` has then ended the stream
 */
export async function findComparedSince(
  stream: ProbeStream,
  { timeStart, timeEnd }: SyncWindow
): Promise<{ readonly since: bigint | undefined; readonly reply: Uint8Array | undefined }> {
  const fingerprint = new Uint8Array(32).fill(1)
  const share = (timeEnd - timeStart) / 100n
  const first = timeStart + (share < MAX_SLACK ? share : MAX_SLACK)
  const ranges: SyncRange[] = []
  let done = timeStart
  const skipTo = (upper: bigint): void => {
    if (upper > done) {
      ranges.push({ type: 'skip', lower: done, upper })
    }
  }
  for (let count = 1, lower = first; count <= MAX_MOMENTS && lower >= done; count++) {
    skipTo(lower)
    done = lower + MIN_FINGERPRINT_SPAN
    ranges.push({ type: 'fingerprint', lower, upper: done, fingerprint })
    // The moments get denser towards the end, and the last one is the end itself, however long the window is.
    lower += (timeEnd - MIN_FINGERPRINT_SPAN - lower) / (count === MAX_MOMENTS - 1 ? 1n : 4n)
  }
  skipTo(timeEnd)
  const { reply, objections } = await askAbout(stream, ranges)
  const since = objections[0]?.lower
  return { since: since !== undefined && since <= first ? timeStart : since, reply }
}

/**
 * Makes a peer transfer one of the messages that it offers, and no others. A reference node that has no message on our topics offers
 * those of all topics, and only a message itself shows its topic.
 *
 * @param ours - our messages on those topics
 * @param onRequest - called with the message before it is requested. Not called if the peer offers nothing, or one of ours
 */
export async function requestSample(
  stream: ProbeStream,
  ours: SyncIndex,
  window: SyncWindow,
  onRequest: (sample: SyncId) => void
): Promise<void> {
  let bounds: RangeBounds | undefined = { lower: window.timeStart, upper: window.timeEnd }
  for (let round = 0; bounds !== undefined && round < MAX_DESCENT; round++) {
    // Only a list of items makes the peer transfer messages; a fingerprint never does.
    const { fingerprint } = ours.summarize(bounds)
    const { objections } = await askAbout(stream, [{ ...bounds, type: 'fingerprint', fingerprint }])
    const sample = objections
      .flatMap((range) => (range.type === 'item-set' ? range.items : []))
      .find(({ timestamp }) => timestamp < window.timeEnd)
    if (sample !== undefined) {
      const moment = { lower: sample.timestamp, upper: sample.timestamp + 1n }
      const items = [...ours.entries(moment)]
      if (!items.some(({ hash }) => isSame(hash, sample.hash))) {
        onRequest(sample)
        await askAbout(stream, [{ ...moment, type: 'item-set', items, reconciled: true }])
      }
      return
    }
    bounds = objections.find(
      (range) => range.type === 'fingerprint' && range.fingerprint.some(Boolean)
    )
  }
}

/** Sends ranges, and returns those ranges of the reply that the peer does not skip. */
async function askAbout(
  { scope, ask }: ProbeStream,
  ranges: readonly SyncRange[]
): Promise<{ readonly reply: Uint8Array | undefined; readonly objections: SyncRange[] }> {
  const reply = await ask(encodeSyncPayload({ scope, ranges }))
  const payload = reply && decodeSyncPayload(reply, SYNC_PAYLOAD_LIMITS, scope.layout)
  const answered = typeof payload === 'object' ? payload.ranges : []
  return { reply, objections: answered.filter(({ type }) => type !== 'skip') }
}
