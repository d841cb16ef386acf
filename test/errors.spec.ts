import { expect } from 'chai'
import * as exported from 'waku-light/errors'
import {
  AddressError,
  ClosedError,
  ClusterMismatchError,
  ConnectionError,
  DecryptionError,
  ERROR_CODES,
  type ErrorCode,
  FileExpiredError,
  hasErrorCode,
  IncompleteHistoryError,
  InvalidArgumentError,
  InvalidMessageError,
  isWakuLightError,
  LimitExceededError,
  MessageTooLargeError,
  NotStoredError,
  NoUsablePeerError,
  ProtocolViolationError,
  RefusedError,
  RemoteStatusError,
  ShardMismatchError,
  StorageError,
  StorageFullError,
  TimeoutError,
  UnsupportedError,
  WakuLightError
} from 'waku-light/errors'
import { markAsNaming } from '../src/base/peers/dialing/unreached.ts'
import { pack, unpack } from '../src/extras/channel/tabs/tab-errors.ts'

/** One error of each class, with its fields. */
const ERRORS: readonly [WakuLightError, string, Record<string, unknown>][] = [
  [new NotStoredError(['a'], 'offline'), '1 message is not stored: offline', { ids: ['a'] }],
  [
    new FileExpiredError(),
    'no store node has all parts of the file; it has expired, or was uploaded to another network',
    {}
  ],
  [
    new RefusedError(new Error('status 400'), 'No ads'),
    'the service node refused the message: No ads',
    { reason: 'No ads' }
  ],
  [new DecryptionError('wrong key'), 'wrong key', {}],
  [new StorageError('lost', 'gone'), 'gone', { reason: 'lost' }],
  [new StorageFullError(), 'the local database is out of space', {}],
  [new InvalidArgumentError('a.b', 'is wrong'), 'a.b is wrong', { parameter: 'a.b' }],
  [
    new MessageTooLargeError(3, 2),
    'message of 3 bytes exceeds the limit of 2 bytes; split it, or upload it with waku-light/files',
    { sizeBytes: 3, limitBytes: 2 }
  ],
  [new InvalidMessageError('cut'), 'cut', {}],
  [
    new ProtocolViolationError('order', 'wrong order', 'p'),
    'wrong order',
    { detail: 'order', peerId: 'p' }
  ],
  [
    new RemoteStatusError({ statusCode: 429, statusDesc: 'slow', requestId: 'N/A', peerId: 'p' }),
    'the service node returned status 429: slow',
    { statusCode: 429, statusDesc: 'slow', requestId: 'N/A', peerId: 'p' }
  ],
  [
    new NoUsablePeerError([]),
    'no service node is configured; add a ws:// or wss:// URL to serviceNodes',
    {}
  ],
  [new ConnectionError('broke'), 'broke', {}],
  [new AddressError('/ip4', 'is insecure'), '/ip4: is insecure', { address: '/ip4' }],
  [
    new ClusterMismatchError(1, 0, 'p'),
    'the service node is in cluster 0, not in cluster 1; correct your cluster id, or use another node',
    { clusterId: 1, remoteClusterId: 0, peerId: 'p' }
  ],
  [
    new ShardMismatchError([0], [0, 1], 'p'),
    'service node p has shards [0,1], but the light node uses [0]',
    { shards: [0], remoteShards: [0, 1], peerId: 'p' }
  ],
  [new UnsupportedError('no'), 'no', {}],
  [new LimitExceededError('many', 5), 'many', { limit: 5 }],
  [
    new TimeoutError('push', 5),
    'push did not finish within 5 ms',
    { operation: 'push', timeoutMs: 5 }
  ],
  [
    new ClosedError(),
    'the light node is closed; close() cancels pending calls, so await them first',
    {}
  ],
  [
    new IncompleteHistoryError('pos', new Error('gone')),
    'history is incomplete: gone',
    { position: 'pos' }
  ]
]

/** An error as another copy of the package creates it. */
function foreign(code: string): Error {
  return Object.defineProperty(
    Object.assign(new Error('copy'), { code }),
    Symbol.for('waku-light.error'),
    { value: true }
  )
}

/** Errors of libp2p and the platform with the same names or codes. */
const STRANGERS: readonly unknown[] = [
  new Error('plain'),
  Object.assign(new Error('same code'), { code: 'ERR_TIMEOUT' }),
  Object.assign(new Error('same name'), { name: 'TimeoutError' }),
  Object.assign(new Error('both'), { name: 'TimeoutError', code: 'ERR_TIMEOUT' }),
  Object.assign(new Error('same family'), {
    name: 'InvalidMessageError',
    code: 'ERR_INVALID_MESSAGE'
  }),
  new DOMException('platform', 'TimeoutError'),
  { code: 'ERR_TIMEOUT' },
  Object.defineProperty(new Error('another value'), Symbol.for('waku-light.error'), { value: 1 }),
  undefined,
  null,
  'ERR_TIMEOUT',
  5,
  Symbol.for('waku-light.error')
]

