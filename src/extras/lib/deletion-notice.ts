import { openChannel } from './open-channel.ts'

// IndexedDB reports a deletion only to open connections. A busy tab may not have made its request yet, and would then create the
// database again. A BroadcastChannel gets only what is posted after its creation, so this needs neither a clock nor a saved record.
const CHANNEL = 'waku-light/deleted/'

/** A tab ignores its own notices, because its own requests reach IndexedDB in order. */
const TAB_ID = /* @__PURE__ */ Math.random()

/** Tells other tabs that a database is about to be deleted. */
export function announceDeletion(name: string): void {
  const tabs = new BroadcastChannel(CHANNEL + name)
  tabs.postMessage(TAB_ID)
  tabs.close()
}

/** Calls a listener whenever another tab announces the deletion of a database. Returns a function that stops that. */
export function onDeletion(name: string, listener: () => void): () => void {
  let tabs: BroadcastChannel | undefined
  try {
    tabs = openChannel(CHANNEL + name)
    tabs.onmessage = ({ data }) => data !== TAB_ID && listener()
  } catch {
    // This page cannot reach other tabs. Opening the database reports whether it may use IndexedDB.
  }
  return () => tabs?.close()
}

/** Like {@link onDeletion}, while a task runs. */
export async function watchDeletion<T>(
  name: string,
  onDeleted: () => void,
  task: () => Promise<T>
): Promise<T> {
  const stop = onDeletion(name, onDeleted)
  try {
    return await task()
  } finally {
    stop()
  }
}
