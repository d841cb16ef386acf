import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'chai'
import * as sdk from 'waku-light-sdk'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { bytes, outcomeOf, Rig, textOf } from './rig.ts'
import { collectWarnings } from './warnings.ts'

describe('waku-light-sdk, where an app uses what it lacks', () => {
  const rig = new Rig(sdk)
  const printed = collectWarnings()
  afterEach(() => rig.close())

  it('prints an UnsupportedError once, even if the app swallows it', async () => {
    expect(await outcomeOf(sdk.defaultLibp2p)).to.equal('throws')
    expect(await outcomeOf(sdk.defaultLibp2p)).to.equal('throws')
    expect(printed).to.have.lengthOf(1)
    expect(printed[0]).to.include('defaultLibp2p is not supported').and.include('your own libp2p')
  })

  it('lets a stopped ReliableChannel start no timer when a message arrives', async () => {
    const service = await rig.service()
    const create = async (name: string, syncMinIntervalMs: number) => {
      const { node, encoder, decoder } = await rig.user([service])
      const options = { retryIntervalMs: 0, syncMinIntervalMs }
      return await sdk.ReliableChannel.create(node, 'room', name, encoder, decoder, options)
    }
    const [writer, stopped] = [await create('writer', 0), await create('stopped', 10)]
    rig.add({ close: async () => writer.stop() })
    const heard: unknown[] = []
    stopped.addEventListener('message-received', ({ detail }) => heard.push(textOf(detail)))
    stopped.stop()
    writer.send(bytes('a'))
    await waitFor('the message', () => heard.length)
    await sleep(50) // The timer would throw, which fails the test.
  })

  it('warns once about the syncStatus of a ReliableChannel, reports no status, and delivers', async () => {
    const { node, encoder, decoder } = await rig.user()
    const channel = await sdk.ReliableChannel.create(node, 'room', 'me', encoder, decoder, {
      retryIntervalMs: 0
    })
    rig.add({ close: async () => channel.stop() })
    expect(printed).to.deep.equal([])
    const heard: unknown[] = []
    channel.syncStatus.addEventListener('syncing', ({ type }) => heard.push(type))
    channel.syncStatus.addEventListener('synced', ({ type }) => heard.push(type))
    channel.addEventListener('message-received', ({ detail }) => heard.push(textOf(detail)))
    channel.send(bytes('a'))
    await waitFor('the message', () => heard.length)
    expect(new Set(heard)).to.deep.equal(new Set(['a']))
    expect(printed).to.have.lengthOf(1)
    expect(printed[0]).to.include('ReliableChannel.syncStatus is not supported')
  })
})
