import { expect } from 'chai'
import { proxy, ref, snapshot } from 'valtio/vanilla'
import { type Reactive, reactive } from 'vue'
import { createFeed, follow, LightPushClient, StoreClient, text } from 'waku-light'
import { createMemoryArchive } from 'waku-light/archive'
import { openChannel } from 'waku-light/channel'
import { downloadFile, uploadFile } from 'waku-light/files'
import { FilterClient } from 'waku-light/filter'
import { createLightNode, type LightNode } from 'waku-light/node'
import { createOutbox, memoryStorage } from 'waku-light/outbox'
import { createReceiver, createResume } from 'waku-light/resume'
import { createSync } from 'waku-light/sync'
import { failureOf } from './helpers/collect.ts'
import { startHistoryNode, TOPIC } from './helpers/history-node.ts'
import { waitFor } from './helpers/wait-for.ts'

/** The clients are typed as in Vue's state, without their private members. */
type Parts = { node: LightNode } & Reactive<{
  store: StoreClient
  lightPush: LightPushClient
  filter: FilterClient
}>

type Disguise = (part: object, method: string) => object

const criteria = { contentTopics: [TOPIC] }
const codec = text()

const bound = (part: object, method: string) => Reflect.get(part, method).bind(part)

/** Ways to put an app's own code between the library and a part. */
const WRAPPERS: Record<string, Disguise> = {
  'a mock': (part, method) => ({ [method]: bound(part, method) }),
  'a copy': (part, method) => ({ ...part, [method]: bound(part, method) }),
  'an heir with its own method': (part, method) =>
    Object.create(part, { [method]: { value: bound(part, method) } }),
  'a proxy that replaces a method': (part, method) =>
    new Proxy(part, {
      get: (_, name) => (name === method ? bound(part, method) : Reflect.get(part, name))
    })
}

const PROXIES: Record<string, (client: object) => object> = {
  "Vue's state": (client) => reactive({ client }).client,
  "Valtio's state": (client) => proxy({ client }).client,
  "Valtio's state, with ref()": (client) => proxy({ client: ref(client) }).client,
  "a snapshot of Valtio's state": (client) => snapshot(proxy({ client })).client,
  'a proxy that only forwards': (client) => new Proxy(client, {})
}

const METHODS = { store: 'queryPages', lightPush: 'push', filter: 'subscribe' } as const
const NAMES = ['store', 'lightPush', 'filter'] as const

/** Each call that takes a client, with the clients that it takes. */
const CALLS: [string, (keyof typeof METHODS)[], (parts: Parts) => unknown][] = [
  [
    'createFeed',
    ['store', 'filter'],
    (p) => createFeed(p.store, criteria, { codec, filter: p.filter })
  ],
  ['follow', ['filter'], ({ store, filter }) => follow(store, criteria, { filter })],
  ['LightPushClient', ['store'], ({ node, store }) => new LightPushClient(node, { store })],
  ['createOutbox', ['store', 'lightPush'], (p) => createOutbox({ ...p, storage: memoryStorage() })],
  [
    'uploadFile',
    ['store', 'lightPush'],
    (p) => uploadFile(p, new Blob(['a']), { contentTopic: TOPIC })
  ],
  ['downloadFile', ['store'], (p) => downloadFile(p, '')],
  [
    'createResume',
    ['store', 'filter'],
    (p) => createResume({ ...p, archive: createMemoryArchive() })
  ],
  ['createReceiver', ['store', 'filter'], (p) => createReceiver(p)],
  [
    'createSync',
    ['store'],
    (p) => createSync({ ...p, archive: createMemoryArchive() }, { contentTopics: 'all' })
  ]
]

