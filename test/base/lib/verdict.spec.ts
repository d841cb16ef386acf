import { expect } from 'chai'
import { judge } from '../../../src/base/lib/verdict.ts'
import {
  ClosedError,
  ConnectionError,
  ERROR_CODES,
  IncompleteHistoryError,
  NoUsablePeerError,
  RemoteStatusError,
  UnsupportedError
} from '../../../src/errors.ts'

const status = (statusCode: number) =>
  new RemoteStatusError({ statusCode, statusDesc: '', requestId: '', peerId: '' })
const all = (...errors: Error[]) =>
  new NoUsablePeerError(errors.map((error) => ({ peerId: 'node', error })))

describe('the verdict on an error', () => {
  it('agrees with the documented codes', () => {
    const wrappers = ['ERR_REMOTE_STATUS', 'ERR_NO_USABLE_PEER', 'ERR_INCOMPLETE_HISTORY']
    for (const [code, { retryHelps }] of Object.entries(ERROR_CODES)) {
      if (!wrappers.includes(code)) {
        // A client can ask for less, or wait for room in a queue.
        const expected = retryHelps || code === 'ERR_LIMIT_EXCEEDED'
        const error = Object.assign(new ConnectionError(''), { code })
        expect(judge(error) === 'later', code).to.equal(expected)
      }
    }
  })

  it('goes by the status of a refusal', () => {
    const verdicts = [400, 403, 413, 429, 500].map((code) => judge(status(code)))
    expect(verdicts).to.deep.equal(['elsewhere', 'login', 'elsewhere', 'later', 'later'])
  })

  it('is the most hopeful one among several nodes, also behind an incomplete history', () => {
    const [unsupported, down] = [new UnsupportedError(''), new ConnectionError('')]
    expect(judge(all(unsupported, status(403), down))).to.equal('later')
    expect(judge(new IncompleteHistoryError('', all(unsupported, status(403))))).to.equal('login')
    expect(judge(all(unsupported))).to.equal('elsewhere')
  })

  it('is final if no node has caused the error', () => {
    expect([new ClosedError(), new Error(''), undefined].map((one) => judge(one))).to.deep.equal(
      Array(3).fill('final')
    )
  })
})
