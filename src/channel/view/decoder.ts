import type { ArchivedMessage } from '../../archive/archive.ts'
import { InvalidArgumentError } from '../../errors.ts'
import { delay } from '../../lib/deadline.ts'
import { isHidden } from '../../lib/listeners.ts'
import type { Codec } from '../../message/codec.ts'
import { identify } from '../../message/identity.ts'
import type { WakuMessage } from '../../message/message.ts'
import { toError } from '../tabs/tab-errors.ts'
import type { Content, Copy } from './message-list.ts'

/** Undecodable messages are counted up to this number. */
const MAX_UNDECODABLE = 10_000
/** After decoding for this long, the page gets time to paint and to handle input. */
const SLICE_MS = 15

/** Runs the app's codec, and keeps track of the messages that it refuses. */
export class Decoder<T> {
  /** Ids of undecodable messages. A set, because a message can arrive several times. */
  readonly undecodable = new Set<string>()
  /** The most recent decoding error. */
  error: Error | undefined
  readonly #codec: Codec<T>
  #spentMs = 0

  constructor(codec: Codec<T>) {
    this.#codec = codec
  }

  /**
   * Returns undefined if the codec refuses the message.
   *
   * @param id - counts the message as undecodable in that case
   */
  async decode(message: WakuMessage, id?: string): Promise<Content<T> | undefined> {
    if (this.#spentMs > SLICE_MS && !isHidden()) {
      this.#spentMs = 0
      await delay(0)
    }
    const startMs = performance.now()
    try {
      const content = await this.#codec.decode(message)
      if (!('data' in Object(content))) {
        throw new InvalidArgumentError('codec.decode', 'must return { data }')
      }
      const { data, signer, writtenAt } = content
      return { data, signer, writtenAt, sizeBytes: message.payload.length }
    } catch (error) {
      if (id !== undefined && this.undecodable.size < MAX_UNDECODABLE) {
        this.undecodable.add(id)
        this.error = toError(error)
      }
      return undefined
    } finally {
      this.#spentMs += performance.now() - startMs
    }
  }
}

/** Describes a message as one of its copies. */
export function toCopy(message: ArchivedMessage, secret: Uint8Array): Copy {
  const { timestamp = 0n, isConfirmed = false, isLate } = message
  return { ...identify(message, secret), timestamp, isStored: isConfirmed, isLate }
}
