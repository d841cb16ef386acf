import { hasErrorCode, isWakuLightError } from 'waku-light/errors'
import { LightPushClient, type PushAttempt, type PushResult } from 'waku-light/light-push'
import { messageHash, toHex } from 'waku-light/message'
import {
  decodeLegacyPushRequest,
  decodeLightPushRequest,
  decodeWakuMessage,
  encodeLegacyPushResponse,
  encodeLightPushResponse,
  LIGHT_PUSH_2_PROTOCOL,
  LIGHT_PUSH_3_PROTOCOL
} from 'waku-light/wire'
import { FakeClock } from '../helpers/fake-clock.ts'
import { assertInvariant, waitForCall } from './assertions.ts'
import { MemoryPeers } from './memory-peers.ts'
import type { Random } from './random.ts'
import { SCRIPT_NAMES } from './stream-scripts.ts'

const MAX_ATTEMPTS = 6
const CODES = [0, 200, 200, 204, 300, 400, 413, 420, 421, 429, 500, 503, 504, 505, 4294967295]
const TEXTS = [
  undefined,
  '',
  'OK',
  'already seen',
  'TOO_MANY_REQUESTS',
  'not_published_to_any_peer'
]

/**
 * Pushes messages through nodes that send arbitrary responses.
 *
 * @returns the number of frames sent
 */
export async function fuzzPush(random: Random): Promise<number> {
  const clock = new FakeClock({ startMs: 1_700_000_000_000, mode: 'auto' }).install()
  const { random: realRandom } = Math
  Math.random = () => random.next()
  try {
    return await pushSome(random)
  } finally {
    Math.random = realRandom
    clock.uninstall()
  }
}

async function pushSome(random: Random): Promise<number> {
  const reason = new Error('aborted by the test')
  let controller = new AbortController()
  let lastId = 'N/A'
  const isHostile = random.chance(0.8)
  const answer = (protocol: string, bytes: Uint8Array): Uint8Array => {
    const isNewer = protocol === LIGHT_PUSH_3_PROTOCOL
    const { requestId } = (isNewer ? decodeLightPushRequest : decodeLegacyPushRequest)(bytes)
    const id = random.chance(0.8) ? requestId : random.pick([lastId, '', 'N/A'])
    lastId = requestId
    const text = random.pick(TEXTS)
    const statusCode = random.pick(CODES)
    return isNewer
      ? encodeLightPushResponse({
          requestId: id,
          statusCode,
          statusDesc: text,
          relayPeerCount: random.pick([undefined, 0, 1, 5])
        })
      : encodeLegacyPushResponse({ requestId: id, isSuccess: statusCode < 400, info: text })
  }
  const peers = new MemoryPeers(random, {
    protocols: Array.from({ length: 1 + random.int(3) }, () =>
      random.pick([LIGHT_PUSH_2_PROTOCOL, LIGHT_PUSH_3_PROTOCOL])
    ),
    answer,
    script: () => (isHostile && random.chance(0.7) ? random.pick(SCRIPT_NAMES) : 'honest'),
    onSilence: () => controller.abort(reason)
  })
  const client = new LightPushClient(peers, { maxAttempts: MAX_ATTEMPTS })
  const pushes: Push[] = []
  try {
    for (let count = 1 + random.int(4); count > 0; count--) {
      controller = new AbortController()
      const redundancy = 1 + random.int(3)
      const retry = random.chance(0.9)
      const push: Push = { maxCopies: retry ? MAX_ATTEMPTS : redundancy, stamps: [] }
      pushes.push(push)
      const call = client.push(
        { contentTopic: '/app/22/a/proto', payload: random.bytes(random.int(300)) },
        {
          redundancy,
          retry,
          signal: controller.signal,
          onProgress: (event) => {
            if (event.type === 'light-push:prepared') {
              push.stamps.push({ hash: toHex(event.detail.messageHash), refusals: 0 })
            } else if (event.type === 'light-push:attempted' && isTurnedAway(event.detail)) {
              push.stamps.at(-1)!.refusals++
            }
          }
        }
      )
      const outcome = await waitForCall('a push', call, reason)
      if ('error' in outcome) {
        push.maxCopies = 0 // nothing may have been sent
      } else {
        check(outcome.value, reason)
      }
    }
  } finally {
    await peers.close()
  }
  checkSent(pushes, peers.requests)
  return peers.requests.length
}

/** A message that the client was asked to push. */
interface Push {
  maxCopies: number
  /** One for each timestamp that the message has got. */
  readonly stamps: { readonly hash: string; refusals: number }[]
}

/** A node that fails with 500 or above may have kept the message. */
function isTurnedAway({ reason, statusCode = 400 }: PushAttempt): boolean {
  return reason === 'rate-limited' || (reason === 'refused' && statusCode < 500)
}

/** Checks that the result agrees with its attempts, and that the attempts are consistent. */
function check({ status, attempts }: PushResult, reason: unknown): void {
  for (const { error, status: tried, statusCode } of attempts) {
    assertInvariant(
      error === undefined || error === reason || isWakuLightError(error),
      'an attempt failed for a reason that is not of this package'
    )
    assertInvariant(!hasErrorCode(error, 'ERR_TIMEOUT'), 'a deadline passed')
    assertInvariant(
      tried !== 'published' || status === 'published',
      'an attempt succeeded, but the push is not published'
    )
    assertInvariant(
      statusCode === undefined || error === undefined,
      'an attempt has both a status code and an error'
    )
  }
  assertInvariant(
    status !== 'failed' || attempts.every((attempt) => attempt.status === 'failed'),
    'the push failed, although the message may have been sent'
  )
}

/** Checks that the nodes received only the pushed messages, unchanged, and not too often. */
function checkSent(pushes: readonly Push[], requests: MemoryPeers['requests']): void {
  const arrived = new Map<string, string[]>()
  for (const request of requests) {
    const [hash, message] = messageOf(request)
    arrived.set(hash, [...(arrived.get(hash) ?? []), message])
  }
  for (const { stamps, maxCopies } of pushes) {
    let count = 0
    for (const stamp of stamps) {
      const copies = arrived.get(stamp.hash) ?? []
      count += copies.length
      assertInvariant(new Set(copies).size <= 1, 'a message was sent with different bytes')
      assertInvariant(
        stamp === stamps.at(-1) || copies.length <= stamp.refusals,
        'a message got a new timestamp, although it may have left'
      )
      arrived.delete(stamp.hash)
    }
    assertInvariant(count <= maxCopies, `${count} copies were sent, but the limit is ${maxCopies}`)
  }
  assertInvariant(arrived.size === 0, 'a message was sent that nobody pushed')
}

function messageOf({ protocol, bytes }: MemoryPeers['requests'][number]): [string, string] {
  const isNewer = protocol === LIGHT_PUSH_3_PROTOCOL
  const { message, pubsubTopic = '' } = (
    isNewer ? decodeLightPushRequest : decodeLegacyPushRequest
  )(bytes)
  return [toHex(messageHash(pubsubTopic, decodeWakuMessage(message))), toHex(message)]
}
