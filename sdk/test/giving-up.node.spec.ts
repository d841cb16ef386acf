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

  it('gives up sending after its time, and sends nothing afterwards', async () => {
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
