import { expect } from 'chai'
import { follow, LightPushClient, StoreClient } from 'waku-light'
import { serviceNodes } from '../browser/service-nodes.ts'
import { HOST_NAMES, HOSTS } from '../helpers/hosts.ts'

const CONTENT_TOPIC = '/close-counts/1/all/proto'

/** libp2p's dial queue uses timers of one millisecond to report that it is empty. */
const DEBOUNCE_MS = 1

interface Counts {
  /** Returns the pending timers, open sockets and listeners on the page. */
  readonly left: () => {
    readonly timers: number
    readonly sockets: number
    readonly listeners: number
  }
  undo(): void
}

/** Counts timers, sockets and listeners that are created from now on and not released. */
function count(): Counts {
  const timers = new Set<unknown>()
  const sockets = new Set<WebSocket>()
  const listeners = new Set<object>()
  const undos: (() => void)[] = []
  const replace = <T extends object, K extends keyof T>(
    target: T,
    name: K,
    value: unknown
  ): void => {
    const before = Object.getOwnPropertyDescriptor(target, name)
    Object.defineProperty(target, name, { value, configurable: true, writable: true })
    undos.push(() => {
      if (before === undefined) {
        delete target[name]
      } else {
        Object.defineProperty(target, name, before)
      }
    })
  }
  const {
    setTimeout: set,
    clearTimeout: clear,
    setInterval: repeat,
    clearInterval: end
  } = globalThis
  replace(globalThis, 'setTimeout', (run: (...all: unknown[]) => void, ...rest: never[]) => {
    const timer = set(
      (...all: unknown[]) => {
        timers.delete(timer)
        run(...all)
      },
      ...rest
    )
    if (((rest as number[])[0] ?? 0) > DEBOUNCE_MS) {
      timers.add(timer)
    }
    return timer
  })
  replace(globalThis, 'setInterval', (...all: Parameters<typeof repeat>) => {
    const timer = repeat(...all)
    timers.add(timer)
    return timer
  })
  for (const [name, stop] of [
    ['clearTimeout', clear],
    ['clearInterval', end]
  ] as const) {
    replace(globalThis, name, (timer: never) => {
      timers.delete(timer)
      stop(timer)
    })
  }
  replace(
    globalThis,
    'WebSocket',
    class extends globalThis.WebSocket {
      constructor(...all: ConstructorParameters<typeof WebSocket>) {
        super(...all)
        sockets.add(this)
      }
    }
  )
  for (const target of [globalThis, globalThis.document] as (EventTarget | undefined)[]) {
    const add = target?.addEventListener
    const remove = target?.removeEventListener
    if (target !== undefined && add !== undefined && remove !== undefined) {
      replace(target, 'addEventListener', (type: string, listener: never, options?: unknown) => {
        listeners.add(listener)
        const { signal } = (options ?? {}) as AddEventListenerOptions
        signal?.addEventListener('abort', () => listeners.delete(listener))
        add.call(target, type, listener, options as AddEventListenerOptions)
      })
      replace(target, 'removeEventListener', (type: string, listener: never) => {
        listeners.delete(listener)
        remove.call(target, type, listener)
      })
    }
  }
  return {
    left: () => ({
      timers: timers.size,
      sockets: [...sockets].filter(({ readyState }) => readyState !== WebSocket.CLOSED).length,
      listeners: listeners.size
    }),
    undo: () => {
      for (const undo of undos.reverse()) {
        undo()
      }
    }
  }
}

for (const host of HOST_NAMES) {
  describe(`LightNode.close in a page, on the host ${host}`, () => {
    it('leaves no timer, socket or listener behind, even with calls in progress [RE-15]', async () => {
      const { addresses, clusterId, shards } = await serviceNodes()
      const counts = count()
      try {
        const node = await HOSTS[host]({
          serviceNodes: addresses.flat(),
          network: { clusterId, shards }
        })
        const lightPush = new LightPushClient(node)
        const store = new StoreClient(node)
        await node.ready('store')
        const push = (): Promise<unknown> =>
          lightPush.push({ contentTopic: CONTENT_TOPIC, payload: Uint8Array.of(1) })
        expect(await push()).to.include({ status: 'published' })
        const tail = follow(store, { contentTopics: [CONTENT_TOPIC] })[Symbol.asyncIterator]()
        const calls = [
          ...Array.from({ length: 50 }, push),
          tail.next(),
          store.last({ contentTopics: [CONTENT_TOPIC] }, 5),
          node.ready('sync')
        ].map((call) => call.catch((error: Error) => error))
        const { left } = counts
        expect(left().sockets).to.be.at.least(1)
        expect(left().timers).to.be.at.least(1)
        await node.close()
        await Promise.all(calls)
        expect(left()).to.deep.equal({ timers: 0, sockets: 0, listeners: 0 })
      } finally {
        counts.undo()
      }
    }).retries(2) // other code in the page may start something in the meantime; a real leak fails every attempt
  })
}
