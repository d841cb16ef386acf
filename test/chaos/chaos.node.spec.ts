import { expect } from 'chai'
import { seed } from '../helpers/property.ts'
import { check } from './check.ts'
import { type Archives, type KnownMessage, Results, type WalkRecord } from './results.ts'
import { chaos } from './run.ts'

describe(`clients under network faults (seed ${seed})`, () => {
  // `npm run chaos` runs more seeds.
  it('report nothing that contradicts the archives [RE-1] [slow]', async () => {
    const { violations, results } = await chaos(seed)
    expect(violations).to.deep.equal([])
    expect(results.pushes.length + results.walks.length).to.be.at.least(1)
  })
})

describe('the check of results against archives', () => {
  it('accepts correct results', () => {
    expect(check(createCorrectResults(), ARCHIVES)).to.deep.equal([])
  })

  for (const [what, falsify, expected] of listFalsifications()) {
    it(`finds ${what}`, () => {
      const results = createCorrectResults()
      const archives = new Map(ARCHIVES)
      falsify(results, archives)
      expect(check(results, archives).join('\n')).to.match(expected)
    })
  }
})

const ARCHIVES: Archives = new Map([
  ['A', new Set(['01', '02', '03', '04'])],
  ['B', new Set(['01', '02', '03', '04'])]
])

/** A complete read of the history. */
const WALK: WalkRecord = {
  name: 'walk',
  isForward: true,
  order: 'hash',
  delivered: ['01', '02', '03'],
  end: 'complete',
  held: new Map([
    ['A', new Set(['01', '02', '03'])],
    ['B', new Set(['01', '03'])]
  ]),
  completeSources: ['A'],
  resumed: 0
}

/** Messages with two timestamps: one arrived late, one was never sent, and one is ephemeral. */
function createCorrectResults(): Results {
  const results = new Results()
  for (const [index, hash] of ['01', '02', '03', '04', '05', '06'].entries()) {
    results.messages.set(hash, {
      name: `message ${hash}`,
      contentTopic: '/app/1/a/proto',
      timestamp: BigInt(Math.floor(index / 2)),
      digest: `${9 - index}`,
      isEphemeral: hash === '06'
    })
  }
  results.pushes.push(
    { name: 'push 1', hash: '01', status: 'published', relayPeerCount: 1 },
    { name: 'push 2', hash: '02', status: 'unknown', stored: true, storedAt: 'A' },
    { name: 'push 5', hash: '05', status: 'failed' },
    { name: 'push 6', hash: '06', status: 'published', relayPeerCount: 1 }
  )
  const entry = { isRestamped: false, hashes: ['04'], sent: ['04'] }
  results.entries.push({ ...entry, name: 'entry 4', state: 'stored' })
  results.walks.push(WALK, {
    ...WALK,
    name: 'walk last',
    isForward: false,
    delivered: ['03', '02'],
    completeSources: [],
    count: 2
  })
  results.lookups.push({
    name: 'lookup',
    peerId: 'B',
    asked: ['01', '02', '05'],
    found: ['01', '02'],
    held: WALK.held
  })
  return results
}

type Falsification = (results: Results, archives: Map<string, ReadonlySet<string>>) => void

