import type { ChannelArchive } from '../../archive/channel-archive.ts'
import { hasErrorCode } from '../../errors.ts'
import { Semaphore } from '../../lib/concurrency.ts'
import { withDeadline } from '../../lib/deadline.ts'
import { requestLock, type TabLocks } from '../../lib/locks.ts'

const RESERVE = 'waku-light/channel/reserve'
/** Saves reading the reserve at each start. */
const RESERVE_BYTES = 'waku-light/channel/reserve-bytes'
const ROOM = 'waku-light/channel/room'
const PIECE_BYTES = 16_384
/** A tab that keeps its turn for longer than this is probably frozen, and the others go on without waiting for it. */
const MAX_TURN_MS = 10_000

/**
 * Room that a storage holds back, because deleting a message has to write as well. Whatever gives up this room or could take it runs
 * in turn, across all tabs. Otherwise the room could be gone again before the deletion has used it.
 */
export class Reserve {
  readonly #archive: ChannelArchive
  readonly #locks: TabLocks | undefined
  readonly #lockName: string
  readonly #turns = new Semaphore(1, Infinity)

  /** @param name - identifies the storage */
  constructor(archive: ChannelArchive, locks: TabLocks | undefined, name: string) {
    this.#archive = archive
    this.#locks = locks
    this.#lockName = `${RESERVE}/${name}`
  }

  /** Holds back as much of {@link ChannelArchive.reserveBytes} as fits, without making the caller wait. */
  fill(signal: AbortSignal): void {
    const fill = async (): Promise<void> => {
      if ((await this.#heldBytes()) < (this.#archive.reserveBytes ?? 0)) {
        await this.inTurn(() => this.#fill(), signal)
      }
    }
    fill().catch(() => {}) // The next start tries again.
  }

  /** Runs a task that deletes something. If the disk is full, runs it again in the room of the reserve. */
  async use<T>(task: () => Promise<T>, signal: AbortSignal): Promise<T> {
    try {
      return await task()
    } catch (error) {
      if (!hasErrorCode(error, 'ERR_STORAGE_FULL')) {
        throw error
      }
    }
    return await this.inTurn(async () => {
      await this.#archive.scrub?.().catch(() => {}) // Frees the room of the log.
      await this.#archive.putMany([], {
        marks: { [RESERVE]: undefined, [RESERVE_BYTES]: undefined }
      })
      return await task().finally(() => this.#fill().catch(() => {}))
    }, signal)
  }

  /** Runs a task while no deletion is using the room. The signal ends only the wait. */
  async inTurn<T>(task: () => Promise<T>, signal: AbortSignal): Promise<T> {
    return await this.#turns.run(async () => {
      const done = Promise.withResolvers<void>()
      const lock = (waiting: AbortSignal): Promise<void> =>
        new Promise((granted, reject) => {
          requestLock(this.#locks, this.#lockName, { signal: waiting }, () => {
            granted()
            return done.promise
          }).catch(reject)
        })
      try {
        await withDeadline('lock', { signal }, MAX_TURN_MS, lock).catch(() =>
          signal.throwIfAborted()
        )
        return await task()
      } finally {
        done.resolve()
      }
    }, signal)
  }

  async #heldBytes(): Promise<number> {
    return Number((this.#archive.reserveBytes && (await this.#archive.getMark(RESERVE_BYTES))) ?? 0)
  }

  async #fill(): Promise<void> {
    const held = await this.#heldBytes()
    for (let bytes = this.#archive.reserveBytes ?? 0; bytes > held; bytes -= PIECE_BYTES) {
      // Random, because browsers compress.
      const pieces = Array.from({ length: bytes / PIECE_BYTES }, () =>
        crypto.getRandomValues(new Uint8Array(PIECE_BYTES))
      )
      try {
        await this.#archive.putMany([], { marks: { [RESERVE]: pieces, [RESERVE_BYTES]: bytes } })
        return
      } catch {
        // A smaller one may fit.
      }
    }
  }
}

/** Rejects if the disk is full. A large write must not find that out: in Chromium, it uses up more than the reserve even if it fails. */
export async function assertRoom(archive: ChannelArchive): Promise<void> {
  await archive.setMark(ROOM, true)
}
