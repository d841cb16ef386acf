import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { createServiceNode } from 'waku-light-service-node'

/** The topics of the samples and examples. */
const TOPICS = [
  '/chat/1/lobby/proto',
  '/team-chat/1/lobby/json',
  '/team-chat/1/lobby/plain',
  '/waku-light-chat/1/bots/json'
]

export interface SeededNode {
  readonly address: string
  /** Publishes a chat message on each topic. */
  say(text: string): Promise<void>
  close(): Promise<void>
}

/** Starts a service node that has the message "earlier" on each topic. */
export async function startSeededNode(): Promise<SeededNode> {
  const serviceNode = await createServiceNode({
    clusterId: 66,
    shardCount: 8,
    standalone: true,
    sync: true,
    listen: ['/ip4/127.0.0.1/tcp/0/ws']
  })
  const node = await createLightNode({ serviceNodes: serviceNode.multiaddrs })
  const lightPush = new LightPushClient(node)
  const say = async (text: string) => {
    const payload = new TextEncoder().encode(JSON.stringify({ nick: 'Grace', text }))
    await Promise.all(TOPICS.map((contentTopic) => lightPush.push({ contentTopic, payload })))
  }
  await say('earlier')
  return {
    address: serviceNode.multiaddrs[0]!,
    say,
    async close() {
      await node.close()
      await serviceNode.close()
    }
  }
}
