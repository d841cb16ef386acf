import { expect } from 'chai'
import { LightPushClient, StoreClient } from 'waku-light'
import { createLightNode, type LightNodeOptions } from 'waku-light/node'
import { createLightNode as createMiniNode } from 'waku-light/node/mini'
import { recordLogger, warningsOf } from '../helpers/warnings.ts'
import { caught } from './helpers/caught.ts'
import { closeLightNodes, startLightNode } from './helpers/light-node.ts'
import { startBlackHole, stopRawServers } from './helpers/raw-server.ts'

const ADDRESS = 'ws://127.0.0.1:1023'

describe('a first attempt at naming a service node', () => {
  it('is refused with the right call and no warning if the address is not in a list', async () => {
    for (const create of [createLightNode, createMiniNode]) {
      for (const options of [
        ADDRESS,
        [ADDRESS, ADDRESS],
        new URL(ADDRESS),
        '127.0.0.1:1023',
        { serviceNodes: ADDRESS }
      ]) {
        const warnings = await warningsOf(async () => {
          const error = await caught(create(options as LightNodeOptions))
          expect(error).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'serviceNodes' })
          expect(error.message).to.include(`{ serviceNodes: ['${ADDRESS}'] }`)
        })
        expect(warnings).to.deep.equal([])
      }
    }
  })

  it('fails at the first call, with the option and the form, if the list has no address', async () => {
    for (const list of [['localhost:8100'], ['http://127.0.0.1:8100'], [undefined], [''], []]) {
      const node = await createLightNode({ serviceNodes: list as string[] })
      const error = await caught(new StoreClient(node).page({ contentTopics: ['/a/1/b/c'] }))
      await node.close()
      expect(error).to.include({ code: 'ERR_NO_USABLE_PEER' })
      expect(error.message).to.include('serviceNodes').and.include('ws://')
    }
  })

  it('counts at once if it is added to an empty list', async () => {
    const node = await createLightNode({ serviceNodes: [] })
    node.addServiceNode(ADDRESS)
    const error = await caught(new StoreClient(node).page({ contentTopics: ['/a/1/b/c'] }))
    await node.close()
    expect(error.message).to.include(ADDRESS)
  })

  it('is logged without its path', async () => {
    const serviceNodes = [
      'localhost:8100/secret',
      'node.example/top secret',
      'https://node.example/secret',
      'https://node.example?secret',
      'wss:/node.example/secret',
      'node.example\\secret',
      '/dns4/node.example/tcp/443/wss/secret'
    ]
    const { logger, lines } = recordLogger()
    const node = await createLightNode({ serviceNodes, logger })
    await node.close()
    expect(lines).to.have.length(serviceNodes.length)
    expect(JSON.stringify(lines)).to.not.include('secret')
  })
})

describe('a first push', () => {
  const message = { contentTopic: '/a/1/b/c', payload: Uint8Array.of(1) }

  afterEach(async () => {
    await closeLightNodes()
    await stopRawServers()
  })

  it('names a stopped node once, and says that it is not running', async () => {
    const server = await startBlackHole()
    await server.stop()
    const host = `127.0.0.1:${server.port}`
    const node = await startLightNode([`ws://${host}`])
    const { error } = await new LightPushClient(node).push(message, { retry: false })
    const text = String(error?.message)
    expect(text).to.include(host).and.include('the node is not running')
    expect(text.split('127.0.0.1'), text).to.have.length(2)
    expect(text, 'nested parentheses').not.to.match(/\([^)]*\(/)
  })

  it('says when to close the light node if it is still pending at close()', async () => {
    const server = await startBlackHole()
    const node = await startLightNode([`ws://127.0.0.1:${server.port}`])
    const outcome = caught(new LightPushClient(node).push(message))
    await server.until(1)
    await node.close()
    const error = await outcome
    expect(error).to.include({ code: 'ERR_CLOSED' })
    expect(error.message).to.include('await them first')
  })
})
