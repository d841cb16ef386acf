import { toHex } from '../../base/lib/bytes.ts'
import { distinctTimes, MAX_ARRIVAL_MS } from '../../base/lib/time.ts'
import { judge } from '../../base/lib/verdict.ts'
import { DEFAULT_MAX_MESSAGE_BYTES, messageSizeBytes } from '../../base/message/message.ts'
import {
  hasErrorCode,
  InvalidArgumentError,
  LimitExceededError,
  NotStoredError
} from '../../errors.ts'
import type { PushProgress } from '../../light-push/options.ts'
import type { RateLimitProver } from '../../light-push/proof.ts'
import type { Pusher } from '../../light-push/pusher.ts'
import type { PushAttempt, PushResult } from '../../light-push/result.ts'
import { toCause } from '../../light-push/sending/attempt.ts'
import type { StoreReader } from '../../store/store-reader.ts'
import { encryptSymmetric } from '../encryption/ciphers.ts'
import { type Ask, Finder } from './finder.ts'
import { CIPHER_BYTES, encodeParts, MAX_PART_BYTES, MIN_PART_BYTES, type Part } from './parts.ts'
import { type Place, type Reference, toPartsTopic } from './reference.ts'
import type { Transfer } from './transfer.ts'

/** Room in a message for a rate limit proof, which has 335 bytes on The Waku Network. */
const PROOF_BYTES = 512

/** Room for the timestamp and the length of the payload. */
const FIELD_BYTES = 16

/** So many parts are sent before stores have shown that they keep them; with proofs only one. A wrong clock then wastes little. */
const TRIAL_PARTS = 10

/**
 * Where a large file is cut first. Until a link is measured it gets 96 kB at a time, and would stand idle after one large part.
 * With proofs, saving a message matters more.
 */
const FIRST_CUTS = [0, 24_000, 92_000]

/** How often a published part must be missing, over about six seconds, before it is sent again. */
const LOOK_UPS = 6

/** How often a published part may fail to reach a store. */
const MAX_LOSSES = 3

/** If a part takes longer, the link may be so slow that two copies would both arrive too late. The next push then gets only one attempt. */
const QUICK_MS = 1_000

export interface UploaderInit {
  readonly lightPush: Pusher
  readonly store: StoreReader
  readonly transfer: Transfer
  readonly place: Place
  readonly proof: RateLimitProver | undefined
  readonly clock: () => number
}

/** Some bytes of the file or of a list. They are read only while they are being sent. */
interface Piece {
  readonly blob: Blob
  /** Set while they are on their way, or a store is believed to have them. */
  part?: Part | undefined
  losses: number
}

/** One upload. */
export class Uploader {
  readonly #init: UploaderInit
  readonly #contentTopic: string
  readonly #finder: Finder
  readonly #createTimestamp: () => bigint
  /** Shrinks if a node or the link cannot take parts of this size. */
  #partBytes: number
  #hasPublished = false
  /** True if the last part needed less than {@link QUICK_MS}. */
  #isQuick = false
  /** Set if a store refused the last search. It may have the parts that were not found. */
  #refusal: Error | undefined

