// The app of first-page.bench.ts on waku-light. Runs in a page.
import { text } from 'waku-light/message'
import type { createLightNode, LightNodeOptions } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import { PAGE_SIZE, TOPIC } from './chat.ts'

/** Connects, and returns the texts of the newest messages. */
export async function readFirstPage(
  createNode: typeof createLightNode,
  options: LightNodeOptions
): Promise<string[]> {
  const store = new StoreClient(await createNode(options))
  const page = await store.page({ contentTopics: [TOPIC] }, { size: PAGE_SIZE, codec: text() })
  return page.messages.map(({ data }) => data)
}
