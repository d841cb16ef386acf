import { expect } from 'chai'
import { StoreClient } from 'waku-light'
import { createLightNode, type LightNodeOptions } from 'waku-light/node'
import { createLightNode as createMiniNode } from 'waku-light/node/mini'
import { recordLogger, warningsOf } from '../helpers/warnings.ts'
import { caught } from './helpers/caught.ts'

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
