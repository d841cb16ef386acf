import { type TabEvent, toScope } from '../channel/tabs/tab-messages.ts'

/**
 * Calls a listener when any tab deletes a storage, or a topic in it. An open channel notices that by itself.
 *
 * @returns a function that stops watching
 */
export function watchLogout(storage: string, topic: string, listener: () => void): () => void {
  let tabs: BroadcastChannel | undefined
  try {
    tabs = new BroadcastChannel(toScope(storage))
    tabs.onmessage = ({ data }: MessageEvent<TabEvent | null>) => {
      const isForgotten = data?.type === 'forget' && data.contentTopic === topic && !data.consumer
      if (isForgotten || data?.type === 'delete') {
        listener()
      }
    }
  } catch {
    // This page cannot reach other tabs. Opening the channel reports whether it may use a storage.
  }
  return () => tabs?.close()
}
