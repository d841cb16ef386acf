import { expect } from 'chai'
import { isDenial } from '../../src/base/lib/verdict.ts'
import { fromStatus } from '../../src/base/peers/events/results.ts'
import {
  ARCHIVE_FAILURES,
  BUDGET_LIMITS,
  describeStorage,
  REFUSAL_KINDS,
  REFUSALS,
  SUBSCRIPTION_LIMITS
} from '../src/client-texts.ts'

/** What clients up to 0.8.0 look for in a node's description. They are deployed, so only ever add to this list. */
const PATTERNS = [
  /disk (is )?full|no space left/i,
  /check permissions/,
  /check (permissions|whether)/,
  /budget/,
  /rate-limited/,
  /forbidden/,
  /^forbidden/,
  /size exceed/i,
  /\bsize\b|too large/i,
  /rln/i,
  /timestamp/i,
  /maximum/,
  /not-relayed/,
  /too many bytes/,
  /too.many.(requests|messages)(?!:)|exceeds the rate limit/i,
  /TOO_MANY_REQUESTS|exceeds the rate limit/,
  /decode_rpc_failure|empty_request_body_failure|invalid request|validator failed|missing ContentTopic/i,
  /validation failed/i,
  /not_published_to_any_peer|not enough peers/,
  /already[- ](seen|known|received)|duplicate message/i
]

/** What nodes sent before the texts were reworded in 0.8.0. */
const EARLIER = {
  application: [403, 'this node does not serve the application of the content topic'],
  'no-content-topics': [403, 'this node answers only queries with content topics or hashes'],
  // Its "too many messages" matched by accident, but clients only use that pattern with status 429.
  'long-search': [403, 'the query passes too many messages of others; name content topics'],
  authorize: [403, 'this client is not allowed to do that'],
  'authorize-down': [503, 'the node cannot check permissions just now; try again later'],
  'authorize-failed': [403, 'the node could not check whether this client is allowed to do that'],
  validate: [400, 'this node does not accept the content of the message'],
  'validate-down': [503, 'the node cannot check messages just now; try again later'],
  removed: [400, 'the operator of this node has removed the message'],
  budget: [429, 'this address has used up its budget; try again later'],
  busy: [429, 'the node is checking too many requests; try again later']
} as const
const REASONS = Object.keys(EARLIER) as (keyof typeof EARLIER)[]

const matches = (text: string) => PATTERNS.filter((pattern) => pattern.test(text))

describe('the texts that clients match', () => {
  it('keeps the status code of each refusal, and the patterns that it matches', () => {
    expect(REFUSALS).to.have.keys([...REASONS, 'untimely']) // Earlier clients never get that one.
    for (const reason of REASONS) {
      const [statusCode, text] = REFUSALS[reason]
      const expected = reason === 'long-search' ? [] : matches(EARLIER[reason][1])
      expect([statusCode, matches(text)], reason).to.deep.equal([EARLIER[reason][0], expected])
    }
    expect(matches(ARCHIVE_FAILURES.other)).to.deep.equal([])
  })

  it('keeps the fixed texts', () => {
    expect(REFUSAL_KINDS).to.deep.equal({
      400: 'validation failed',
      403: 'forbidden',
      429: 'TOO_MANY_REQUESTS',
      503: 'TOO_MANY_REQUESTS'
    })
    expect(BUDGET_LIMITS).to.deep.equal({ bytes: 'too many bytes', messages: 'too many messages' })
    expect(ARCHIVE_FAILURES.full).to.equal("the node's disk is full")
    expect(SUBSCRIPTION_LIMITS).to.deep.equal({
      criteria: 'peer has reached maximum number of filter criteria',
      subscribers: 'node has reached maximum number of subscriptions'
    })
    expect(describeStorage({ lead: 24_500_000_000n })).to.equal(
      "not stored: the timestamp is 25 s ahead of the node's clock"
    )
    expect(describeStorage({ lead: -30_000_000_000n })).to.equal(
      "not stored: the timestamp is 30 s behind the node's clock"
    )
  })

  it("means the same to today's client, whether an earlier node sends it or today's", () => {
    const read = ([statusCode, statusDesc]: readonly [number, string]) => ({
      reason: fromStatus({ isAccepted: false, statusCode, statusDesc }).reason,
      isDenial: isDenial({ statusCode, statusDesc })
    })
    for (const reason of REASONS) {
      expect(read(EARLIER[reason]), reason).to.deep.equal(read(REFUSALS[reason]))
    }
    expect(read(EARLIER['authorize-down']).isDenial).to.equal(true)
    expect(read(EARLIER['validate-down']).isDenial).to.equal(false)
    expect(read(EARLIER.budget).reason).to.include('budget')
  })
})
