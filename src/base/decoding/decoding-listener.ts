import { LimitExceededError } from '../../errors.ts'
import type { Caller } from '../lib/async/deadline.ts'
import { report } from '../lib/listeners.ts'
import type { DecodedMessage } from '../message/decoded-message.ts'
import type { StoredMessage } from '../message/message.ts'
import { type DecoderOptions, MessageDecoder } from './message-decoder.ts'

/** Nodes push without being asked, so the messages that wait for a slow codec need a limit. */
const MAX_WAITING_BYTES = 64_000_000
/** About what a waiting message takes besides its payload. */
const OVERHEAD_BYTES = 1_000

/**
 * Returns a listener that decodes messages, and passes them on in the order in which they came. Without a codec, returns the app's listener.
 *
 * @param callers - nothing is delivered or reported once one of them has ended
 * @throws an {@link InvalidArgumentError} if `codec` is not a codec
 */
export function toDecodingListener(
  onMessage: (message: never) => void,
  options: DecoderOptions | undefined,
  callers: readonly Caller[]
): (message: StoredMessage) => void {
  const listener = onMessage as (message: StoredMessage | DecodedMessage) => void
  if (options?.codec === undefined) {
    return listener
  }
  const decoder = new MessageDecoder(options, callers)
  let last = Promise.resolve()
  let waitingBytes = 0
  return (message) => {
    const bytes = message.payload.length + OVERHEAD_BYTES
    if (waitingBytes + bytes > MAX_WAITING_BYTES) {
      decoder.skip(
        new LimitExceededError('too much data is waiting to be decoded', MAX_WAITING_BYTES)
      )
      return
    }
    waitingBytes += bytes
    last = last.then(async () => {
      // It rejects only if the subscription has ended.
      const decoded = await decoder.decode(message, message.ephemeral).catch(() => undefined)
      waitingBytes -= bytes
      if (decoded !== undefined && !callers.some((caller) => caller?.aborted)) {
        report(listener, decoded)
      }
    })
  }
}
