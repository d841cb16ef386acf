import { isWakuLightError } from 'waku-light/errors'
import { toHex } from 'waku-light/message'
import {
  encodeFilterSubscribeResponse,
  encodeMessagePush,
  encodeWakuMessage
} from 'waku-light/wire'
import { FilterWorld } from '../extras/filter/scripted-nodes.ts'
import { assertInvariant, waitForCall } from './assertions.ts'
import { CORPUS } from './corpus.ts'
import { mutate } from './mutate.ts'
import type { Random } from './random.ts'
import { SCRIPT_NAMES, SCRIPTS } from './stream-scripts.ts'

const TOPIC = '/fuzz/1/a/proto'
const PUBSUB_TOPIC = '/waku/2/rs/1/0'
const CODES = [0, 200, 200, 300, 400, 404, 429, 503, 4294967295]

/**
 * Subscribes at an honest and a hostile node. The hostile one answers requests with garbage, and runs scripts on the streams on which
 * it should push messages.
 *
 * @returns the number of streams that it opened
 */
export async function fuzzFilter(random: Random): Promise<number> {
  const world = new FilterWorld('honest', 'hostile')
  const [, hostile] = world.nodes
  const { answer } = hostile as NonNullable<typeof hostile>
  Object.assign(hostile as object, {
    answer: async (request: { readonly bytes: Uint8Array }) => {
      const honest = await answer(request)
      const refusal = encodeFilterSubscribeResponse({
        requestId: 'N/A',
        statusCode: random.pick(CODES)
      })
      return random.pick([honest, refusal, mutate(random, honest, random.pick(CORPUS))])
    }
  })
  const received: string[] = []
  const payloads = new Set<string>()
  const problems: string[] = []
  const subscription = await world.createClient().subscribe(
    { contentTopics: [TOPIC], pubsubTopic: PUBSUB_TOPIC },
    ({ contentTopic, pubsubTopic, messageHash, payload }) => {
      if (contentTopic !== TOPIC || pubsubTopic !== PUBSUB_TOPIC) {
        problems.push(`a message of ${contentTopic} was delivered`)
      }
      received.push(toHex(messageHash))
      payloads.add(toHex(payload))
    },
    {
      onProgress: ({ type, detail }) => {
        if ('error' in detail && !isWakuLightError(detail.error)) {
          problems.push(`${type}: ${detail.error} is not of this package`)
        }
      }
    }
  )
  const count = 1 + random.int(100)
  const scripts = Array.from({ length: count }, async () => {
    const stream = await world.openStream('hostile')
    const push = { message: encodeWakuMessage(makeMessage(random)), pubsubTopic: PUBSUB_TOPIC }
    const end = (): void => stream.abort(new Error('reset by the peer'))
    await SCRIPTS[random.pick(SCRIPT_NAMES)]?.({
      random,
      stream,
      body: encodeMessagePush(push),
      onSilence: () => undefined,
      breakOff: () => {
        end()
        world.disconnect('hostile')
      }
    }).catch(end)
  })
  const sent: string[] = []
  for (let index = random.int(20); index >= 0; index--) {
    const message = makeMessage(random)
    sent.push(toHex(message.payload))
    await world.push('honest', message, PUBSUB_TOPIC)
    await world.clock.pass(random.int(20_000))
  }
  await waitForCall('pushing', waitForPayloads(sent, payloads))
  await Promise.race([Promise.all(scripts), waitTurns(50)]) // a script never ends if its stream is not read
  await waitForCall('close()', subscription.close())
  assertInvariant(problems.length === 0, problems[0] ?? '')
  assertInvariant(new Set(received).size === received.length, 'a message was delivered twice')
  return count
}

function makeMessage(random: Random) {
  return {
    payload: random.bytes(16 + random.int(300)),
    contentTopic: TOPIC,
    timestamp: BigInt(random.int(2 ** 32))
  }
}

async function waitTurns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn++) {
    await new Promise((resolve) => setTimeout(resolve))
  }
}

async function waitForPayloads(
  sent: readonly string[],
  received: ReadonlySet<string>
): Promise<void> {
  while (!sent.every((payload) => received.has(payload))) {
    await waitTurns(1)
  }
}
