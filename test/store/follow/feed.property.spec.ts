import { expect } from 'chai'
import * as fc from 'fast-check'
import { toDate, toHex } from 'waku-light/message'
import {
  type FollowProgress,
  follow,
  type PageOptions,
  STORE_BETA4,
  STORE_QUERY_3,
  StoreClient,
  type StoredMessage,
  sources
} from 'waku-light/store'
import { compareMessages } from '../../../src/base/message/order.ts'
import { Archive } from '../../helpers/archive.ts'
import { collect, failure } from '../../helpers/collect.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { FakePeers } from '../../helpers/fake-peers.ts'
import { runs, seed } from '../../helpers/property.ts'
import { archivePeer } from '../../helpers/store-peers.ts'
import { FAULTS, faultyPeer } from '../random-walks.ts'
import { CRITERIA, codec, dataOf, FakeFilter, Link, put, TOPIC_SETS } from './feed.ts'

const NOW = 1_700_000_000_000
const HOUR = 3_600_000
/** An entry of a list, with its share of a small page. */
const HASH_BYTES = 60
/** The payload of a message, and the most that an answer adds to it. */
const [PAYLOAD_BYTES, FRAME_BYTES] = [2_000, 200]

const history = fc.array(fc.record({ second: fc.nat(12), isJunk: fc.boolean() }), {
  maxLength: 40,
  size: 'max'
})
const size = fc.integer({ min: 1, max: 8 })
const maxPage = fc.constantFrom(3, 100)

/** Spreads consecutive messages over the requests. */
const pickTopic = (topics: string[], index: number) => topics[(7 * index) % topics.length]

const fill = (
  archive: Archive,
  rows: { second: number; isJunk: boolean }[],
  topics = TOPIC_SETS.one
) =>
  rows
    .map(({ second, isJunk }, index) =>
      put(
        archive,
        NOW - second * 1_000,
        isJunk ? `x${index}` : index,
        PAYLOAD_BYTES,
        pickTopic(topics, index)
      )
    )
    .sort(compareMessages)
const numbersOf = (messages: StoredMessage[]) =>
  messages.map(({ payload }) => Number(new TextDecoder().decode(payload))).filter(Number.isInteger)
const sorted = (numbers: number[]) => numbers.toSorted((a, b) => a - b)

