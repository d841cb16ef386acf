import { expect } from 'chai'
import { createLightNode } from 'waku-light/node'
import { createServiceNode } from 'waku-light-service-node'
import { openStorage } from '../../../src/extras/channel/session/stores.ts'
import * as calls from '../../../src/extras/react/channel-calls.ts'
import { createChannelSource } from '../../../src/extras/react/channel-source.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { warningsOf } from '../../helpers/warnings.ts'
import { about, signed } from '../channel/related-texts.ts'

describe('a component that is gone', () => {
  it('still sends a related message that is nowhere in its list', async () => {
    const listen = ['/ip4/127.0.0.1/tcp/0/ws']
    const server = await createServiceNode({
      clusterId: 66,
      shardCount: 8,
      standalone: true,
      listen
    })
    const node = await createLightNode({ serviceNodes: server.multiaddrs })
    const connection = Promise.withResolvers<typeof node>()
    const source = createChannelSource(
      '/app/1/leaving/text',
      {
        codec: signed,
        about,
        storage: { name: 'leaving', open: (init) => openStorage(undefined, init) },
        connect: () => connection.promise
      },
      () => calls
    )
    try {
      await source.getState().send(`ann-1 likes ${'f'.repeat(32)}`)
      await new Promise((resolve) => setTimeout(resolve, 50))
      connection.resolve(node)
      await waitFor('the channel has closed its node', () => node.state.status === 'closed')
      expect(server.messageCount()).to.equal(1)
    } finally {
      await node.close()
      await server.close()
    }
  })

  it('reports the messages that a channel without a storage has lost', async () => {
    const connect = () => new Promise<never>(() => {})
    const source = createChannelSource(
      '/app/1/leaving/text',
      { codec: signed, connect },
      () => calls
    )
    const printed: string[] = []
    await warningsOf(async () => {
      console.warn = (text: string) => printed.push(text)
      await source.getState().send('ann-1')
      await waitFor('the report', () => printed.length)
    })
    expect(String(printed)).to.include('1 message is not stored')
  })

  it('hands its storage over to a channel with another limit', async () => {
    const storage = { name: 'limits', open: (init: never) => openStorage(undefined, init) }
    const options = { codec: signed, storage, connect: () => new Promise<never>(() => {}) }
    let leave = () => {}
    for (const maxMessages of [100, 200]) {
      const source = createChannelSource('/app/1/a/text', { ...options, maxMessages }, () => calls)
      leave()
      leave = source.subscribe(() => {})
      await waitFor('the channel', () => source.getState().channel)
    }
    leave()
  })
})
