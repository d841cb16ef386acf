import { expect } from 'chai'
import * as sdk from 'waku-light-sdk'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { Rig, type Service } from './rig.ts'
import { collectWarnings } from './warnings.ts'

describe('the history of several nodes in waku-light-sdk', () => {
  const rig = new Rig(sdk)
  collectWarnings()
  let startMs: number

  beforeEach(() => (startMs = Date.now()))
  afterEach(() => rig.close())

  /** Starts a node that has stored these numbers. Each number has the same timestamp at all nodes. */
  async function startWith(...values: number[]): Promise<Service> {
    const service = await rig.service()
    const { send } = await rig.user([service])
    for (const value of values) await send(`${value}`, startMs + value)
    await waitFor('the archive', () => service.messageCount() === values.length)
    return service
  }

  async function read(nodes: Service[], options?: sdk.CreateNodeOptions): Promise<number[]> {
    const bootstrapPeers = nodes.map(({ address }) => address)
    const { pages } = await rig.user([], { bootstrapPeers, ...options })
    return (await pages()).flat().map(Number)
  }

  it('is what either of two bootstrap peers has', async () => {
    expect(await read([await startWith(1, 2), await startWith(2, 3)])).to.deep.equal([1, 2, 3])
  })

  it('is that of the second bootstrap peer if the first is down', async () => {
    const [first, second] = [await startWith(1, 2), await startWith(2, 3)]
    await first.close()
    expect(await read([first, second])).to.deep.equal([2, 3])
  })

  it('starts with store.peers, even after two bootstrap peers', async () => {
    const nodes = [await startWith(1), await startWith(2)]
    const store = { peers: [(await startWith(3)).address] }
    expect(await read(nodes, { store })).to.deep.equal([1, 3])
  })
})
