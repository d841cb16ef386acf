import type { Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { toHex } from 'waku-light/message'
import { Deadline } from '../../src/base/lib/async/deadline.ts'
import { answer, exchange } from '../../src/base/peers/requests/request.ts'
import { connectInMemory, PROTOCOL } from '../node/helpers/memory-connection.ts'
import { assertInvariant, waitForCall } from './assertions.ts'
import { CORPUS } from './corpus.ts'
import type { Random } from './random.ts'
import { ENDLESS_BYTES, FRAMELESS, SCRIPT_NAMES, SCRIPTS } from './stream-scripts.ts'

/** Size limit of a response in bytes, the same as for a push. */
const MAX_BYTES = 64 * 1024

/**
 * Bytes that may be in flight beyond the limit when a peer is cut off: the current frame and a
 * yamux window.
 */
const MARGIN_BYTES = 512 * 1024

/**
 * Sends several requests on one connection to a peer that misbehaves on each stream. Each request
 * must end with a response or an error of this package, and the connection must still work
 * afterwards.
 *
 * @returns the number of frames sent
 */
export async function fuzzExchange(random: Random): Promise<number> {
  const body = random.pick(CORPUS)
  const reason = new Error('aborted by the test')
  let script = 'honest'
  let controller = new AbortController()
  const serve = async (stream: Stream): Promise<void> => {
    const name = script
    if (!random.chance(0.1)) {
      await lpStream(stream).read()
    }
    const sent = await SCRIPTS[name]?.({
      random,
      stream,
      body,
      onSilence: () => controller.abort(reason),
      breakOff: () => memory.breakOff()
    })
    // After a complete response, further data is read and discarded while the stream lingers.
    assertInvariant(
      !FRAMELESS.includes(name) || (sent ?? 0) <= MAX_BYTES + MARGIN_BYTES,
      `a peer that sends without end (${name}) was read for ${sent} of ${ENDLESS_BYTES} bytes`
    )
  }
  let failure: Error | undefined
  const memory = connectInMemory((stream) =>
    serve(stream).catch((error: unknown) => {
      if (error instanceof Error && error.message.startsWith('a peer that sends')) {
        failure = error
      }
      stream.abort(new Error('the script is over'))
    })
  )
  const request = { protocols: [PROTOCOL], encode: () => body, maxResponseBytes: MAX_BYTES }
  const count = 1 + random.int(12)
  try {
    for (let index = 0; index < count; index++) {
      script = random.pick(SCRIPT_NAMES)
      controller = new AbortController()
      const call = exchange(memory.connection, request, new Deadline([controller.signal]))
      await waitForCall(`an exchange, ${script},`, call, reason)
      if (script === 'connection lost') {
        return index + 1
      }
    }
    script = 'honest'
    const probe = await waitForCall('a probe', exchange(memory.connection, request, new Deadline()))
    assertInvariant(
      'value' in probe && toHex(probe.value.bytes) === toHex(body),
      'the connection no longer works'
    )
    if (failure !== undefined) {
      throw failure
    }
    assertInvariant(memory.connection.streams.length <= 16, 'streams are left open')
    return count + 1
  } finally {
    await memory.close()
  }
}

/**
 * Accepts an unsolicited stream with arbitrary data. The stream must end, with a valid response or
 * a refusal.
 */
export async function fuzzAnswer(random: Random): Promise<number> {
  const reason = new Error('aborted by the test')
  const controller = new AbortController()
  const script = random.pick(SCRIPT_NAMES.filter((name) => name !== 'connection lost'))
  const memory = connectInMemory((stream) =>
    waitForCall(
      `an answer, ${script},`,
      answer(stream, MAX_BYTES, (bytes) => bytes, controller.signal),
      reason
    ).then(done.resolve, done.reject)
  )
  const done = Promise.withResolvers<unknown>()
  try {
    const stream = await memory.connection.newStream([PROTOCOL])
    await SCRIPTS[script]?.({
      random,
      stream,
      body: random.pick(CORPUS),
      onSilence: () => controller.abort(reason),
      breakOff: () => undefined
    }).catch(() => undefined)
    await done.promise
    return 1
  } finally {
    await memory.close()
  }
}
