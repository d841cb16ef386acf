import { MESSAGE_HASH_BYTES } from 'waku-light/internal'
import { toHex } from 'waku-light/message'
import { decodeWakuMessage } from 'waku-light/wire'
import type { Pages } from '../archive/archive.ts'
import type { ArchiveKey, ArchiveOrder } from '../archive/order.ts'
import type { Page, PageQuery, PageRow } from '../archive/page-reader.ts'
import { nextTurn } from '../next-turn.ts'
import type { Refusal, RefusalReason } from './refusal.ts'

/** The long searches of all clients. */
export interface Searches {
  running: number
  isClosed: boolean
}

export interface VisiblePagesInit {
  /** Content topics that the client is known to be allowed to read. */
  readonly admitted: readonly string[]
  readonly searches: Searches
  /** Whether a content topic belongs to the node's applications. */
  serves(contentTopic: string): boolean
  /** Returns those of the content topics that `authorize` denies. */
  findDenied(contentTopics: readonly string[]): Promise<readonly string[]>
  refuse(reason: RefusalReason): Refusal
}

/** A message without its data, which would otherwise stay in memory while `authorize` decides. */
interface Entry {
  readonly key: ArchiveKey
  readonly contentTopic: string
  readonly bytes: number
}

const BATCH_ROWS = 256
const BATCH_BYTES = 4_000_000

/** A search is long after this many batches. Few long ones may run at a time, and they end after the time limit. */
const SHORT_BATCHES = 4
const MAX_LONG_SEARCHES = 4
const MAX_SEARCH_MS = 10_000

/** The archive as one client sees it during one query: messages that it may not read do not exist, not even as a cursor. */
export class VisiblePages implements Pages {
  readonly #pages: Pages
  readonly #init: VisiblePagesInit
  readonly #isVisible: Map<string, boolean>
  #hasDenied = false

  constructor(pages: Pages, init: VisiblePagesInit) {
    this.#pages = pages
    this.#init = init
    this.#isVisible = new Map(init.admitted.map((contentTopic) => [contentTopic, true]))
  }

