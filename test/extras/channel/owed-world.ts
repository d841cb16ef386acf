import type { Channel } from 'waku-light/channel'
import {
  decodeLightPushRequest,
  decodeWakuMessage,
  encodeLightPushResponse,
  LIGHT_PUSH_3_PROTOCOL,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'
import { LIMITS, type Limits } from '../../../src/extras/channel/session/limits.ts'
import { type Options, TOPIC, World } from './simulated-world.ts'

/** Declares a test with a world of its own. */
export function test(title: string, run: (world: World) => Promise<void>): void {
  it(title, async () => {
    const world = new World()
    await run(world).finally(world.end)
  })
}

/** Opens a channel in a new tab, with lower limits. */
export function openWith(
  world: World,
  limits: Partial<Limits>,
  options: Options = {},
  topic = TOPIC
): Promise<Channel<string>> {
  const tab = world.browser.openTab()
  const { sessions, openStorage } = tab
  const locks = world.browser.locks.of(tab)
  const platform = { sessions, openStorage, locks, limits: { ...LIMITS, ...limits } }
  return world.open({ ...options, platform }, tab, topic)
}

/** Lets the nodes refuse the pushes for which a function returns a status code. */
export function refusePushes(world: World, judge: (text: string) => number | false): void {
  const { network } = world
  const answer = network.answer.bind(network)
  network.answer = async (node, link, request) => {
    if (request.protocol === LIGHT_PUSH_3_PROTOCOL) {
      const { requestId, message } = decodeLightPushRequest(request.bytes)
      const statusCode = judge(new TextDecoder().decode(decodeWakuMessage(message).payload))
      if (statusCode) {
        await new Promise((resolve) => setTimeout(resolve, 50))
        return encodeLightPushResponse({ requestId, statusCode, statusDesc: 'the disk is full' })
      }
    }
    return await answer(node, link, request)
  }
}

/** Takes the store away from all nodes but the first few. */
export function keepStores({ network }: World, count: number): void {
  for (const node of network.nodes.slice(count)) {
    node.protocols = node.protocols.filter((protocol) => protocol !== STORE_QUERY_3_PROTOCOL)
  }
}

/** Returns a list that gets the time of each store request from now on. */
export function recordQueries({ network, time }: World): number[] {
  const times: number[] = []
  const answer = network.answer.bind(network)
  network.answer = (node, link, request) => {
    if (request.protocol === STORE_QUERY_3_PROTOCOL) {
      times.push(time.nowMs)
    }
    return answer(node, link, request)
  }
  return times
}
