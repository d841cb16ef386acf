import { inspect, isDeepStrictEqual } from 'node:util'
import { expect } from 'chai'
import { warningsOf } from '../../test/helpers/warnings.ts'
import { createContractSource } from '../src/contract.ts'
import type { RlnErrorCode } from '../src/errors.ts'
import { MembershipCache } from '../src/membership.ts'
import { Chain } from './helpers/chain.ts'
import { expectCode, MEMBER } from './helpers/member.ts'
import recorded from './vectors/rln-json-rpc.json' with { type: 'json' }
import keystore from './vectors/rln-keystore.json' with { type: 'json' }

const CONTRACT = { chainId: 1234n, address: '0x5fc8d32690cc91d4c39d9d3abcbd16989f875707' }

describe('RLN membership', () => {
  const { signal } = new AbortController()
  let chain: Chain
  let nowMs: number
  const open = (commitment = BigInt(keystore.member.commitment)): MembershipCache =>
    new MembershipCache(createContractSource(new URL(chain.url), CONTRACT), commitment, () => nowMs)

  beforeEach(async () => {
    chain = await Chain.start()
    nowMs = 1_000_000
  })
  afterEach(() => chain.close())

  it('is read from the recorded answers of the real contract', async () => {
    chain.answer = ({ params }) =>
      recorded.findLast(({ request }) => isDeepStrictEqual(request.params, params))?.response
    const { limit, index, path, root } = MEMBER
    expect(await open(MEMBER.commitment).get(signal)).to.eql({
      limit,
      index,
      path,
      root,
      expiresAtMs: 0x6c42e1a2 * 1000
    })
  })

  const faults: [string, Partial<Chain>, RlnErrorCode][] = [
    ['a stranger', { limit: 0 }, 'ERR_RLN_NOT_A_MEMBER'],
    ['an erased member', { limit: 0, expiresAt: 1000 }, 'ERR_RLN_NOT_A_MEMBER'],
    ['another chain', { id: 1 }, 'ERR_RLN_WRONG_CHAIN'],
    [
      'a chain without the contract',
      { answer: ({ params }) => ({ result: params[0] ? '0x' : '0x4d2' }) },
      'ERR_RLN_WRONG_CHAIN'
    ],
    ['an outage', { status: 503 }, 'ERR_RLN_RPC'],
    ['an answer that is not JSON-RPC', { answer: () => null }, 'ERR_RLN_RPC'],
    [
      'a refusal that quotes the key',
      { answer: () => ({ error: { message: 'unknown project api-key' } }) },
      'ERR_RLN_RPC'
    ],
    ['a short path', { path: [1n] }, 'ERR_RLN_RPC']
  ]
  for (const [name, fault, code] of faults) {
    it(`reports ${name}, without the key in the URL`, async () => {
      Object.assign(chain, fault)
      expect(inspect(await expectCode(open().get(signal), code))).not.to.include('api-key')
    })
  }

  it('refuses the path of another member', () => expectCode(open(7n).get(signal), 'ERR_RLN_RPC'))

  it('names the member again only when its root gets old or was refused', async () => {
    const cache = open()
    await cache.get(signal)
    chain.calls.length = 0
    chain.register(2)
    for (const laterMs of [0, 30_000, 29_000]) {
      nowMs += laterMs
      await cache.get(signal)
    }
    expect(chain.calls).to.eql(['e63337c3'])
    chain.register(1)
    nowMs += 1000
    expect((await cache.get(signal)).path).to.eql(chain.path)
    chain.register(1)
    cache.markRefused()
    expect((await cache.get(signal)).path).to.eql(chain.path)
  })

  it('keeps its path during an outage until a node refuses it', async () => {
    const cache = open()
    const known = await cache.get(signal)
    chain.status = 503
    nowMs += 60_000
    expect(await cache.get(signal)).to.equal(known)
    cache.markRefused()
    await expectCode(cache.get(signal), 'ERR_RLN_RPC')
  })

  it('can be aborted, and keeps its path, while a source ignores its signal', async () => {
    const source = { getMembership: async () => MEMBER, getRoots: async () => [MEMBER.root] }
    const cache = new MembershipCache(source, MEMBER.commitment, () => nowMs)
    const known = await cache.get(signal)
    source.getRoots = () => new Promise(() => {})
    nowMs += 60_000
    expect(await cache.get(AbortSignal.abort('stop')).catch(String)).to.equal('stop')
    expect(await cache.get(signal)).to.equal(known)
  })

  describe('that has expired', () => {
    /** Reads the membership, and lets it expire. */
    async function expire(): Promise<MembershipCache> {
      const cache = open()
      expect(await warningsOf(() => cache.get(signal))).to.eql([])
      nowMs = chain.expiresAt * 1000
      return cache
    }

    it('gives its path with one warning, and does not name the member again', async () => {
      chain.expiresAt = 1000
      const cache = open()
      const warnings = await warningsOf(async () => {
        expect((await cache.get(signal)).path).to.eql(chain.path)
        chain.calls.length = 0
        for (const laterMs of [0, 30_000]) {
          nowMs += laterMs
          await cache.get(signal)
        }
      })
      expect(warnings).to.have.length(1)
      expect(warnings[0]).to.include('expired at 1970-01-01T00:16:40.000Z')
      expect(chain.calls).to.eql(['e63337c3'])
    })

    for (const status of [200, 503]) {
      it(`stays in use with a warning while the endpoint answers ${status}`, async () => {
        const cache = await expire()
        chain.status = status
        const warnings = await warningsOf(async () => {
          expect((await cache.get(signal)).path).to.eql(chain.path)
        })
        expect(warnings).to.have.length(1)
      })
    }

    it('causes no warning if it was extended', async () => {
      const cache = await expire()
      chain.expiresAt++
      const warnings = await warningsOf(async () => {
        expect(await cache.get(signal)).to.include({ expiresAtMs: nowMs + 1000 })
      })
      expect(warnings).to.eql([])
    })

    it('is refused if it was erased, and is not used in a later outage', async () => {
      const cache = await expire()
      chain.limit = 0
      await expectCode(cache.get(signal), 'ERR_RLN_NOT_A_MEMBER')
      chain.status = 503
      await expectCode(cache.get(signal), 'ERR_RLN_RPC')
    })

    it('is refused once it is erased and a node has refused its proof', async () => {
      const cache = await expire()
      await warningsOf(() => cache.get(signal))
      chain.register(1) // Erasing changes the root, too.
      chain.limit = 0
      cache.markRefused()
      await expectCode(cache.get(signal), 'ERR_RLN_NOT_A_MEMBER')
    })
  })
})
