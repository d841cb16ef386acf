import type { Channel } from 'waku-light/channel'
import { messageHash, toHex, toPubsubTopic, type WakuMessage } from 'waku-light/message'
import { collect } from '../../helpers/collect.ts'
import { NETWORK } from '../../helpers/fake-peers.ts'
import { describeMessage } from './related-texts.ts'
import { TOPIC, type World } from './simulated-world.ts'

const PUBSUB_TOPIC = toPubsubTopic(TOPIC, NETWORK)

export interface Prepared extends WakuMessage {
  readonly id: string
}

/** Creates a message of another client, whose id is known before it is sent. */
export function prepare(world: World, data: string, ageMs = 0): Prepared {
  const payload = new TextEncoder().encode(data)
  const message = { contentTopic: TOPIC, payload, timestamp: world.ago(ageMs) }
  return { ...message, id: toHex(messageHash(PUBSUB_TOPIC, message)) }
}

/** Gives the store nodes a message from the past, and returns its id. Their pages get the usual size. */
export function keep(world: World, data: string, ageMs: number): string {
  const { id, ...message } = prepare(world, data, ageMs)
  for (const { archive } of world.network.nodes) {
    Object.assign(archive, { maxPage: 100 }).add(message, PUBSUB_TOPIC)
  }
  return id
}

export function shown({ messages }: Channel<string>): string[] {
  return messages.map(describeMessage)
}

/** Returns the first word of each payload in the browser's archive and outbox. */
export async function storedTexts({ browser }: World): Promise<string[]> {
  const unsent = (await browser.outbox.entries()).map(({ id }) => browser.outbox.message(id))
  return [...(await collect(browser.archive.walk())), ...(await Promise.all(unsent))]
    .map((message) => new TextDecoder().decode(message?.payload).split(' ')[0]!)
    .filter((text) => text !== '')
}