const CODES = Object.keys(ERROR_CODES) as ErrorCode[]

describe('ERROR_CODES', () => {
  it('has one code per class, and one class per code', () => {
    expect(ERRORS.map(([error]) => error.code).toSorted()).to.deep.equal(CODES.toSorted())
    const classes = Object.values(exported).filter(
      (value) => typeof value === 'function' && value.prototype instanceof WakuLightError
    )
    expect(new Set(ERRORS.map(([error]) => error.constructor))).to.deep.equal(new Set(classes))
  })

  it('documents the meaning and the remedy of each code', () => {
    for (const [code, entry] of Object.entries(ERROR_CODES)) {
      expect(code).to.match(/^ERR_[A-Z_]+$/)
      expect(entry).to.have.all.keys('cause', 'retryHelps', 'whatToDo')
      expect(entry.cause.length * entry.whatToDo.length, code).to.be.greaterThan(0)
      expect(entry.retryHelps).to.be.a('boolean')
    }
  })
})

describe('WakuLightError', () => {
  for (const [error, message, fields] of ERRORS) {
    it(`${error.constructor.name} has a fixed name, a message and its data`, () => {
      expect(error).to.be.instanceOf(Error)
      const { name } = error.constructor
      expect(error.name).to.equal(name)
      expect(error.message).to.equal(message)
      expect(String(error)).to.equal(`${name}: ${message}`)
      expect(error).to.deep.include(fields)
      expect(Object.getOwnPropertySymbols({ ...error })).to.deep.equal([])
    })
  }

  it("keeps its class and its data when a channel's tab passes it to another", () => {
    for (const [error, message, data] of ERRORS) {
      const copy = unpack(structuredClone(pack(error)))
      expect(copy, error.name).to.be.an.instanceOf(error.constructor)
      expect(copy).to.include({ message, code: error.code })
      expect(copy).to.include.keys('code', ...Object.keys(data))
    }
  })

  it('keeps its cause', () => {
    const cause = new Error('below')
    for (const error of [
      new InvalidMessageError('a', { cause }),
      new ConnectionError('a', { cause }),
      new UnsupportedError('a', { cause }),
      new IncompleteHistoryError('a', cause)
    ]) {
      expect(error.cause).to.equal(cause)
    }
  })

  it('does not put a label on a failure that already names its node', () => {
    const error = markAsNaming(new ConnectionError('cannot connect to ws://a.example'))
    const named = { peerId: '/dns4/a.example/tcp/80/ws', error }
    const other = { peerId: 'p', error: new Error('gone') }
    expect(new NoUsablePeerError([named]).message).to.equal(error.message)
    expect(new NoUsablePeerError([named, other]).message).to.equal(
      `no service node could be used (${error.message}; p: gone)`
    )
  })

  it('has a message even if data is missing', () => {
    expect(new IncompleteHistoryError('a', 'text').message).to.equal(
      'history is incomplete: unknown cause'
    )
    expect(new ClusterMismatchError(1, undefined, 'p').message).to.contain('in an unknown cluster')
    const silent = { statusCode: 0, statusDesc: '', requestId: '', peerId: 'p' }
    expect(new RemoteStatusError(silent).message).to.equal('the service node rejected the request')
    const failures = [{ peerId: 'p', error: new Error('gone') }]
    expect(new NoUsablePeerError(failures)).to.include({ failures })
    expect(new NoUsablePeerError([...failures, ...failures]).message).to.equal(
      'no service node could be used (p: gone)'
    )
  })
})

describe('isWakuLightError', () => {
  it('accepts every error of this package, and of another copy', () => {
    for (const [error] of ERRORS) {
      expect(isWakuLightError(error), error.name).to.equal(true)
    }
    expect(isWakuLightError(foreign('ERR_CLOSED'))).to.equal(true)
  })

  it('rejects plain errors, errors with the same name or code, and other values', () => {
    for (const stranger of STRANGERS) {
      expect(isWakuLightError(stranger), String(stranger)).to.equal(false)
    }
  })
})

describe('hasErrorCode', () => {
  it('accepts an error only for its own code', () => {
    for (const [error] of ERRORS) {
      expect(CODES.filter((code) => hasErrorCode(error, code))).to.deep.equal([error.code])
    }
    expect(CODES.filter((code) => hasErrorCode(foreign('ERR_CLOSED'), code))).to.deep.equal([
      'ERR_CLOSED'
    ])
  })

  it('accepts any of several codes', () => {
    const error = new ClosedError()
    expect(hasErrorCode(error, 'ERR_TIMEOUT', 'ERR_CLOSED')).to.equal(true)
    expect(hasErrorCode(error, 'ERR_TIMEOUT', 'ERR_STORAGE')).to.equal(false)
    expect(hasErrorCode(error)).to.equal(false)
  })

  it('rejects plain errors, errors with the same name or code, and other values', () => {
    for (const stranger of STRANGERS) {
      expect(
        CODES.filter((code) => hasErrorCode(stranger, code)),
        String(stranger)
      ).to.deep.equal([])
    }
  })
})
