import { expect } from 'chai'
import { runCommand } from 'waku-light-service-node'
import { askFilter } from './helpers/filter.ts'
import { recordLog } from './helpers/log.ts'
import { CLUSTER, encodeMessage } from './helpers/messages.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'

const SIGNALS = ['SIGINT', 'SIGTERM'] as const

describe('runCommand', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  it('adds options to the flags, also inside a group, and stops at a signal [slow]', async () => {
    const started = Promise.withResolvers<{ multiaddrs?: string[] }>()
    const info = (data: object, text: string) => text === 'node started' && started.resolve(data)
    const logger = { ...recordLog().logger, info }
    const flags = `--cluster-id ${CLUSTER} --standalone --listen /ip4/127.0.0.1/tcp/0/ws --application toychat --filter-max-subscribers 1`
    const before = SIGNALS.map((name) => process.listeners(name))
    const running = runCommand(flags.split(' '), {
      logger,
      applications: undefined,
      filter: { maxBufferBytes: 8e6 },
      authorize: ({ action }) => action !== 'push'
    })
    const address = (await started.promise).multiaddrs?.[0]
    const stop = process.listeners('SIGTERM').at(-1)!
    resources.add(() => stop('SIGTERM'))

    const [first, second] = [await resources.client(), await resources.client()]
    const foreign = { contentTopics: ['/other/1/a/json'] }
    expect(await askFilter(first, address, foreign)).to.include({ statusCode: 403 })
    expect(await askFilter(first, address)).to.include({ statusCode: 200 })
    expect(await askFilter(second, address)).to.include({ statusCode: 503 })
    expect(await push(first, address, encodeMessage())).to.include({ statusCode: 403 })
    stop('SIGTERM')
    await running
    expect(SIGNALS.map((name) => process.listeners(name))).to.deep.equal(before)
  })
})
