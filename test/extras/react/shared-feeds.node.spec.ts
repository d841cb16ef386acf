import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { type DecodedPage, text } from 'waku-light'
import { createLightNode, type LightNode } from 'waku-light/node'
import { useFeed } from 'waku-light/react'
import { createFeedSource } from '../../../src/extras/react/feed-source.ts'
import { FakeClock } from '../../helpers/fake-clock.ts'
import { createPage } from './pages.ts'

const TOPIC = '/app/1/room/text'
const [criteria, codec] = [{ contentTopics: [TOPIC] }, text()]
const pageOf = (post: string) =>
  ({ ...createPage(TOPIC, post), start: '0'.repeat(64) }) as unknown as DecodedPage<string>

describe('the feeds of useFeed', () => {
  let node: LightNode

  beforeEach(async () => {
    node = await createLightNode({ serviceNodes: [] })
  })
  afterEach(() => node.close())

  const open = (key: string, initialPage?: DecodedPage<string>) =>
    createFeedSource({ node }, { key, component: {}, criteria, options: { codec, initialPage } })
  /** Mounts a component that has one message, and returns a function that unmounts it. */
  const mount = (key: string) => open(key, pageOf(key)).subscribe(() => {})
  const isKept = (key: string) => open(key).getState().messages.length > 0

  it('are kept for five minutes after their last use', () => {
    const clock = new FakeClock().install()
    try {
      const [first, second] = [mount('room'), mount('room')]
      first()
      clock.jump(600_000)
      second()
      clock.jump(299_000)
      mount('room')()
      clock.jump(299_000)
      expect(isKept('room')).to.equal(true)
      clock.jump(1_000)
      expect([isKept('room'), clock.timers]).to.deep.equal([false, 0])
    } finally {
      clock.uninstall()
    }
  })

  it('are limited to the ten that were used last, besides those in use', () => {
    const unmount = mount('used')
    const keys = Array.from({ length: 12 }, (_, index) => `room${index}`)
    for (const key of [...keys.slice(0, 10), 'room0', ...keys.slice(10)]) mount(key)()
    expect(['used', ...keys].filter((key) => !isKept(key))).to.deep.equal(['room1', 'room2'])
    unmount()
  })

  it('do not keep a process alive, and are dropped when their light node closes', async () => {
    const countTimers = () =>
      process.getActiveResourcesInfo().filter((one) => one === 'Timeout').length
    const before = countTimers()
    mount('unused')()
    expect(countTimers()).to.equal(before)
    const unmount = mount('used')
    await node.close()
    expect(isKept('unused')).to.equal(false)
    unmount()
    expect(isKept('used')).to.equal(false)
  })

  it('are not shared between the requests of a server, and read nothing there', async () => {
    function Room({ post }: { post?: string }) {
      const initialPage = post ? pageOf(post) : undefined
      const { messages, status, connection } = useFeed(node, criteria, { codec, initialPage })
      return [status, connection, ...messages.map(({ data }) => data)].join()
    }
    const pages = ['first', 'second', undefined].map((post) =>
      renderToString(createElement(Room, { post }))
    )
    expect(pages).to.deep.equal([
      'ready,connecting,first',
      'ready,connecting,second',
      'loading,connecting'
    ])
    await setImmediate()
    expect(node.queues).to.deep.equal([])
  })

  it('show their initial page while the topics are undefined', () => {
    const options = { codec, initialPage: pageOf('first') }
    const Room = () => useFeed(node, { contentTopics: undefined }, options).messages[0]?.data
    expect(renderToString(createElement(Room))).to.equal('first')
  })
})
