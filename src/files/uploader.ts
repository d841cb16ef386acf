import { encryptSymmetric } from '../encryption/ciphers.ts'
import { hasErrorCode, LimitExceededError, NotStoredError } from '../errors.ts'
import { toHex } from '../lib/bytes.ts'
import { distinctTimes } from '../lib/time.ts'
import type { LightPushClient } from '../light-push/light-push-client.ts'
import { MAX_ARRIVAL_MS } from '../light-push/prepare.ts'
import type { RateLimitProver } from '../light-push/proof.ts'
import type { PreparedMessage, PushAttempt, PushResult } from '../light-push/result.ts'
import { messageSizeBytes } from '../message/message.ts'
import type { StoreClient } from '../store/store-client.ts'
import { type Ask, Finder, isLasting } from './finder.ts'
import { CIPHER_BYTES, encodeParts, MAX_PART_BYTES, MIN_PART_BYTES, type Part } from './parts.ts'
import { type Place, type Reference, toPartsTopic } from './reference.ts'
import type { Transfer } from './transfer.ts'

/** Room in a message for a rate limit proof, which has 335 bytes on The Waku Network. */
const PROOF_BYTES = 512

/** Room for the timestamp and the length of the payload. */
const FIELD_BYTES = 16

/** So many parts are sent before stores have shown that they keep them; with proofs only one. A wrong clock then wastes little. */
const TRIAL_PARTS = 8

/** How often a published part must be missing, over about six seconds, before it is sent again. */
const LOOK_UPS = 6

/** How often a published part may fail to reach a store. */
const MAX_LOSSES = 3

export interface UploaderInit {
  readonly lightPush: Pick<LightPushClient, 'push' | 'maxMessageBytes'>
  readonly store: Pick<StoreClient, 'has'>
  readonly transfer: Transfer
  readonly place: Place
  readonly proof: RateLimitProver | undefined
  readonly clock: () => number
}

/** Some bytes of the file or of a list. They are read only while they are being sent. */
interface Piece {
  readonly blob: Blob
  /** Set while a store is believed to have them. */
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

  /** @throws {@link LimitExceededError} if messages have no room for a part */
  constructor(init: UploaderInit) {
    const { maxMessageBytes } = init.lightPush
    this.#init = init
    this.#contentTopic = toPartsTopic(init.place)
    this.#finder = new Finder(init.transfer, init.place)
    this.#createTimestamp = distinctTimes(init.clock)
    const empty = messageSizeBytes({ contentTopic: this.#contentTopic, payload: new Uint8Array() })
    const overhead = empty + FIELD_BYTES + CIPHER_BYTES + (init.proof ? PROOF_BYTES : 0)
    this.#partBytes = Math.floor(Math.min(maxMessageBytes, MAX_PART_BYTES)) - overhead
    if (this.#partBytes < 2 * MIN_PART_BYTES) {
      const message = `files need a maxMessageBytes of at least ${2 * MIN_PART_BYTES + overhead}`
      throw new LimitExceededError(message, maxMessageBytes)
    }
  }

  /** Sends the file and its lists, then asks for all parts, and repeats that with those that are missing. */
  async run(file: Blob): Promise<Pick<Reference, 'root' | 'depth'>> {
    const { transfer, proof } = this.#init
    const content: Piece[] = [{ blob: file, losses: 0 }]
    let limit = proof ? 1 : TRIAL_PARTS
    for (let listLosses = 0; ; ) {
      await this.#sendAll(content, true, limit)
      const lists: Piece[] = []
      let top = content
      let depth = 0
      for (; top.length > 1 && top.every(({ part }) => part); depth++) {
        top = [{ blob: new Blob([encodeParts(toParts(top))]), losses: 0 }]
        await this.#sendAll(top, false, Infinity)
        lists.push(...top)
      }
      const missing = await this.#findLost(toParts([...content, ...lists]))
      const root = top.length === 1 ? top[0]?.part : undefined
      if (missing.size === 0 && root !== undefined) {
        return { root, depth }
      }
      const lost = content.filter(({ part }) => part && missing.has(part))
      for (const piece of lost) {
        piece.part = undefined
        piece.losses++
        transfer.advance(-piece.blob.size)
      }
      listLosses += missing.size > 0 && lost.length === 0 ? 1 : 0
      if (listLosses >= MAX_LOSSES || lost.some(({ losses }) => losses >= MAX_LOSSES)) {
        throw new NotStoredError(
          [...missing].map(({ messageHash }) => toHex(messageHash)),
          'nodes accept parts of the file, but no store has them. Is the clock of this device more than 20 s off?'
        )
      }
      limit = missing.size === 0 ? Infinity : limit
    }
  }

  /** Sends up to `limit` of the pieces that are not sent, and replaces those that are too large by smaller ones. */
  async #sendAll(pieces: Piece[], isContent: boolean, limit: number): Promise<void> {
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
      piece.part = await this.#send(piece.blob)
      if (piece.part === undefined) {
        waiting.unshift(piece)
        limit++
      } else {
        transfer.advance(isContent ? piece.blob.size : 0)
      }
    })
  }

  /**
   * Pushes a part until a node has it. Each push gets its timestamp when the link has room for it.
   *
   * @returns undefined if it has to be smaller
   */
  async #send(blob: Blob): Promise<Part | undefined> {
    const { lightPush, transfer, place, proof, clock } = this.#init
    const { pubsubTopic, key } = place
    const plain = new Uint8Array(await blob.arrayBuffer())
    const payload = await encryptSymmetric(() => plain, key)
    const outbox = { now: clock, createTimestamp: this.#createTimestamp }
    for (let failures = 0; blob.size <= this.#partBytes; ) {
      const result = await lightPush.push(
        { contentTopic: this.#contentTopic, payload },
        { signal: transfer.signal, pubsubTopic, proof, outbox }
      )
      transfer.signal.throwIfAborted()
      const { status, error, attempts, waitingUntilMs } = result
      const isLate = hasErrorCode(error, 'ERR_LIMIT_EXCEEDED') && error.limit === MAX_ARRIVAL_MS
      if (status !== 'failed') {
        const { messageHash, timestamp } = result as PreparedMessage
        const part = { messageHash, timestamp, sizeBytes: blob.size }
        if ((status === 'published' && !isLate) || (await this.#findMissing([part])).length === 0) {
          this.#hasPublished = true
          return part
        }
      }
      if ((isLate || attempts.some(isTooLarge)) && blob.size > 2 * MIN_PART_BYTES) {
        const half = Math.max(2 * MIN_PART_BYTES, Math.ceil(blob.size / 2))
        this.#partBytes = Math.min(this.#partBytes, half)
      } else if (waitingUntilMs !== undefined) {
        await transfer.pauseUntil(waitingUntilMs, clock, error)
      } else if (status === 'failed' && this.#isRefused(result)) {
        throw withHint(result)
      } else {
        await transfer.pause(failures++, error)
      }
    }
    return undefined
  }

  /** True if trying again cannot help. A node that is out of reach is waited for only if the upload has begun. */
  #isRefused({ attempts, error }: PushResult): boolean {
    const isFinal = ({ retryHelps }: PushAttempt): boolean => !retryHelps
    const answers = attempts.filter(({ reason }) => reason !== 'not-sent')
    const deciding = this.#hasPublished || answers.length === 0 ? attempts : answers
    return deciding.length === 0 ? isLasting(error) : deciding.every(isFinal)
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
    return (await this.#finder.find(parts, ask)).missing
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
