import { expect } from 'chai'
import * as sdk from 'waku-light-sdk'
import { isLong } from '../../test/helpers/property.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { bytes, Rig } from './rig.ts'
import { collectWarnings } from './warnings.ts'

describe('waku-light-sdk without a connection', () => {
  const rig = new Rig(sdk)
  collectWarnings()
  afterEach(() => rig.close())

  it('does not wait for a silent node, and lists only the one that has answered [slow]', async () => {
    const nodes = await rig.pair()
    const links = [await rig.link(nodes[0]), await rig.link(nodes[1])]
    for (const [index, link] of links.entries()) {
      const { send, node } = await rig.user(links)
      link.freezeAll()
      const { successes, failures } = await send('a')
      // The frozen connection is still open, so `send` has not waited for its end.
      expect([successes.join(), failures, node.libp2p.getPeers().length]).to.deep.equal([
        nodes[1 - index]?.peerId,
        [],
        2
      ])
      await node.stop()
    }
    await waitFor('the archives', () => nodes.every((one) => (one.messageCount() ?? 0) >= 2))
    expect(nodes.map((one) => one.messageCount())).to.deep.equal([2, 2])
  })

  it('gives up sending after its time, and sends nothing afterwards [long]', async () => {
    const link = await rig.link(await rig.service())
    const { node, encoder, send, pages } = await rig.user([link])
    link.cut()
    await waitFor('the outage', () => !node.isConnected())
    const startMs = Date.now()
    const cases = [
      {
        atLeastMs: 0,
        sending: node.lightPush.send(encoder, { payload: bytes('a') }, { autoRetry: false })
      }
    ]
    if (isLong) {
      cases.push(
        { atLeastMs: 14_000, sending: send('b', startMs) },
        { atLeastMs: 59_000, sending: send('c') }
      )
    }
    const order: number[] = []
    await Promise.all(
      cases.map(async ({ atLeastMs, sending }, index) => {
        expect((await sending).failures).to.deep.equal([{ error: 'No peer available' }])
        expect(Date.now() - startMs).to.be.at.least(atLeastMs)
        order.push(index)
      })
    )
    expect(order).to.deep.equal([...cases.keys()])
    link.stopFaults()
    await send('d')
    expect(await waitFor('the archive', async () => (await pages())[0])).to.deep.equal(['d'])
  })
})
