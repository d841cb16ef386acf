import { toHex } from '../../base/lib/bytes.ts'
import { earlier, later } from '../../base/lib/ranges.ts'
import { fromMilliseconds } from '../../base/lib/time.ts'
import { isUnsupported } from '../../base/lib/verdict.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { ProtocolViolationError } from '../../errors.ts'
import type { ArchiveKey } from '../archive/archive.ts'
import { cutCoverage } from '../archive/input.ts'
import { type StoreContext, toQuery } from './context.ts'
import type { Part } from './scope.ts'
import type { NodeRequest } from './store-nodes.ts'

/** Hashes in one look-up; more would take several requests. */
const MAX_LOOKUP_HASHES = 99
/** On a slow link, more fetched messages than this would take long to appear, and to fetch again after a failure. */
const MAX_UNSAVED_BYTES = 64 * 1024
/** Gives up on a message that a node lists but fails to deliver in this many look-ups. */
const MAX_LOOKUPS = 3
/** A node that lists more messages than this without delivering them is not honest. */
const MAX_UNDELIVERED = 1_000
/** A quiet topic keeps listing its last minute if that has at most this many messages, so that a late one is found at once. */
const MAX_RELISTED = 10
/** The minute that a comparison leaves open allows for a listing of this length. */
const USUAL_LISTING_MS = 5_000
/** Ranges share a request if their starts and their ends are this close: half an hour. */
const SIMILAR = 1_800_000_000_000n

/** A message that a store node has listed. */
export interface ListedKey extends ArchiveKey {
  /** The archive did not have it before. */
  readonly wasMissing: boolean
}

/** Sorts parts into batches that can share a request. No batch has a scope twice, or reaches into what a first fill has left out. */
export function toBatches(parts: readonly Part[]): Part[][] {
  const isNear = (a: bigint, b: bigint): boolean => later(a - b, b - a) < SIMILAR
  const batches: Part[][] = []
  for (const part of parts) {
    const fits = ({ scope, from, to }: Part): boolean =>
      scope !== part.scope &&
      isNear(from, part.from) &&
      isNear(to, part.to) &&
      earlier(from, part.from) >= later(scope.skippedUntil, part.scope.skippedUntil)
    const batch = batches.find((others) => others.every(fits))
    if (batch === undefined) {
      batches.push([part])
    } else {
      batch.push(part)
    }
  }
  return batches
}

/**
 * Compares the recent parts of some scopes with a node, and extends their newest ranges.
 *
 * @param absent - the tails in which we were not listening all the time
 */
export async function compareTails(
  context: StoreContext,
  tails: readonly Part[],
  absent: readonly Part[],
  request: NodeRequest
): Promise<readonly ListedKey[]> {
  const { archive, time, updater, settings } = context
  const { propagated, quietSince } = time
  const [startMs, monotonicMs] = [settings.clock(), settings.monotonicNow()]
  const listed = await compare(context, tails, request)
  // The first page is older than the newest message by this much. The monotonic clock stops while the computer sleeps.
  const tookMs = Math.max(settings.clock() - startMs, settings.monotonicNow() - monotonicMs)
  const delay = fromMilliseconds(Math.max(0, tookMs - USUAL_LISTING_MS))
  // The node lists only hashes, so read their timestamps from the archive.
  const keys: ListedKey[] = []
  for (const { scope, from } of listed.size > 0 ? tails : []) {
    for await (const key of archive.walkKeys(scope.toCriteria(from), { signal: request.signal })) {
      const wasMissing = listed.get(toHex(key.messageHash))
      if (wasMissing !== undefined) {
        keys.push({ ...key, wasMissing })
      }
    }
  }
  const to = later(listed.size > MAX_RELISTED ? quietSince : propagated, time.observe(keys) - delay)
  for (const { scope, from } of absent) {
    scope.noteAbsence(from, request.peerId)
  }
  await updater.record(
    // An empty topic may have turned out to have a history, of which only a part was fetched.
    tails
      .filter(({ scope, from }) => from > 0n || scope.isEmpty)
      .map((tail) => ({ ...tail, to, source: 'listed' })),
    [],
    request
  )
  for (const { scope } of tails) {
    scope.propagated = later(scope.propagated, to)
  }
  return keys
}

/**
 * Lists the messages of a batch at a node, and fetches those that the archive lacks.
 *
 * @returns for each listed hash, whether its message was added
 */
