import { expect } from 'chai'
import { Counter, type CounterStore } from '../src/counter.ts'
import { MembershipCache } from '../src/membership.ts'
import { assembleProver, type Prover } from '../src/prover.ts'
import { expectCode, MEMBER, memoryStore, toNs } from './helpers/member.ts'

const NOW_MS = 6_000_000
const MESSAGE = { payload: new Uint8Array(1), contentTopic: '/a/1/b/c', timestamp: toNs(NOW_MS) }

describe('RLN prover, around a scripted worker', () => {
  let proof: Prover
  let ids: number[]
  let rootChecks: number
  let store: CounterStore

  beforeEach(async () => {
    ids = []
    rootChecks = 0
    store = memoryStore()
    const settings = { ...MEMBER, epochSeconds: 600, messageIds: { first: 0, last: 1 } }
    await new Counter(store, settings, () => 0).start()
    proof = assembleProver({
      ...settings,
      counter: new Counter((key, change) => store(key, change), settings),
      membership: new MembershipCache(
        {
          getMembership: () => Promise.resolve(MEMBER),
          getRoots() {
            rootChecks++
            return Promise.resolve([MEMBER.root])
          }
        },
        MEMBER.commitment,
        () => NOW_MS
      ),
      engine: {
        warmUp: () => Promise.resolve(),
        prove({ messageId, x }) {
          ids.push(messageId)
          return Promise.resolve({ proof: new Uint8Array(128), root: 0n, x, y: 0n, nullifier: 0n })
        },
        stop() {}
      },
      report() {}
    })
  })

  it('takes a new id and checks the root for a renewal, and says when the quota returns', async () => {
    expect(await proof.prepare({ nowMs: NOW_MS })).to.equal(undefined)
    await proof(MESSAGE)
    expect(await proof.quota(NOW_MS)).to.eql({ remaining: 1 })
    await proof(MESSAGE, '', { isRenewal: true })
    expect(await proof.prepare({ nowMs: NOW_MS })).to.eql({ waitUntilMs: NOW_MS + 600_000 })
    await expectCode(proof(MESSAGE), 'ERR_RLN_NO_QUOTA')
    expect(ids).to.eql([0, 1])
    expect(rootChecks).to.equal(2)
  })

  it('proves nothing if the id cannot be saved', async () => {
    store = () => Promise.reject(new Error('the disk is full'))
    await expectCode(proof(MESSAGE), 'ERR_RLN_COUNTER')
    expect(ids).to.eql([])
  })

  it('spends no id on an aborted call or a message without a timestamp', async () => {
    const caller = new AbortController()
    const aborted = proof(MESSAGE, '', { signal: caller.signal })
    caller.abort('stop')
    expect(await aborted.catch(String)).to.equal('stop')
    await expectCode(proof({ ...MESSAGE, timestamp: undefined }), 'ERR_RLN_ARGUMENT')
    expect(await proof.quota(NOW_MS)).to.eql({ remaining: 2 })
  })

  it('rejects pending and later calls when it is closed', async () => {
    const pending = proof(MESSAGE)
    proof.close()
    await expectCode(pending, 'ERR_RLN_CLOSED')
    await expectCode(proof.prepare(), 'ERR_RLN_CLOSED')
  })
})
