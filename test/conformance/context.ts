import { UnsupportedError } from 'waku-light/errors'
import {
  LIGHT_PUSH_2,
  LIGHT_PUSH_3,
  LightPushClient,
  type OutgoingMessage,
  type PushResult
} from 'waku-light/light-push'
import { toHex } from 'waku-light/message'
import { createLightNode, type LightNode } from 'waku-light/node'
import { StoreClient, type StoreProtocol } from 'waku-light/store'
import { serviceNodes } from '../browser/service-nodes.ts'
import type { ServiceNodes } from '../browser/start-service-nodes.ts'
import { waitFor } from '../helpers/wait-for.ts'

/** Clients at both ends of the nodes under test. */
export interface Context {
  /** The nodes under test. Messages are pushed to the first one and read from the last one. */
  readonly target: ServiceNodes
  /** Connected to the first node. */
  readonly writer: LightNode
  /** Connected to the last node. */
  readonly reader: LightNode
  close(): Promise<void>
}

/**
 * Connects to the nodes under test, and waits until a message gets from the first to the last one.
 */
export async function openContext(): Promise<Context> {
  const target = await serviceNodes()
  const [first = [], last = first] = [target.addresses[0], target.addresses.at(-1)]
  const writer = await createLightNode({ serviceNodes: first, allowPrivateAddresses: true })
  const reader = await createLightNode({ serviceNodes: last, allowPrivateAddresses: true })
  const context: Context = {
    target,
    writer,
    reader,
    close: async () => {
      await Promise.all([writer.close(), reader.close()])
      await target.close()
    }
  }
  await publish(context, [{ contentTopic: freshTopic(), payload: Uint8Array.of(0) }])
  return context
}

/** Returns a unique content topic. */
export function freshTopic(application = 'conformance'): string {
  return `/${application}/1/${toHex(crypto.getRandomValues(new Uint8Array(8)))}/bytes`
}

/**
 * Pushes messages, and waits until the last node has all of them.
 *
 * @returns the results in the order of the messages
 */
export async function publish(
  context: Context,
  messages: readonly OutgoingMessage[]
): Promise<PushResult[]> {
  const client = new LightPushClient(context.writer, { protocols: [LIGHT_PUSH_3, LIGHT_PUSH_2] })
  const results: PushResult[] = []
  for (const message of messages) {
    const timestamp = message.timestamp ?? BigInt(Date.now()) * 1_000_000n
    const result = await waitFor(`${message.contentTopic} is published`, async () => {
      const attempt = await client.push({ ...message, timestamp })
      return attempt.status === 'published' ? attempt : undefined
    })
    results.push(result)
  }
  const stored = messages.filter(({ ephemeral }) => ephemeral !== true)
  if (stored.length === 0) {
    return results
  }
  await waitFor(`${stored.length} messages are stored`, async () => {
    const topics = [...new Set(stored.map(({ contentTopic }) => contentTopic))]
    let count = 0
    for await (const _ of new StoreClient(context.reader).query({ contentTopics: topics })) {
      count++
    }
    return count >= stored.length ? true : undefined
  })
  return results
}

/** Returns whether the node supports the version; if not, its cases are skipped. */
export async function speaks(node: LightNode, version: StoreProtocol): Promise<boolean> {
  try {
    const client = new StoreClient(node, { protocols: [version] })
    await client.last({ contentTopics: [freshTopic()] }, 1)
    return true
  } catch (error) {
    if ((error as Error).cause instanceof UnsupportedError) {
      return false
    }
    throw error
  }
}