  /** @throws a {@link LimitExceededError} if messages have no room for a part */
  constructor(init: UploaderInit) {
    const { maxMessageBytes = DEFAULT_MAX_MESSAGE_BYTES } = init.lightPush
    this.#init = init
    this.#contentTopic = toPartsTopic(init.place)
    this.#finder = new Finder(init.transfer, init.place)
    this.#createTimestamp = distinctTimes(init.clock)
    const empty = messageSizeBytes({ contentTopic: this.#contentTopic, payload: new Uint8Array() })
    const overhead = empty + FIELD_BYTES + CIPHER_BYTES + (init.proof ? PROOF_BYTES : 0)
    this.#partBytes = Math.floor(Math.min(maxMessageBytes, MAX_PART_BYTES)) - overhead
    if (this.#partBytes < 2 * MIN_PART_BYTES) {
      const message = `maxMessageBytes must be at least ${2 * MIN_PART_BYTES + overhead} to upload files`
      throw new LimitExceededError(message, maxMessageBytes)
    }
  }

  /** Sends the file and its lists, then asks for all parts, and repeats that with those that are missing. */
  async run(file: Blob): Promise<Pick<Reference, 'root' | 'depth'>> {
    const { transfer, proof } = this.#init
    const cuts = proof || file.size <= MAX_PART_BYTES ? [0] : FIRST_CUTS
    const content: Piece[] = cuts.map((start, index) => ({
      blob: file.slice(start, cuts[index + 1] ?? file.size),
      losses: 0
    }))
    let limit = proof ? 1 : TRIAL_PARTS
    for (let listLosses = 0; ;) {
      // The list follows the last part without waiting for its answer. It is outdated if a part has to be sent again.
      const stamped = Promise.withResolvers<void>()
      const sending = this.#sendAll(content, true, limit, stamped.resolve)
      const listing = Promise.race([stamped.promise, sending]).then(() => this.#sendLists(content))
      const [levels] = await Promise.all([listing, sending])
      const missing = await this.#findLost([...toParts(content), ...levels.slice(1).flat()])
      const [listed] = levels
      const [root] = levels.at(-1) ?? []
      if (root && missing.size === 0 && content.every(({ part }, at) => part === listed?.[at])) {
        return { root, depth: levels.length - 1 }
      }
      const lost = content.filter(({ part }) => part && missing.has(part))
      for (const piece of lost) {
        piece.part = undefined
        piece.losses++
        transfer.advance(-piece.blob.size)
      }
      listLosses += missing.size > 0 && lost.length === 0 ? 1 : 0
      if (listLosses >= MAX_LOSSES || lost.some(({ losses }) => losses >= MAX_LOSSES)) {
        throw (
          this.#refusal ??
          new NotStoredError(
            [...missing].map(({ messageHash }) => toHex(messageHash)),
            "parts of the file were accepted, but no store node has them; check that this device's clock is accurate to within 20 s"
          )
        )
      }
      limit = missing.size === 0 ? Infinity : limit
    }
  }

  /** Returns the parts of the file, those of their list, and so on up to the root; nothing if a part has not been sent yet. */
  async #sendLists(content: readonly Piece[]): Promise<Part[][]> {
    const levels = content.every(({ part }) => part) ? [toParts(content)] : []
    for (let [top = []] = levels; top.length > 1; levels.push(top)) {
      const list = [{ blob: new Blob([encodeParts(top)]), losses: 0 }]
      await this.#sendAll(list, false, Infinity)
      top = toParts(list)
    }
    return levels
  }

  /**
   * Sends up to `limit` of the pieces that are not sent, and replaces those that are too large by smaller ones.
   *
   * @param onStamped - called when all pieces have a hash
   */
  async #sendAll(
    pieces: Piece[],
    isContent: boolean,
    limit: number,
    onStamped?: () => void
  ): Promise<void> {
    const { transfer } = this.#init
    const waiting = pieces.filter(({ part }) => part === undefined)
    const next = (): Piece | undefined => {
      const piece = limit > 0 ? waiting.shift() : undefined
      if (piece === undefined || piece.blob.size <= this.#partBytes) {
        limit -= piece ? 1 : 0
        return piece
      }
      const smaller = split(piece, this.#partBytes)
      pieces.splice(pieces.indexOf(piece), 1, ...smaller)
      waiting.unshift(...smaller)
      return next()
    }
    await transfer.forEach(next, async (piece) => {
      await this.#send(piece, () => pieces.every(({ part }) => part) && onStamped?.())
      if (piece.part === undefined) {
        waiting.unshift(piece)
        limit++
      } else {
        transfer.advance(isContent ? piece.blob.size : 0)
      }
    })
  }

  /** Pushes a piece until a node has it, or it turns out too large. Each push gets its timestamp when the link has room for it. */
  async #send(piece: Piece, onStamped: () => void): Promise<void> {
    const { blob } = piece
    const { lightPush, transfer, place, proof, clock } = this.#init
    const { pubsubTopic, key } = place
    const plain = await read(blob)
    const payload = await encryptSymmetric(() => plain, key)
    const sender = {
      now: clock,
      createTimestamp: this.#createTimestamp,
      mayCorrect: true,
      hedgesLate: !this.#hasPublished
    }
    const onProgress = (event: PushProgress): void => {
      if (event.type === 'light-push:prepared') {
        piece.part = { ...event.detail, sizeBytes: blob.size }
        onStamped()
      } else if (event.type === 'light-push:attempted' && event.detail.reason === 'rate-limited') {
        transfer.reportPause(toCause([event.detail]))
      }
    }
    let wasRefused = false
    for (let failures = 0; blob.size <= this.#partBytes;) {
      const maxAttempts: 1 | undefined = this.#isQuick || wasRefused ? undefined : 1
      const result: PushResult = await lightPush.push(
        { contentTopic: this.#contentTopic, payload },
        { signal: transfer.signal, pubsubTopic, proof, sender, maxAttempts, onProgress }
      )
      transfer.signal.throwIfAborted()
      const { status, attempts, waitingUntilMs } = result
      const error: unknown = result.error
      const isLate = hasErrorCode(error, 'ERR_LIMIT_EXCEEDED') && error.limit === MAX_ARRIVAL_MS
      const isSure = attempts.some((attempt) => attempt.status === 'published') && !isLate
      if (
        isSure ||
        (status !== 'failed' && (await this.#findMissing(toParts([piece]))).length === 0)
      ) {
        this.#hasPublished = true
        this.#isQuick = attempts.every(({ durationMs }) => durationMs < QUICK_MS)
        return
      }
      piece.part = undefined
      wasRefused = attempts.some(
        ({ retryHelps, reason }) => !retryHelps || reason === 'rate-limited'
      )
      if ((isLate || attempts.some(isTooLarge)) && blob.size > 2 * MIN_PART_BYTES) {
        const half = Math.max(2 * MIN_PART_BYTES, Math.ceil(blob.size / 2))
        this.#partBytes = Math.min(this.#partBytes, half)
      } else if (waitingUntilMs !== undefined) {
        await transfer.pauseUntil(waitingUntilMs, clock, error)
      } else if (wasRefused && maxAttempts === 1) {
        continue // Other nodes may accept it.
      } else if (status === 'failed' && this.#isRefused(result)) {
        throw withHint(result)
      } else {
        // A node's answer says more than that the push ran out of time while it waited for that node.
        const answer = status === 'failed' ? (toCause(attempts) ?? transfer.error) : undefined
        await transfer.pause(failures++, answer ?? error)
      }
    }
  }

  /** True if trying again cannot help. A node that is out of reach is waited for only if the upload has begun. */
  #isRefused({ attempts, error }: PushResult): boolean {
    const isFinal = ({ retryHelps }: PushAttempt): boolean => !retryHelps
    const answers = attempts.filter(({ reason }) => reason !== 'not-sent')
    const deciding = this.#hasPublished || answers.length === 0 ? attempts : answers
    return deciding.length === 0 ? judge(error, 'later') !== 'later' : deciding.every(isFinal)
  }

  /** Returns the parts that stay missing, since stores need a moment. */
  async #findLost(parts: readonly Part[]): Promise<Set<Part>> {
    let missing = await this.#findMissing(parts)
    for (let count = 0; missing.length > 0 && count < LOOK_UPS - 1; count++) {
      await this.#init.transfer.pause(count)
      missing = await this.#findMissing(missing)
    }
    return new Set(missing)
  }

  async #findMissing(parts: readonly Part[]): Promise<readonly Part[]> {
    const ask: Ask = async (wanted, options, onFound) => {
      const hashes = wanted.map(({ messageHash }) => messageHash)
      const has = await this.#init.store.has(hashes, options)
      wanted.filter((_, index) => has[index]).forEach(onFound)
    }
    const { missing, refusal } = await this.#finder.find(parts, ask)
    this.#refusal = refusal
    return missing
  }
}

async function read(blob: Blob): Promise<Uint8Array<ArrayBuffer>> {
  try {
    return new Uint8Array(await blob.arrayBuffer())
  } catch (cause) {
    const problem = 'cannot be read; select it again if it was changed or deleted'
    throw Object.assign(new InvalidArgumentError('file', problem), { cause })
  }
}

/** Cuts a piece into equal ones, so that none is much smaller than half of the limit. */
function split({ blob, losses }: Piece, maxBytes: number): Piece[] {
  const count = Math.ceil(blob.size / maxBytes)
  const at = (index: number): number => Math.floor((index * blob.size) / count)
  return Array.from({ length: count }, (_, index) => ({
    blob: blob.slice(at(index), at(index + 1)),
    losses
  }))
}

function toParts(pieces: readonly Piece[]): Part[] {
  return pieces.flatMap(({ part }) => part ?? [])
}

/** Checks the description too, because most nodes send 420 for anything that is wrong with a message. */
function isTooLarge({ reason, statusCode, statusDesc = '' }: PushAttempt): boolean {
  return reason === 'refused' && (statusCode === 413 || /\bsize\b|too large/i.test(statusDesc))
}

function withHint({ error, hint }: PushResult): unknown {
  return error instanceof Error && hint !== undefined
    ? Object.assign(error, { message: `${error.message}; ${hint}` })
    : error
}