describe('the parts that an app passes to the library', () => {
  let server: Awaited<ReturnType<typeof startHistoryNode>>
  let node: LightNode
  const createParts = (): Parts => ({
    node,
    store: new StoreClient(node),
    lightPush: new LightPushClient(node),
    filter: new FilterClient(node)
  })

  before(async () => {
    server = await startHistoryNode(0)
    node = await createLightNode({ serviceNodes: [server.address] })
  })

  after(async () => {
    await node.close()
    await server.close()
  })

  async function expectRefusal(call: () => unknown, parameter: string) {
    const error = await failureOf('ERR_INVALID_ARGUMENT', call)
    expect(error.parameter).to.contain(parameter)
    expect(error.message).to.contain('docs/more/testing.md')
  }

  /** Sends a post through an outbox, and waits for it in a feed. */
  async function expectToWork({ store, lightPush, filter }: Parts, data: string) {
    const feed = createFeed(store, criteria, { codec, filter })
    const stop = feed.subscribe(() => {})
    const outbox = await createOutbox({ lightPush, store, storage: memoryStorage() })
    try {
      await outbox.enqueue({ contentTopic: TOPIC, data }, { codec })
      await waitFor('the post', () => feed.getState().messages.at(-1)?.data === data)
    } finally {
      stop()
      await outbox.close()
    }
  }

  for (const [kind, wrap] of Object.entries(WRAPPERS)) {
    it(`must not be ${kind}`, async () => {
      for (const [, names, call] of CALLS) {
        for (const name of names) {
          const parts = createParts()
          await expectRefusal(
            () => call({ ...parts, [name]: wrap(parts[name], METHODS[name]) }),
            name
          )
        }
      }
    })
  }

  it('must not be a subclass or an instance with its own push, which an outbox would bypass', async () => {
    class Encrypting extends LightPushClient {
      override push = async () => expect.fail('was called')
    }
    class Logging extends LightPushClient {
      override async push(): Promise<never> {
        expect.fail('was called')
      }
    }
    for (const lightPush of [new Encrypting(node), new Logging(node)]) {
      await expectRefusal(() => createOutbox({ lightPush, storage: memoryStorage() }), 'lightPush')
    }
  })

  it('must not get another push while an outbox is open', async () => {
    const { lightPush } = createParts()
    const outbox = await createOutbox({ lightPush, storage: memoryStorage() })
    Object.assign(lightPush, { push: () => expect.fail('was called') })
    const message = { contentTopic: TOPIC, payload: Uint8Array.of(1) }
    await expectRefusal(() => outbox.enqueue(message), 'lightPush').finally(() => outbox.close())
  })

  it('must not have a patched prototype', async () => {
    for (const name of NAMES) {
      const prototype = Object.getPrototypeOf(createParts()[name])
      const original = prototype[METHODS[name]]
      prototype[METHODS[name]] = () => expect.fail('was called')
      try {
        for (const [, , call] of CALLS.filter(([, names]) => names.includes(name))) {
          await expectRefusal(() => call(createParts()), name)
        }
      } finally {
        prototype[METHODS[name]] = original
      }
    }
  })

  it('must not be mixed up', async () => {
    const parts = createParts()
    for (const [, names, call] of CALLS) {
      for (const name of names) {
        for (const other of Object.values(parts).filter((part) => part !== parts[name])) {
          const error = await failureOf('ERR_INVALID_ARGUMENT', () =>
            call({ ...parts, [name]: other })
          )
          expect(error.message).to.match(/must be a (\w+Client); pass new \1\(node\)$/)
        }
      }
    }
  })

  it('must not have service peers of its own', async () => {
    const archive = createMemoryArchive()
    for (const wrap of [WRAPPERS['a mock'], WRAPPERS['a copy']] as Disguise[]) {
      const value = wrap(node.servicePeers, 'request')
      const own: LightNode = Object.create(node, { servicePeers: { value } })
      for (const call of [
        () => new StoreClient(own),
        () => new LightPushClient(own),
        () => new FilterClient(own),
        () => createResume({ ...createParts(), node: own, archive }),
        () => createReceiver({ ...createParts(), node: own }),
        () => createSync({ node: own, archive }, { contentTopics: 'all' }),
        async () => {
          const channel = await openChannel(TOPIC, { codec, connect: async () => own })
          throw await waitFor('the error', () => channel.status.error).finally(() =>
            channel.close()
          )
        }
      ]) {
        await expectRefusal(call, 'servicePeers')
      }
    }
  })

  it('cannot be steered with the options that the library passes to them', async () => {
    const { store, lightPush } = createParts()
    const message = { contentTopic: TOPIC, payload: Uint8Array.of(1) }
    for (const [name, call] of [
      ['policy', () => store.page(criteria, { policy: {} })],
      ['policy', () => store.queryPages(criteria, { policy: {} })],
      ['policy', () => store.has([], { policy: {} })],
      ['sender', () => lightPush.push(message, { sender: {} as never })]
    ] as const) {
      expect((await failureOf('ERR_INVALID_ARGUMENT', call)).message).to.contain(name)
    }
  })

  for (const [kind, keep] of Object.entries(PROXIES)) {
    it(`may be in ${kind}`, async () => {
      const parts = createParts()
      for (const name of NAMES) {
        Object.assign(parts, { [name]: keep(parts[name]) })
      }
      await expectToWork(parts, kind)
    })
  }

  it('may be a subclass that only adds methods', async () => {
    class Rooms extends StoreClient {
      newest() {
        return this.last(criteria, 1, { codec })
      }
    }
    const store = new Rooms(node)
    await expectToWork({ ...createParts(), store }, 'subclass')
    expect((await store.newest())[0]?.data).to.equal('subclass')
  })
})
