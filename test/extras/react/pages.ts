import type { DecodedMessage } from 'waku-light'

/** Creates a page of messages that no node has. */
export function createPage(contentTopic: string, ...texts: string[]) {
  const messages = texts.map((data, index): DecodedMessage<string> => {
    const id = String(index).padStart(64, '0')
    const time = Date.now() - 60_000 + index
    return { id, time, data, anchor: id, contentTopic, pubsubTopic: '', messageHash: id }
  })
  return { messages }
}