export async function compare(
  context: StoreContext,
  parts: readonly Part[],
  request: NodeRequest
): Promise<ReadonlyMap<string, boolean>> {
  const { store, updater, settings } = context
  const query = toQuery(context, parts)
  const listed = new Map<string, boolean>()
  // A node that is new has no history, and another one may have more than can be kept.
  const limited = parts
    .filter(({ scope, from }) => from === 0n && scope.maxMessages < Infinity)
    .map((part) => ({ ...part, times: [] as bigint[] }))
  const direction = limited.length > 0 ? 'backward' : 'forward'
  const list = (messages: readonly { messageHash: Uint8Array }[], isAdded: boolean): void => {
    request.onAnswer()
    for (const { messageHash } of messages) {
      listed.set(toHex(messageHash), isAdded)
    }
  }
  const put = async (messages: readonly StoredMessage[]): Promise<void> => {
    // What lies before a part may have been pruned.
    const wanted = messages.filter((message) =>
      parts.some(({ scope, from }) => scope.matches(message) && (message.timestamp ?? from) >= from)
    )
    const added = await updater.put(parts, wanted, request.signal)
    list(added, true)
    for (const message of added) {
      limited.find(({ scope }) => scope.matches(message))?.times.push(message.timestamp ?? 0n)
    }
  }
  if (settings.privacy === undefined) {
    try {
      const hashes: Uint8Array[] = []
      let undelivered = 0
      for await (const key of store.queryHashes(query, { direction, ...request })) {
        if (undelivered > MAX_UNDELIVERED) {
          throw new ProtocolViolationError(
            'no-progress',
            'the node listed too many message hashes without returning the messages'
          )
        }
        list([key], false)
        if (hashes.push(key.messageHash) === MAX_LOOKUP_HASHES) {
          undelivered += await fetchMissing(context, hashes.splice(0), put, request)
          const full = limited.find(({ scope, times }) => times.length >= scope.maxMessages)
          if (full !== undefined && (await giveUpOlder(context, full, full.times, request))) {
            const rest = parts.filter(({ scope }) => scope !== full.scope)
            return rest.length > 0 ? await compare(context, rest, request) : listed
          }
        }
      }
      request.onAnswer()
      await fetchMissing(context, hashes, put, request)
      return listed
    } catch (error) {
      if (!isUnsupported(error)) {
        throw error
      }
    }
  }
  for await (const { messages } of store.queryPages(query, { direction: 'forward', ...request })) {
    context.time.observe(messages)
    list(messages, false)
    await put(messages)
  }
  return listed
}

/** Lets a scope's history begin at the oldest of the fetched messages. Returns false if they do not span a range yet. */
async function giveUpOlder(
  { time, updater }: StoreContext,
  { scope }: Part,
  times: readonly bigint[],
  request: NodeRequest
): Promise<boolean> {
  const from = times.reduce(earlier) + 1n
  const to = time.observe(times.map((timestamp) => ({ timestamp })))
  if (from < to) {
    const part = { scope, from, to }
    scope.forget([{ from: 0n, to: from }])
    await updater.record([{ ...part, source: 'listed' }], [], request)
    await updater.put(
      [part],
      [],
      request.signal,
      (coverage) => coverage && cutCoverage(coverage, from)
    )
  }
  return from < to
}

/** Returns the number of messages that the node did not deliver. */
async function fetchMissing(
  { archive, store }: StoreContext,
  hashes: readonly Uint8Array[],
  put: (messages: readonly StoredMessage[]) => Promise<void>,
  request: NodeRequest
): Promise<number> {
  if (hashes.length === 0) {
    return 0
  }
  const { signal } = request
  const areKnown = await archive.has(hashes, { signal })
  const missing = new Map(
    hashes.filter((_, index) => !areKnown[index]).map((hash) => [toHex(hash), hash])
  )
  for (let lookups = 0; missing.size > 0 && lookups < MAX_LOOKUPS; lookups++) {
    const found: StoredMessage[] = []
    let bytes = 0
    for await (const message of store.lookup([...missing.values()], request)) {
      missing.delete(toHex(message.messageHash))
      found.push(message)
      bytes += message.payload.length
      if (bytes > MAX_UNSAVED_BYTES) {
        bytes = 0
        await put(found.splice(0))
      }
    }
    await put(found)
  }
  // Last, so that a channel can show the missing messages even if nothing can be written.
  await archive.putMany([], { confirmed: hashes.map((messageHash) => ({ messageHash })), signal })
  return missing.size
}