  async readPage(query: PageQuery): Promise<Page> {
    const { contentTopics, hashes, includeData, limit, maxBytes, forward } = query
    const isAdmitted = contentTopics.every((topic) => this.#isVisible.get(topic) === true)
    if (hashes === undefined && contentTopics.length > 0 && isAdmitted) {
      return await this.#pages.readPage(query)
    }
    const countFitting = (entries: readonly Entry[]): number => {
      let total = 0
      const end = entries.findIndex(({ bytes }, index) => {
        total += bytes
        return index === limit || (includeData && index > 0 && total > maxBytes)
      })
      return end === -1 ? entries.length : end
    }
    const { found, rest } = await this.#search(query, (all) => countFitting(all) < all.length)
    if (hashes !== undefined && found.length === 0 && this.#hasDenied) {
      // "Absent" would make the client send the message again, or take a file for expired.
      throw this.#init.refuse('authorize')
    }
    const keys = found.slice(0, countFitting(found)).map(({ key }) => key)
    const rows = includeData ? await this.#withData(keys) : keys
    const next = found[keys.length]?.key ?? rest
    return { rows: forward ? rows : rows.toReversed(), last: rows.at(-1) ?? keys.at(-1), next }
  }

  async findHash(hash: Uint8Array): Promise<ArchiveKey | undefined> {
    return await this.#findFirst({ order: 'timestamp-hash', hashes: [hash] })
  }

  async hasTimestampDigest(time: bigint, digest: Uint8Array): Promise<boolean> {
    const exists = await this.#pages.hasTimestampDigest(time, digest)
    return exists && (await this.#isDigestVisible('timestamp-digest', time, digest))
  }

  async hasReceivedDigest(time: number, digest: Uint8Array): Promise<boolean> {
    const exists = await this.#pages.hasReceivedDigest(time, digest)
    return exists && (await this.#isDigestVisible('received-digest', time, digest))
  }

  async #isDigestVisible(
    order: ArchiveOrder,
    time: bigint | number,
    digest: Uint8Array
  ): Promise<boolean> {
    const after = { time, digest, hash: new Uint8Array(MESSAGE_HASH_BYTES) }
    return (await this.#findFirst({ order, after })) !== undefined
  }

  /** Returns the first message that matches, unless it is hidden. */
  async #findFirst(
    query: Pick<PageQuery, 'order' | 'hashes' | 'after'>
  ): Promise<ArchiveKey | undefined> {
    const { entries } = await this.#read({ ...query, contentTopics: [], forward: true, limit: 1 })
    return (await this.#keepVisible(entries))[0]?.key
  }

  /**
   * Collects visible messages in query direction. `rest` is where the search stopped, if that was not the end.
   *
   * @throws a {@link Refusal} if it has to stop before it has found any, because an empty page
   * would claim that there are none
   */
  async #search(
    query: PageQuery,
    isEnough: (found: readonly Entry[]) => boolean
  ): Promise<{ found: Entry[]; rest: ArchiveKey | undefined }> {
    const { searches, refuse } = this.#init
    const endsAtMs = performance.now() + MAX_SEARCH_MS
    const found: Entry[] = []
    let { after } = query
    let isLong = false
    try {
      for (let batches = 1; ; batches++) {
        const limit = batches === 1 ? query.limit + 1 : BATCH_ROWS
        const { entries, last, next } = await this.#read({ ...query, after, limit })
        found.push(...(await this.#keepVisible(entries)))
        if (next === undefined || isEnough(found)) {
          return { found, rest: next }
        }
        await nextTurn() // SQLite answers at once, so other requests would have to wait.
        if (batches === SHORT_BATCHES) {
          isLong = searches.running < MAX_LONG_SEARCHES
          searches.running += Number(isLong)
        }
        const isBusy = searches.isClosed || (batches === SHORT_BATCHES && !isLong)
        if (isBusy || performance.now() > endsAtMs) {
          if (found.length === 0) {
            throw refuse(isBusy ? 'busy' : 'long-search')
          }
          return { found, rest: next }
        }
        after = last
      }
    } finally {
      searches.running -= Number(isLong)
    }
  }

  async #read(
    query: Omit<PageQuery, 'includeData' | 'maxBytes'>
  ): Promise<{ entries: Entry[] } & Omit<Page, 'rows'>> {
    const page = await this.#pages.readPage({ ...query, includeData: true, maxBytes: BATCH_BYTES })
    const entries = page.rows.flatMap((row) =>
      row.message === undefined
        ? []
        : {
            key: toKey(row),
            contentTopic: decodeWakuMessage(row.message).contentTopic,
            bytes: row.message.length
          }
    )
    const last = page.last && toKey(page.last)
    return { entries: query.forward ? entries : entries.reverse(), last, next: page.next }
  }

  async #keepVisible(entries: readonly Entry[]): Promise<Entry[]> {
    const topics = new Set(entries.map(({ contentTopic }) => contentTopic))
    const unknown = [...topics].filter((topic) => !this.#isVisible.has(topic))
    const { serves, findDenied } = this.#init
    const denied = new Set(await findDenied(unknown.filter(serves)))
    this.#hasDenied ||= denied.size > 0
    for (const topic of unknown) {
      this.#isVisible.set(topic, serves(topic) && !denied.has(topic))
    }
    return entries.filter(({ contentTopic }) => this.#isVisible.get(contentTopic))
  }

  async #withData(keys: readonly ArchiveKey[]): Promise<PageRow[]> {
    const { rows } = await this.#pages.readPage({
      order: 'timestamp-hash',
      contentTopics: [],
      hashes: keys.flatMap(({ hash }) => hash ?? []),
      forward: true,
      limit: keys.length,
      includeData: true,
      maxBytes: Infinity
    })
    const byHash = new Map(rows.map((row) => [hexOf(row), row]))
    // A message may have been deleted since its key was read.
    return keys.flatMap((key) => {
      const row = byHash.get(hexOf(key))
      return row === undefined ? [] : { ...row, ...key }
    })
  }
}

function toKey({ time, digest, hash }: ArchiveKey): ArchiveKey {
  return { time, digest, hash }
}

function hexOf({ hash = new Uint8Array() }: ArchiveKey): string {
  return toHex(hash)
}