function listFalsifications(): [string, Falsification, RegExp][] {
  const push =
    (change: object): Falsification =>
    (results) => {
      const [first, ...others] = results.pushes
      results.pushes.splice(
        0,
        Number.POSITIVE_INFINITY,
        { ...first, ...change } as never,
        ...others
      )
    }
  const walk =
    (change: Partial<WalkRecord>): Falsification =>
    (results) => {
      results.walks[0] = { ...WALK, ...change }
    }
  const entry =
    (change: object): Falsification =>
    (results) => {
      results.entries[0] = { ...results.entries[0], ...change } as never
    }
  const lookup =
    (change: object): Falsification =>
    (results) => {
      results.lookups[0] = { ...results.lookups[0], ...change } as never
    }
  return [
    [
      'a published message that is in no archive',
      push({ hash: '05' }),
      /published, and in no archive/
    ],
    [
      'a failed message that is in an archive',
      push({ status: 'failed' }),
      /failed, and in an archive/
    ],
    [
      'a push that threw although its message was sent',
      push({ status: 'thrown' }),
      /thrown, and in an archive/
    ],
    [
      'a stored message that the confirming node does not have',
      (results, archives) => {
        results.hasRestarts = true
        archives.set('A', new Set(['01', '03', '04']))
      },
      /push 2: stored, and not/
    ],
    [
      'a relayed message that did not arrive',
      (_, archives) => archives.set('B', new Set(['02', '03', '04'])),
      /push 1: relayed, and did not reach B/
    ],
    [
      'an ephemeral message that is kept',
      (_, archives) => archives.set('B', new Set(['01', '02', '03', '04', '06'])),
      /ephemeral, and in an archive/
    ],
    [
      'a message that nobody pushed',
      (_, archives) => archives.set('B', new Set(['01', '02', '03', '04', '99'])),
      /holds 99, which nobody pushed/
    ],
    [
      'one message under two hashes',
      ({ messages }) =>
        messages.set('02', { ...(messages.get('02') as KnownMessage), name: 'message 01' }),
      /message 01: in the archives 2 times/
    ],
    ['a stored entry that is in no archive', entry({ sent: ['05'] }), /entry is stored, and in no/],
    [
      'a queued entry that is in an archive',
      entry({ state: 'queued', sent: [] }),
      /entry is queued, and in/
    ],
    ['an entry that is refused', entry({ state: 'failed' }), /entry is failed/],
    ['an entry sent twice', entry({ hashes: ['03', '04'] }), /sent under 2 hashes/],
    ['a message that a walk lacks', walk({ delivered: ['01', '03'] }), /complete without 1/],
    [
      'a message that a walk of several nodes lacks',
      walk({ delivered: ['01'], completeSources: [] }),
      /complete without 1/
    ],
    [
      'a message that is delivered twice',
      walk({ delivered: ['01', '02', '02', '03'] }),
      /1 messages twice/
    ],
    ['messages out of order', walk({ delivered: ['02', '01', '03'] }), /out of order after 1/],
    [
      'messages out of the order of the older version',
      walk({ order: 'digest' }),
      /out of order after 1/
    ],
    [
      'messages out of order in time',
      walk({ order: 'time', delivered: ['01', '03', '02'] }),
      /out of order after 2/
    ],
    [
      'a delivered message that nobody pushed',
      walk({ delivered: ['01', '02', '03', '99'] }),
      /delivers 99, which nobody pushed/
    ],
    [
      'a message that was not asked for',
      walk({ contentTopics: ['/app/1/b/proto'], end: 'left' }),
      /not asked for/
    ],
    ['a message outside the time range', walk({ timeStart: 1n }), /message 01, which was not/],
    [
      'an ephemeral message that is delivered',
      walk({ delivered: ['01', '02', '03', '06'] }),
      /which no archive keeps/
    ],
    [
      'a result of last() that lacks the newest message',
      (results) => {
        results.walks[1] = { ...(results.walks[1] as WalkRecord), delivered: ['02', '01'] }
      },
      /walk last: complete without 1/
    ],
    ['a lookup that misses a message', lookup({ found: ['02'] }), /does not find 1/],
    ['a lookup that finds a message twice', lookup({ found: ['01', '01'] }), /a message twice/],
    [
      'a lookup that finds a message that was not requested',
      lookup({ found: ['01', '03'] }),
      /was not asked for/
    ],
    [
      'a lookup that finds a message that the archive does not have',
      lookup({ found: ['01', '05'] }),
      /does not have it/
    ],
    [
      'a violation that was recorded during the run',
      ({ violations }) => violations.push('a socket is open'),
      /a socket is open/
    ]
  ]
}