describe(`a feed with a codec (seed ${seed}) [long]`, () => {
  const clock = useFakeClock({ startMs: NOW })

  it('has full pages of plain data that join up from any message, and count each piece of junk once', () =>
    fc.assert(
      fc.property(history, size, maxPage, fc.nat(), async (rows, size, maxPage, pick) => {
        const archive = new Archive({ maxPage })
        const all = numbersOf(fill(archive, rows))
        const store = new StoreClient(new FakePeers([archivePeer(archive)]))
        const read = async (options: PageOptions) => {
          const page = await store.page(CRITERIA, { ...options, codec, size })
          expect(JSON.parse(JSON.stringify(page))).to.deep.equal(page)
          expect('error' in page).to.equal(page.undecodable > 0)
          return page
        }
        const messages = await collect(store.query(CRITERIA, { codec }))
        expect(dataOf(messages)).to.deep.equal(all)
        expect(await store.last(CRITERIA, size, { codec })).to.deep.equal(messages.slice(-size))
        expect((await read({})).messages).to.deep.equal(messages.slice(-size))

        const at = pick % all.length
        const from = Math.max(0, Math.min(at - Math.floor(size / 2), all.length - size))
        for (const target of messages[at] ? [messages[at], messages[at].anchor] : []) {
          expect(dataOf((await read({ before: target })).messages)).to.deep.equal(
            all.slice(0, at).slice(-size)
          )
          expect(dataOf((await read({ after: target })).messages)).to.deep.equal(
            all.slice(at + 1, at + 1 + size)
          )
          expect(dataOf((await read({ around: target })).messages)).to.deep.equal(
            all.slice(from, from + size)
          )
        }

        const pages = [await read({ around: messages[at] })]
        while (pages[0]!.older) pages.unshift(await read({ before: pages[0]!.older }))
        while (pages.at(-1)!.newer) pages.push(await read({ after: pages.at(-1)!.newer }))
        expect(pages.flatMap((page) => page.messages)).to.deep.equal(messages)
        expect(pages.reduce((sum, page) => sum + page.undecodable, 0)).to.equal(
          rows.length - all.length
        )
      }),
      { seed, numRuns: runs(150) }
    ))

  const story = fc.record({
    history,
    size,
    maxPage,
    topics: fc.constantFrom('one', 'one', 'many', 'shards'),
    after: fc.constantFrom('page', 'older page', 'anchor'),
    followsAfterMs: fc.constantFrom(0, 0, 5_000, 86_400_000),
    roundTripMs: fc.constantFrom(0, 700),
    kbit: fc.constantFrom(Infinity, Infinity, 200, 50),
    /** How far the reader's clock is ahead. */
    skewMs: fc.constantFrom(0, 0, 0, 15_000, HOUR, -25_000, -24 * HOUR),
    /** Which of the two nodes, if any, has only beta4. */
    oldNode: fc.constantFrom(-1, -1, 0, 1),
    strategy: fc.constantFrom('none', 'none', 'none', 'sources'),
    /** The first node is gone for good after this many arrivals. */
    failoverAt: fc.nat(40),
    /** After the arrivals and this long a silence, one more message turns up among the last ones. */
    quietMs: fc.oneof(
      { weight: 12, arbitrary: fc.constantFrom(0, 60_000, 240_000) },
      fc.constant(HOUR)
    ),
    hasFilter: fc.boolean(),
    /** How long the app takes for each message. */
    handlingMs: fc.constantFrom(0, 0, 45_000),
    faults: fc.oneof(
      fc.constant([]),
      fc.array(fc.option(fc.constantFrom(...FAULTS), { nil: undefined, freq: 3 }), {
        maxLength: 40,
        size: 'max'
      })
    ),
    arrivals: fc.array(
      fc.record({
        afterMs: fc.constantFrom(0, 0, 1_000, 4_000, 40_000),
        lateMs: fc.constantFrom(0, 0, 1_000, 8_000, 20_000, -20_000),
        isJunk: fc.constantFrom(false, false, true),
        isPushed: fc.boolean()
      }),
      { maxLength: 25, size: 'max' }
    )
  })

  /** Most stories have something that keeps `follow` from comparing hashes. These have not. */
  const plainStory = fc.tuple(story, fc.constantFrom('many', 'shards')).map(([given, topics]) => ({
    ...given,
    ...({ topics, maxPage: 100, followsAfterMs: 0, oldNode: -1, strategy: 'none' } as const),
    ...{ quietMs: 0, handlingMs: 0, faults: [] }
  }))

  it("delivers each valid message from the page's start on once and in order, however late it comes and whichever node fails, and downloads little else", () =>
    fc.assert(
      fc.property(fc.oneof(story, plainStory), async (given) => {
        clock.reset()
        const archive = new Archive(given)
        const contentTopics = TOPIC_SETS[given.topics]
        const criteria = { contentTopics }
        const all = fill(archive, given.history, contentTopics)
        const server = new StoreClient(new FakePeers([archivePeer(archive)]))
        let page = await server.page(criteria, { codec, size: given.size })
        let count = page.messages.length + page.undecodable
        if (given.after === 'older page' && page.older) {
          page = await server.page(criteria, { codec, size: given.size, before: page.older })
          count += page.messages.length + page.undecodable
        }
        const single = given.after === 'anchor' ? page.messages[0] : undefined
        const first = single
          ? all.find((one) => numbersOf([one])[0] === single.data)
          : page.older && all.at(-count)
        const isWanted = (one: StoredMessage) => !first || compareMessages(one, first) >= 0
        const seen = dataOf(single ? [single] : page.messages)

        const faults = [...given.faults]
        const link = Object.assign(new Link(clock), {
          roundTripMs: given.roundTripMs,
          kbit: given.kbit
        })
        const isCurrent = given.oldNode < 0
        const isMerged = isCurrent && given.strategy === 'sources'
        const strategy = isMerged ? sources(2) : undefined
        let isFirstGone = false
        const peers = [0, 1].map((index) =>
          link.to(
            faultyPeer(
              `node ${index}`,
              archive,
              [(index === given.oldNode ? STORE_BETA4 : STORE_QUERY_3).protocol],
              () => (index === 0 && isFirstGone ? 'left' : faults.shift())
            )
          )
        )
        const filter = given.hasFilter ? new FakeFilter() : undefined
        const events = new Set<string>()
        /** The wanted messages that were stored when the current reading began. */
        let due: StoredMessage[] | undefined
        let newestSeen = 0n
        const overtaken: number[] = []
        link.onRequest = () => {
          due ??= all.filter(
            // A reading for the filter's news need not look for late messages.
            (one) => isWanted(one) && (!filter || one.timestamp! > newestSeen)
          )
        }
        const checkOrder = (message: StoredMessage) => {
          // beta4 sorts equal timestamps in its own way.
          const earlier = (due ?? []).filter((one) =>
            isCurrent ? compareMessages(one, message) < 0 : one.timestamp! < message.timestamp!
          )
          overtaken.push(...numbersOf(earlier).filter((number) => !seen.includes(number)))
        }
        const leaving = new AbortController()
        const { signal } = leaving
        const following = failure(async () => {
          await clock.sleep(given.followsAfterMs)
          const after = JSON.parse(JSON.stringify(single?.anchor ?? page))
          Date.now = () => clock.nowMs + given.skewMs
          const store = new StoreClient(new FakePeers(peers))
          const onProgress = (event: FollowProgress) => {
            events.add(event.type)
            if (event.type === 'store:caught-up') {
              due = undefined
              newestSeen = event.detail.newest ?? 0n
            }
          }
          const options = { codec, after, filter, strategy, signal, onProgress }
          for await (const { data, messageHash } of follow(store, criteria, options)) {
            checkOrder(all.find((one) => toHex(one.messageHash) === messageHash)!)
            seen.push(data)
            await clock.sleep(given.handlingMs, signal)
          }
        })
        const arrive = (timeMs: number, isJunk = false) =>
          all.push(
            put(
              archive,
              timeMs,
              isJunk ? `x${all.length}` : all.length,
              PAYLOAD_BYTES,
              pickTopic(contentTopics, all.length)
            )
          )
        const listWanted = () => numbersOf(all.filter(isWanted))
        const waitFor = async (isDone: () => boolean) => {
          for (let minutes = 0; !isDone() && minutes < 90; minutes++) await clock.pass(60_000)
        }
        // A clock that is ahead is found out by the first messages, and cannot tell that a sender's is ahead too.
        const isAhead = given.skewMs > 0
        if (isAhead) {
          arrive(NOW)
          await clock.runUntil(NOW + given.followsAfterMs)
          await waitFor(() => events.has('store:caught-up'))
        }
        for (const [index, { afterMs, lateMs, isJunk, isPushed }] of given.arrivals.entries()) {
          await clock.pass(afterMs)
          isFirstGone ||= index === given.failoverAt
          arrive(clock.nowMs - (isAhead ? Math.abs(lateMs) : lateMs), isJunk)
          if (isPushed) filter?.push?.(all.at(-1)!)
        }
        await clock.runUntil(NOW + given.followsAfterMs)
        await waitFor(() => seen.length >= listWanted().length)
        await clock.pass(150_000)

        const busyBytes = link.bytes
        await clock.pass(given.quietMs)
        const quietBytes = link.bytes - busyBytes
        const newest = all.toSorted(compareMessages).at(-1)
        arrive(newest ? toDate(newest.timestamp!).getTime() - 9_000 : clock.nowMs)
        await waitFor(() => seen.length >= listWanted().length)
        await clock.pass(60_000) // for duplicates
        leaving.abort('enough')
        expect(await following).to.equal('enough')
        expect(sorted(seen)).to.deep.equal(sorted(listWanted()))
        expect(overtaken, 'overtaken').to.deep.equal([])

        if (given.faults.length === 0) {
          expect(events).not.to.include('store:may-have-expired')
        }
        if (isCurrent && !isMerged && given.faults.length === 0 && given.handlingMs === 0) {
          // A silence costs one list of hashes every three seconds.
          expect(quietBytes).to.be.at.most(
            (1 + given.quietMs / 3_000) * (FRAME_BYTES + all.length * HASH_BYTES)
          )
          const once = all.length * (PAYLOAD_BYTES + FRAME_BYTES)
          // A node that goes away in the middle of a comparison costs two downloads of the window.
          // This link shows no progress, so a page that takes over a second is also asked of the other node.
          expect(link.contentBytes - link.hedgedBytes).to.be.at.most(
            (isFirstGone ? 3 : 1) * once + 30 * link.requests
          )
        }
      }),
      { seed, numRuns: runs(300) }
    ))
})
