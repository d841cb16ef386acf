import { isUtf8 } from 'node:buffer'
import { toHex } from '../base/message/index.ts'
import type { DecodedContent } from '../extras/channel/index.ts'
import { formatKey } from '../extras/encryption/index.ts'
import type { StoredMessage } from '../store/index.ts'
import type { Context } from './context.ts'
import { describeError } from './failures.ts'
import type { Cipher } from './keys.ts'
import { formatTime } from './times.ts'

/** A message's content after decryption, or why there is none. Both are undefined without a key. */
interface Opened {
  readonly content?: DecodedContent<Uint8Array>
  readonly error?: string
}

/** `version` of an encrypted message. */
const ENCRYPTED = 1

/** What a message takes in memory besides its payload, roughly. */
const OVERHEAD_BYTES = 1_000

/** Estimates the memory of messages that wait to be printed, in bytes. */
export function weigh(messages: readonly StoredMessage[]): number {
  return messages.reduce((sum, { payload }) => sum + payload.length + OVERHEAD_BYTES, 0)
}

/** Decrypts and prints messages, one line each. */
export class Printer {
  /** Messages that were printed, without those that could not be decrypted. */
  readCount = 0
  undecryptedCount = 0
  readonly #context: Context
  readonly #cipher: Cipher | undefined
  readonly #maxWarnings: number

  /** @param maxWarnings - further messages that cannot be decrypted are only counted */
  constructor(context: Context, cipher: Cipher | undefined, maxWarnings = Infinity) {
    this.#context = context
    this.#cipher = cipher
    this.#maxWarnings = maxWarnings
  }

  /** Resolves when the reader of the output has room for more. */
  async print(messages: readonly StoredMessage[]): Promise<void> {
    const { terminal, line } = this.#context
    const isVerbose = line.flags.verbose !== undefined || line.operands.length !== 1
    const lines: string[] = []
    for (const message of messages) {
      const opened = await this.#open(message)
      if (opened.error === undefined) {
        this.readCount++
      } else if (++this.undecryptedCount <= this.#maxWarnings) {
        terminal.warn(`cannot decrypt ${toHex(message.messageHash)}: ${opened.error}`)
      }
      if (line.flags.json !== undefined) {
        lines.push(formatJson(message, opened))
      } else if (opened.error === undefined) {
        lines.push(formatText(message, opened, isVerbose))
      }
    }
    await terminal.print(lines)
  }

  async #open(message: StoredMessage): Promise<Opened> {
    try {
      return { content: await this.#cipher?.(message.contentTopic).decode(message) }
    } catch (error) {
      return { error: describeError(error) }
    }
  }
}

function formatJson(message: StoredMessage, { content, error }: Opened): string {
  const { timestamp, payload, meta, rateLimitProof } = message
  return JSON.stringify({
    hash: toHex(message.messageHash),
    contentTopic: message.contentTopic,
    pubsubTopic: message.pubsubTopic,
    time: timestamp === undefined ? undefined : formatTime(timestamp),
    timestamp: timestamp?.toString(),
    text: error === undefined ? toText(content?.data ?? payload) : undefined,
    payload: toBase64(payload),
    meta: meta && toBase64(meta),
    version: message.version ?? 0,
    ephemeral: message.ephemeral ?? false,
    rateLimitProof: rateLimitProof && toBase64(rateLimitProof),
    decrypted: content && toBase64(content.data),
    signer: content?.signer && formatKey(content.signer),
    writtenAt: content?.writtenAt?.toString(),
    error
  })
}

function formatText(message: StoredMessage, { content }: Opened, isVerbose: boolean): string {
  const { timestamp, contentTopic } = message
  const bytes = content?.data ?? message.payload
  const body =
    content === undefined && message.version === ENCRYPTED
      ? `[encrypted, ${bytes.length} bytes]`
      : (toText(bytes) ?? `[binary, ${bytes.length} bytes] ${toBase64(bytes)}`)
  if (!isVerbose) {
    return body
  }
  // With a key the signer's column is never left out, or a payload could pose as one.
  const signer = content && (content.signer ? formatKey(content.signer) : 'unsigned')
  const time = timestamp === undefined ? '-' : formatTime(timestamp)
  return [time, contentTopic.replaceAll(' ', '\\u0020'), ...(signer ? [signer] : []), body].join(
    ' '
  )
}

/** Keeps a byte order mark. Returns undefined unless the bytes are UTF-8. */
function toText(bytes: Uint8Array): string | undefined {
  return isUtf8(bytes) ? Buffer.from(bytes).toString() : undefined
}

function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64')
}
