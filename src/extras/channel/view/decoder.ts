import { TimeSlices } from '../../../base/lib/async/time-slices.ts'
import { assertText } from '../../../base/lib/checks.ts'
import { MESSAGE_VERSION, toAnchor } from '../../../base/message/anchor.ts'
import type { Codec } from '../../../base/message/codec.ts'
import { decodeContent, isForOthers } from '../../../base/message/content.ts'
import { identify } from '../../../base/message/identity.ts'
import { toReaderId } from '../../../base/message/key-id.ts'
import { MEMO, type MemoSlot } from '../../../base/message/memo.ts'
import type { WakuMessage } from '../../../base/message/message.ts'
import type { ArchivedMessage } from '../../archive/archive.ts'
import type { TriedMessage } from '../../archive/retention.ts'
import type { ChannelOptions } from '../options.ts'
import { toError } from '../tabs/tab-errors.ts'
import type { Content, Copy } from './channel-message.ts'
import { toKeyName } from './signers.ts'

/** Undecodable messages are counted up to this number. */
const MAX_UNDECODABLE = 10_000

/** Runs the app's codec, and keeps track of the messages that it refuses. */
export class Decoder<T> {
  /** Ids of undecodable messages. A set, because a message can arrive several times. */
  readonly undecodable = new Set<string>()
  /** The most recent decoding error, except those of messages for other people. */
  error: Error | undefined
  /** Names the key whose signature makes a message the user's own. */
  readonly owner: string | undefined
  /** Differs between codecs that read different messages of a topic. Empty if the codec has no keys. */
  readonly reader: string
  /** Has the last word on the content of a stored message. */
  review?(
    message: ArchivedMessage,
    content: Content<T> | undefined
  ): Promise<Content<T> | undefined>
  readonly #codec: Codec<T>
  readonly #about: ChannelOptions<T>['about']
  readonly #keepsMemos: boolean
  readonly #slices = new TimeSlices()

  constructor({
    codec,
    ownSigner,
    about,
    storage
  }: Pick<ChannelOptions<T>, 'codec' | 'ownSigner' | 'about' | 'storage'>) {
    this.owner = ownSigner && toKeyName(ownSigner)
    this.reader = toReaderId(codec.keyId)
    this.#codec = codec
    this.#about = about
    this.#keepsMemos = storage !== undefined
  }

  /**
   * Like {@link Decoder.decode}, for a message of the archive, which its author may have deleted.
   *
   * @param known - the content of another copy
   */
  async read(
    message: ArchivedMessage,
    id?: string,
    known?: Content<T>
  ): Promise<Content<T> | undefined> {
    const content = message.erased ? undefined : (known ?? (await this.decode(message, id)))
    return this.review ? await this.review(message, content) : content
  }

  /**
   * Returns undefined if the codec refuses the message, or says that it has not come the way that its author chose.
   *
   * @param id - counts the message as undecodable in that case
   */
  async decode(
    message: WakuMessage & Pick<TriedMessage, 'receipt'>,
    id?: string,
    isEphemeral = false
  ): Promise<Content<T> | undefined> {
    const slot: MemoSlot = { saved: message.receipt?.memo }
    const given = this.#keepsMemos && !isEphemeral ? { ...message, [MEMO]: slot } : message
    try {
      const { data, signer, writtenAt } = await this.#slices.run(() =>
        decodeContent(this.#codec, given, isEphemeral)
      )
      const isOwn = this.owner !== undefined && this.owner === (signer && toKeyName(signer))
      const about = (!isEphemeral && this.#about?.(data)) || undefined
      if (about !== undefined) {
        assertText('the result of about', about)
      }
      return {
        data,
        signer,
        writtenAt,
        isOwn,
        about,
        memo: slot.fresh,
        sizeBytes: message.payload.length
      }
    } catch (error) {
      if (id !== undefined && this.undecodable.size < MAX_UNDECODABLE) {
        this.undecodable.add(id)
        if (!isForOthers(error)) {
          this.error = toError(error)
        }
      }
      return undefined
    }
  }
}

/** Describes a message as one of its copies. */
export function toCopy(message: ArchivedMessage, secret: Uint8Array): Copy {
  const { timestamp = 0n, messageHash, originalHash, isConfirmed = false, isLate } = message
  const anchor = toAnchor({ timestamp, messageHash: originalHash ?? messageHash }, MESSAGE_VERSION)
  return { ...identify(message, secret), timestamp, anchor, isStored: isConfirmed, isLate }
}
