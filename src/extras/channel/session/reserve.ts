import { monotonicNow } from '../../../base/lib/async/clock.ts'
import { Semaphore } from '../../../base/lib/async/concurrency.ts'
import { delay, withDeadline } from '../../../base/lib/async/deadline.ts'
import { randomBytes } from '../../../base/lib/bytes.ts'
import { hasErrorCode } from '../../../errors.ts'
import type { ChannelArchive } from '../../archive/channel-archive.ts'
import { requestLock, type TabLocks } from '../../lib/locks.ts'

const RESERVE = 'waku-light/channel/reserve'
/** Saves reading the reserve at each start. */
const RESERVE_BYTES = 'waku-light/channel/reserve-bytes'
const ROOM = 'waku-light/channel/room'
const PIECE_BYTES = 16_384
/** Tasks that follow each other share the lock for this long, because getting it takes half a second without Web Locks. */
const HOLD_MS = 3_000
/** A tab that keeps the lock for this long is probably frozen, and the others go on without it. */
const MAX_WAIT_MS = 15_000
/** The pauses before a deletion is tried again. On a busy machine, Chromium may not count the room of the reserve as free at once. */
const FREEING_PAUSES_MS = [100, 400, 2_000]

/**
 * Room that a storage holds back, because deleting a message has to write as well. Whatever gives up this room or could take it runs
 * in turn, across all tabs. Otherwise the room could be gone again before the deletion has used it.
 *
 * A task should wait only for the storage, because it holds up all tabs.
 */
export class Reserve {
  readonly #archive: ChannelArchive
  readonly #locks: TabLocks | undefined
  readonly #lockName: string
  readonly #turns = new Semaphore(1, Infinity)
  #lock: { readonly release: () => void; readonly endMs: number } | undefined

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
    return await task().catch((error: unknown) => {
      rethrowUnlessFull(error)
      return this.spend(task, signal)
    })
  }

  /** Runs a task in the room of the reserve, and fills that again. */
  async spend<T>(task: () => Promise<T>, signal: AbortSignal): Promise<T> {
    return await this.inTurn(async () => {
      await this.#archive.scrub?.().catch(() => {}) // Frees the room of the log.
      const pausesMs = (await this.#heldBytes()) > 0 ? FREEING_PAUSES_MS : []
      // Each try deletes the reserve, because Chromium counts the used space again only after a write.
      const marks = { [RESERVE]: undefined, [RESERVE_BYTES]: undefined }
      const run = (): Promise<T> => this.#archive.putMany([], { marks }).then(task)
      return await retryIfFull(run, pausesMs, signal).finally(() => this.#fill().catch(() => {}))
    }, signal)
  }

  /** Runs a task while no deletion is using the room. The signal ends only the wait. */
  async inTurn<T>(task: () => Promise<T>, signal: AbortSignal): Promise<T> {
    try {
      return await this.#turns.run(async () => {
        if (this.#lock === undefined || monotonicNow() > this.#lock.endMs) {
          await this.#takeLock(signal)
        }
        return await task()
      }, signal)
    } finally {
      if (!this.#turns.isFull) {
        this.#releaseLock()
      }
    }
  }

  async #takeLock(signal: AbortSignal): Promise<void> {
    this.#releaseLock()
    const { promise: released, resolve: release } = Promise.withResolvers<void>()
    const lock = { release, endMs: -Infinity }
    this.#lock = lock
    const request = (waiting: AbortSignal): Promise<void> =>
      new Promise((granted, reject) => {
        requestLock(this.#locks, this.#lockName, { signal: waiting }, () => {
          granted()
          return released
        }).catch(reject)
      })
    await withDeadline('lock', { signal }, MAX_WAIT_MS, (waiting) => request(waiting.signal)).catch(
      () => signal.throwIfAborted()
    )
    lock.endMs = monotonicNow() + HOLD_MS
  }

  #releaseLock(): void {
    this.#lock?.release()
    this.#lock = undefined
  }

  async #heldBytes(): Promise<number> {
    return Number((this.#archive.reserveBytes && (await this.#archive.getMark(RESERVE_BYTES))) ?? 0)
  }

  async #fill(): Promise<void> {
    const held = await this.#heldBytes()
    for (let bytes = this.#archive.reserveBytes ?? 0; bytes > held; bytes -= PIECE_BYTES) {
      // Random, because browsers compress.
      const pieces = Array.from({ length: bytes / PIECE_BYTES }, () => randomBytes(PIECE_BYTES))
      try {
        await this.#archive.putMany([], { marks: { [RESERVE]: pieces, [RESERVE_BYTES]: bytes } })
        return
      } catch {
        // A smaller one may fit.
      }
    }
  }
}

async function retryIfFull<T>(
  task: () => Promise<T>,
  pausesMs: readonly number[],
  signal: AbortSignal
): Promise<T> {
  for (const pauseMs of pausesMs) {
    try {
      return await task()
    } catch (error) {
      rethrowUnlessFull(error)
      await delay(pauseMs, signal)
    }
  }
  return await task()
}

/** Throws an error that the reserve cannot cure. */
export function rethrowUnlessFull(error: unknown): void {
  if (!hasErrorCode(error, 'ERR_STORAGE_FULL')) {
    throw error
  }
}

/** Rejects if the disk is full. A large write must not find that out: in Chromium, it uses up more than the reserve even if it fails. */
export async function assertRoom(archive: ChannelArchive): Promise<void> {
  await archive.setMark(ROOM, true)
}
