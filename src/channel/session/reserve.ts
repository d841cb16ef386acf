import type { ChannelArchive } from '../../archive/channel-archive.ts'
import { hasErrorCode } from '../../errors.ts'

const RESERVE = 'waku-light/channel/reserve'
/** Saves reading the reserve at each start. */
const RESERVE_BYTES = 'waku-light/channel/reserve-bytes'
const ROOM = 'waku-light/channel/room'
const PIECE_BYTES = 16_384

/** Holds back as much of {@link ChannelArchive.reserveBytes} as fits. */
export async function fillReserve(archive: ChannelArchive): Promise<void> {
  let bytes = archive.reserveBytes ?? 0
  const held = bytes && (await archive.getMark(RESERVE_BYTES))
  for (; bytes > Number(held ?? 0); bytes -= PIECE_BYTES) {
    // Random, because browsers compress.
    const pieces = Array.from({ length: bytes / PIECE_BYTES }, () =>
      crypto.getRandomValues(new Uint8Array(PIECE_BYTES))
    )
    try {
      await archive.putMany([], { marks: { [RESERVE]: pieces, [RESERVE_BYTES]: bytes } })
      return
    } catch {
      // A smaller one may fit.
    }
  }
}

/** Rejects if the disk is full. A large write must not find that out: in Chromium, it uses up more than the reserve even if it fails. */
export async function assertRoom(archive: ChannelArchive): Promise<void> {
  await archive.setMark(ROOM, true)
}

/** Runs a task that deletes something. If the disk is full, runs it again in the room of the reserve. */
export async function withReserve<T>(archive: ChannelArchive, task: () => Promise<T>): Promise<T> {
  try {
    return await task()
  } catch (error) {
    if (!hasErrorCode(error, 'ERR_STORAGE_FULL')) {
      throw error
    }
    await archive.scrub?.().catch(() => {}) // Frees the room of the log.
    await archive.putMany([], { marks: { [RESERVE]: undefined, [RESERVE_BYTES]: undefined } })
    return await task().finally(() => fillReserve(archive).catch(() => {}))
  }
}
