// What the chats of `weight`, `visits` and `first-page` have in common. Runs in pages and in Node.

export const TOPIC = '/bench/1/room/plain'
export const NETWORK = { clusterId: 66, shards: [0] }
export const PAYLOAD_BYTES = 200
export const PAGE_SIZE = 50

export interface ChatOptions {
  readonly serviceNodes: readonly string[]
  /** How much history to show. Only the SDKs can show none. */
  readonly history: 'none' | 'page' | 'all'
}

/** A chat on one of the clients. It calls {@link show} whenever its list changes. */
export interface Chat {
  /** Resolves when live messages can arrive. */
  open(options: ChatOptions): Promise<void>
  /** Sends messages with these numbers, and waits until a store node has them. Only a channel can. */
  send?(numbers: readonly number[], pauseMs: number): Promise<void>
}

/** What a page shows: how many messages, the number of the newest one, and since when, counted from the start of the navigation. */
export interface View {
  readonly count: number
  readonly newest: number
  readonly ms: number
}

export const views: View[] = []
let onView: (() => void) | undefined

/** Returns the text of a message, which starts with its number. */
export function toText(number: number): string {
  return `${number} `.padEnd(PAYLOAD_BYTES, 'x')
}

export function show(count: number, newestText: string): void {
  views.push({ count, newest: Number.parseInt(newestText, 10), ms: performance.now() })
  onView?.()
}

/** Returns the first view with at least this many messages, up to at least this number. Waits without a timer, which would be counted. */
export async function shown({ count = 1, newest = 1 }: Partial<View>): Promise<View> {
  for (let index = 0; ; index++) {
    if (index === views.length) {
      await new Promise<void>((resolve) => {
        onView = resolve
      })
    }
    const view = views[index] as View
    if (view.count >= count && view.newest >= newest) {
      return view
    }
  }
}
