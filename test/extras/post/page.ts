// A guestbook in a browser tab, for tabs.node.spec.ts.
import { createElement, StrictMode, useLayoutEffect } from 'react'
import { flushSync } from 'react-dom'
import { createRoot } from 'react-dom/client'
import { createFeed, StoreClient, text } from 'waku-light'
import { encrypted } from 'waku-light/encryption'
import { createLightNode, type LightNode } from 'waku-light/node'
import { createPoster } from 'waku-light/post'
import { type UsePostResult, useFeed, usePost } from 'waku-light/react'

export { deleteStorage } from 'waku-light/channel'
export { deletePendingPosts } from 'waku-light/post'

export interface Book {
  readonly topic: string
  readonly storage: string | false
  readonly account: string | null | undefined
  readonly isEncrypted?: boolean
  /** Each byte of the key. */
  readonly keyByte?: number
  readonly around?: string
}

/** What the latest render shows. `glitches` has the posts that a render had in both lists or in neither. */
export const shown = { listed: [] as string[], pending: [] as string[], glitches: [] as string[] }
export let poster: UsePostResult<string>

const known = new Map<string, string>()
let root: ReturnType<typeof createRoot> | undefined
let latest: Book
let lightNode: LightNode | undefined

function Guestbook(props: Book & { node: LightNode | Promise<LightNode> | undefined }) {
  const { node, topic, storage, account, isEncrypted, keyByte = 1, around } = props
  const codec = isEncrypted ? encrypted(text(), { key: new Uint8Array(32).fill(keyByte) }) : text()
  const feed = useFeed(node, { contentTopics: [topic] }, { codec, around })
  const result = usePost(feed, { storage, account })
  useLayoutEffect(() => {
    const { pending } = (poster = result)
    const keys = [...pending.map(({ key }) => key), ...feed.messages.map(({ id }) => id)]
    pending.forEach(({ key, data }) => known.set(key, data))
    for (const [key, data] of known) {
      const isOnce = keys.filter((one) => one === key).length === 1
      if (!isOnce && !shown.glitches.includes(data)) shown.glitches.push(data)
    }
    shown.listed = feed.messages.map(({ data }) => data)
    shown.pending = pending.map(({ data, status, error }) =>
      [data, status, error?.code, error?.reason].filter(Boolean).join(' ')
    )
  })
  return null
}

/** Renders the guestbook without a light node. */
export function show(book: Book, node?: LightNode | Promise<LightNode>): void {
  latest = book
  root ??= createRoot(document.createElement('div'))
  root.render(createElement(StrictMode, null, createElement(Guestbook, { ...book, node })))
}

/** Changes the guestbook, and returns the pending posts of the very first render. */
export function change(book: Book): string[] {
  flushSync(() => show(book))
  return shown.pending
}

/** Gives it a new light node. With a cluster, that need not connect to know its network. */
export async function connect(address: string, clusterId?: number): Promise<void> {
  const network = clusterId ? { clusterId, shards: [0, 1, 2, 3, 4, 5, 6, 7] } : undefined
  lightNode = await createLightNode({ serviceNodes: [address], network })
  flushSync(() => show(latest, lightNode))
}

/** Changes the user, and keeps the light node. */
export function logIn(account: Book['account']): void {
  flushSync(() => show({ ...latest, account }, lightNode))
}

/** Changes the user, and passes a promise of a light node. Returns a function that resolves it, by default with the previous one. */
export function logInSlowly(account: string): (address?: string) => Promise<void> {
  const { promise, resolve } = Promise.withResolvers<LightNode>()
  flushSync(() => show({ ...latest, account }, promise))
  return async (address) =>
    resolve((lightNode = address ? await createLightNode({ serviceNodes: [address] }) : lightNode!))
}

/** Unmounts the guestbook. */
export function leave(): void {
  flushSync(() => root?.render(null))
}

/** Creates a poster that nobody subscribes to, and then one for each further account, which posts its name. */
export async function createSilentPosters(
  address: string,
  book: Book,
  others: readonly string[] = []
) {
  const { topic, storage, account = null } = book
  const store = new StoreClient(await createLightNode({ serviceNodes: [address] }))
  const feed = createFeed(store, { contentTopics: [topic] }, { codec: text() })
  createPoster(feed, { storage, account })
  for (const other of others) await createPoster(feed, { storage, account: other }).post(other)
}

/** Returns all that the databases hold, as text. */
export async function dump(): Promise<string> {
  const resultOf = <T>(request: IDBRequest<T>) =>
    new Promise<T>((resolve) => (request.onsuccess = () => resolve(request.result)))
  const all: unknown[] = []
  for (const { name = '' } of await indexedDB.databases()) {
    all.push(name)
    const database = await resultOf(indexedDB.open(name))
    for (const store of database.objectStoreNames) {
      all.push(await resultOf(database.transaction(store).objectStore(store).getAll()))
    }
    database.close()
  }
  return JSON.stringify(all, (_, value: unknown) =>
    value instanceof Uint8Array
      ? new TextDecoder().decode(value)
      : typeof value === 'bigint'
        ? 0
        : value
  )
}
