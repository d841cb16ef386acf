// Used by the random tests of queries.
import { expect } from 'chai'
import * as fc from 'fast-check'
import { ConnectionError, hasErrorCode, InvalidMessageError, TimeoutError } from 'waku-light/errors'
import {
  type MessagePage,
  type PagesOptions,
  STORE_QUERY_3,
  type StoreClient,
  type StoredMessage
} from 'waku-light/store'
import { encodeStoreQueryResponse } from 'waku-light/wire'
import type { Archive, Stored } from '../helpers/archive.ts'
import type { FakePeer } from '../helpers/fake-peers.ts'

/** Eleven topics on one shard, which take two requests, and some on other shards. */
export const TOPICS = [
  ...Array.from({ length: 11 }, (_, index) => `/app/22/${index}/proto`),
  '/toychat/2/a/proto',
  '/app/27/a/proto',
  '/app/20/a/proto'
]

export const BASE = 1_700_000_000_000_000_000n

/** A query, and the nodes that answer it. */
export const QUERY = {
  topics: fc.oneof(
    { weight: 3, arbitrary: fc.uniqueArray(fc.nat(TOPICS.length - 1), { minLength: 1 }) },
    fc.constant([...TOPICS.keys()])
  ),
  start: fc.option(fc.integer({ min: 0, max: 8 })),
  /** Nanoseconds per time step. With hours, ranges are longer than nodes accept. */
  unit: fc.constantFrom<bigint[]>(1n, 3_600_000_000_000n),
  forward: fc.boolean(),
  pageLimit: fc.integer({ min: 1, max: 12 }),
  maxPage: fc.integer({ min: 1, max: 8 }),
  /** Whether to stop before each page and resume from its position. */
  breaks: fc.array(fc.boolean(), { maxLength: 20 })
}

interface Query {
  readonly topics: readonly number[]
  readonly start: number | null
  readonly length: number | null
  readonly unit: bigint
}

export interface Criteria {
  readonly contentTopics: readonly string[]
  readonly timeStart: bigint | undefined
  readonly timeEnd: bigint | undefined
}

export function criteriaOf({ topics, start, length, unit }: Query): Criteria {
  const timeStart = start === null ? undefined : BASE + BigInt(start) * unit
  return {
    contentTopics: topics.map((topic) => TOPICS[topic] ?? ''),
    timeStart,
    timeEnd: length === null ? undefined : (timeStart ?? BASE) + BigInt(length) * unit
  }
}

export function isMatch(
  { message: { timestamp = 0n, contentTopic } }: Stored,
  { contentTopics, timeStart, timeEnd }: Criteria
): boolean {
  return (
    contentTopics.includes(contentTopic) &&
    (timeStart ?? timestamp) <= timestamp &&
    (timeEnd === undefined || timestamp < timeEnd)
  )
}

/** Walks to the end, and resumes from the last position after every failure or restart. */
export async function walkToEnd<Page extends MessagePage>(
  client: StoreClient,
  criteria: Criteria,
  given: {
    readonly forward: boolean
    readonly pageLimit: number
    readonly breaks: readonly boolean[]
  },
  optionsOf: (round: number) => PagesOptions<Page>
): Promise<{ messages: StoredMessage[]; pages: Page[] }> {
  const { forward, pageLimit, breaks } = given
  const messages: StoredMessage[] = []
  const pages: Page[] = []
  const restarts = [...breaks]
  let position: string | undefined
  for (let round = 0; round < 200; round++) {
    const options = {
      ...optionsOf(round),
      direction: forward ? ('forward' as const) : ('backward' as const),
      pageLimit: 1 + ((pageLimit + round) % 12),
      position
    }
    // A position must not depend on the order of the topics.
    const contentTopics = [...criteria.contentTopics]
    if (round % 2 === 1) {
      contentTopics.reverse()
    }
    try {
      for await (const page of client.queryPages({ ...criteria, contentTopics }, options)) {
        expect(page.messages.length).to.be.at.most(options.pageLimit)
        expect(page.rejected).to.deep.equal([])
        messages.push(...(forward ? page.messages : [...page.messages].reverse()))
        pages.push(page)
        position = JSON.parse(JSON.stringify(page.position)) as string
        if (page.completeness !== 'more') {
          return { messages, pages }
        }
        expect(page.messages).to.not.have.length(0)
        if (restarts.shift() === true) {
          break
        }
      }
    } catch (error) {
      if (!hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY')) {
        throw error
      }
      position = error.position
    }
  }
  throw new Error('the walk does not end')
}

/** Faults of a single request. */
export const FAULTS = ['broken', 'silent', 'garbage', 'busy', 'down', 'forgetful', 'left'] as const
export type Fault = (typeof FAULTS)[number] | undefined

/** A peer with an archive whose requests fail as `nextFault` says. */
export function faultyPeer(
  peerId: string,
  archive: Archive,
  protocols: readonly string[],
  nextFault: () => Fault
): FakePeer {
  let cursorsLost = false
  return {
    peerId,
    protocols,
    answer: ({ protocol, bytes }) => {
      switch (nextFault()) {
        case 'broken':
        case 'left':
          throw new ConnectionError('the stream broke')
        case 'silent':
          throw new TimeoutError('store query', 1)
        case 'garbage':
          throw new InvalidMessageError('garbage')
        case 'busy':
          if (protocol === STORE_QUERY_3.protocol) {
            return encodeStoreQueryResponse({ requestId: 'N/A', statusCode: 429, messages: [] })
          }
          throw new ConnectionError('busy')
        case 'down':
          if (protocol === STORE_QUERY_3.protocol) {
            return encodeStoreQueryResponse({ requestId: '', statusCode: 503, messages: [] })
          }
          throw new ConnectionError('down')
        case 'forgetful':
          cursorsLost = true
          break
        default:
      }
      archive.forgetsCursors = cursorsLost
      cursorsLost = false
      return archive.answer(protocol, bytes)
    }
  }
}
