import { AsyncLocalStorage } from 'node:async_hooks'
import { ClosedError, StorageFullError } from 'waku-light/errors'
import { memoryStorage, type OutboxStorage } from 'waku-light/outbox'
import type { ArrivalEvent, ChannelArchive } from '../../../src/extras/archive/channel-archive.ts'
import { createMemoryChannelArchive } from '../../../src/extras/archive/memory-channel-archive.ts'
import { createDeletedError, type Sessions } from '../../../src/extras/channel/session/session.ts'
import type { ChannelStorage } from '../../../src/extras/channel/session/stores.ts'
import type { TabLocks } from '../../../src/extras/lib/locks.ts'
import type { Random } from '../../fuzz/random.ts'
import type { FakeClock } from '../../helpers/fake-clock.ts'

/** Messages that a walk through an archive reads at once. */
const BATCH = 8

/** The tab whose code is running. */
const running = new AsyncLocalStorage<Tab>()

/** A browser profile: what survives a crash of its tabs. */
export class Browser {
  readonly name: string
  readonly time: FakeClock
  /** How far its clock is ahead. */
  clockMs = 0
  isOffline = false
  /** The archive takes no more messages. */
  isFull = false
  /** While {@link isFull}, marks, receipts and the outbox cannot be written either. */
  failsAllWrites = false
  /** How store nodes treat its queries. */
  storeAccess: 'open' | 'silent' | 'forbidden' = 'open'
  /** How long the archive takes for each call. */
  archiveMs = 0
  archive = createMemoryChannelArchive()
  outbox = memoryStorage()
  readonly locks = new LockManager()
  readonly channels = new Set<FakeBroadcastChannel>()
  readonly tabs = new Set<Tab>()
  /** The tab that is writing to the archive. */
  writer: Tab | undefined

  constructor(name: string, time: FakeClock) {
    this.name = name
    this.time = time
  }

  /** @param crashAfter - the number of tasks after which the tab crashes */
  openTab(crashAfter = Number.POSITIVE_INFINITY): Tab {
    const tab = new Tab(this, crashAfter)
    this.tabs.add(tab)
    return tab
  }

  /** Deletes the databases. Tabs that have them open can no longer use them. */
  wipe(): void {
    this.archive = createMemoryChannelArchive()
    this.outbox = memoryStorage()
  }
}

/**
 * A tab runs one task after the other: timers, and the results of storage and network. It can crash or freeze between two of them.
 */
export class Tab {
  readonly browser: Browser
  readonly sessions: Sessions = new Map()
  isDead = false
  /** Makes the tab hidden, and lets its timers fire only at multiples of this time. */
  throttleMs = 0
  /** The number of tasks that have run. */
  tasks = 0
  /** The tab crashes after this many tasks. */
  tasksLeft: number
  #isFrozen = false
  readonly #waiting: (() => void)[] = []
  readonly #planned: { readonly afterTask: number; readonly code: () => void }[] = []

  constructor(browser: Browser, crashAfter: number) {
    this.browser = browser
    this.tasksLeft = crashAfter
  }

  /** Runs a function as code of this tab. */
  run<T>(code: () => T): T {
    return running.run(this, code)
  }

  /** Runs a task after the tasks that are already queued. */
  queue(task: () => void): void {
    this.browser.time.after(0, () => this.runTask(task))
  }

  runTask(task: () => void): void {
    if (this.#isFrozen) {
      this.#waiting.push(task)
    } else if (!this.isDead && this.tasksLeft-- <= 0) {
      this.crash()
    } else if (!this.isDead) {
      const index = this.#planned.findIndex(({ afterTask }) => afterTask <= this.tasks)
      if (index >= 0) {
        this.#planned.splice(index, 1).forEach(({ code }) => this.run(code))
      }
      this.tasks++
      this.run(task)
    }
  }

  /** Runs a function when this many more tasks have run, just before the next one. */
  afterTasks(count: number, code: () => void): void {
    this.#planned.push({ afterTask: this.tasks + count, code })
  }

  /** Starts an operation outside of the tab, which gets the result in a task of its own. */
  async wait<T>(operation: () => Promise<T>): Promise<T> {
    return await new Promise<T>((resolve, reject) => {
      operation().then(
        (result) => this.queue(() => resolve(result)),
        (error: Error) => this.queue(() => reject(error))
      )
    })
  }

  crash(): void {
    this.isDead = true
    this.browser.tabs.delete(this)
    this.browser.locks.release(this)
    for (const channel of this.browser.channels) {
      if (channel.tab === this) {
        channel.close()
      }
    }
  }

  freeze(ms: number): void {
    this.#isFrozen = true
    this.browser.time.after(ms, () => {
      this.#isFrozen = false
      this.#waiting.splice(0).forEach((task) => this.queue(task))
    })
  }

  readonly openStorage = async (): ReturnType<ChannelStorage['open']> =>
    await this.wait(async () => ({ archive: this.#openArchive(), outbox: this.#openOutbox() }))

  #refusal(): Promise<never> | undefined {
    const { isFull, failsAllWrites } = this.browser
    return isFull && failsAllWrites ? Promise.reject(new StorageFullError()) : undefined
  }

  #openArchive(): ChannelArchive {
    const { archive } = this.browser
    const removers: (() => void)[] = []
    let isClosed = false
    const wait = async <T>(operation: () => Promise<T>): Promise<T> => {
      if (isClosed) {
        throw new ClosedError('the archive')
      }
      if (archive !== this.browser.archive) {
        throw createDeletedError()
      }
      if (this.browser.archiveMs > 0) {
        await this.wait(() => this.browser.time.sleep(this.browser.archiveMs))
      }
      return await this.wait(operation)
    }
    async function* walk<T>(all: AsyncGenerator<T>): AsyncGenerator<T> {
      for (let batch: T[] | undefined; batch?.length !== 0;) {
        batch = await wait(() => take(all, BATCH))
        yield* batch
      }
    }
    const listen = <Event extends unknown[]>(
      add: (listener: (...event: Event) => void) => () => void,
      listener: (...event: Event) => void
    ): (() => void) => {
      const remove = add((...event) => {
        const { writer = this } = this.browser
        const tell = (): void => this.queue(() => !isClosed && listener(...event))
        if (writer === this) {
          tell()
        } else {
          writer.queue(tell) // If the writer crashes first, other tabs are not notified.
        }
      })
      removers.push(remove)
      return remove
    }
    return {
      putMany: (...args) =>
        wait(() => {
          if (this.browser.isFull) {
            return Promise.reject(new StorageFullError())
          }
          this.browser.writer = this
          const putting = archive.putMany(...args)
          this.browser.writer = undefined
          return putting
        }),
      has: (...args) => wait(() => archive.has(...args)),
      get: (...args) => wait(() => archive.get(...args)),
      walk: (...args) => walk(archive.walk(...args)),
      walkKeys: (...args) => walk(archive.walkKeys(...args)),
      count: (...args) => wait(() => archive.count(...args)),
      getCoverage: (...args) => wait(() => archive.getCoverage(...args)),
      getMark: (...args) => wait(() => archive.getMark(...args)),
      setMark: (...args) => wait(() => this.#refusal() ?? archive.setMark(...args)),
      reserveBytes: archive.reserveBytes,
      receipts: (...args) => wait(() => archive.receipts(...args)),
      findReceipts: (...args) => wait(() => archive.findReceipts(...args)),
      updateReceipts: (...args) => wait(() => this.#refusal() ?? archive.updateReceipts(...args)),
      lastSeq: (...args) => wait(() => archive.lastSeq(...args)),
      getMarks: (...args) => wait(() => archive.getMarks(...args)),
      // As in IndexedDB, only the tab that has written gets the messages.
      onArrival: (listener) =>
        listen<ArrivalEvent>(
          (tell) =>
            archive.onArrival((topic, receipts, messages) =>
              tell(topic, receipts, this.browser.writer === this ? messages : undefined)
            ),
          listener
        ),
      onAdd: (listener) => listen(archive.onAdd, listener),
      onConfirm: (listener) => listen(archive.onConfirm, listener),
      close: async () => {
        isClosed = true
        removers.forEach((remove) => remove())
      }
    }
  }

  #openOutbox(): OutboxStorage {
    const { outbox } = this.browser
    const wait = <T>(operation: () => Promise<T>): Promise<T> =>
      this.wait(() =>
        outbox === this.browser.outbox ? operation() : Promise.reject(createDeletedError())
      )
    return {
      ...outbox,
      add: (...args) => wait(() => this.#refusal() ?? outbox.add(...args)),
      put: (...args) => wait(() => this.#refusal() ?? outbox.put(...args)),
      entries: () => wait(() => outbox.entries()),
      entry: (id) => wait(() => outbox.entry(id)),
      message: (id) => wait(() => outbox.message(id)),
      remove: (ids) => wait(() => outbox.remove(ids)),
      close: async () => {}
    }
  }
}

async function take<T>(all: AsyncGenerator<T>, count: number): Promise<T[]> {
  const batch: T[] = []
  while (batch.length < count) {
    const next = await all.next()
    if (next.done) {
      break
    }
    batch.push(next.value)
  }
  return batch
}

interface Lock {
  readonly tab: Tab
  readonly name: string
  readonly isShared: boolean
  readonly start: () => void
  readonly steal: () => void
}

/** The Web Locks of a browser. */
class LockManager {
  readonly #held = new Set<Lock>()
  readonly #waiting = new Set<Lock>()

  of(tab: Tab): TabLocks {
    return {
      query: () => tab.wait(async () => ({ held: [...this.#held] })),
      request: (name, { mode, steal, signal }, callback) =>
        new Promise((resolve, reject) => {
          const lock: Lock = {
            tab,
            name,
            isShared: mode === 'shared',
            start: () =>
              tab.queue(() => {
                callback({ name })
                  .then(resolve, reject)
                  .finally(() => this.#remove(lock))
              }),
            steal: () => tab.queue(() => reject(new DOMException('stolen', 'AbortError')))
          }
          signal?.addEventListener('abort', () => {
            if (this.#waiting.delete(lock)) {
              reject(signal.reason as Error)
              this.#grant()
            }
          })
          if (signal?.aborted) {
            reject(signal.reason as Error)
          } else if (steal) {
            for (const other of [...this.#held].filter((one) => one.name === name)) {
              this.#held.delete(other)
              other.steal()
            }
            this.#held.add(lock)
            lock.start()
          } else {
            this.#waiting.add(lock)
            this.#grant()
          }
        })
    }
  }

  /** Whether a tab holds a lock, or waits for one. */
  isUsedBy(tab: Tab): boolean {
    return [...this.#held, ...this.#waiting].some((lock) => lock.tab === tab)
  }

  /** Releases the locks of a crashed tab. */
  release(tab: Tab): void {
    for (const lock of [...this.#held, ...this.#waiting]) {
      if (lock.tab === tab) {
        this.#remove(lock)
      }
    }
  }

  #remove(lock: Lock): void {
    this.#held.delete(lock)
    this.#waiting.delete(lock)
    this.#grant()
  }

  #grant(): void {
    const before = [...this.#held]
    for (const lock of this.#waiting) {
      if (before.every(({ name, isShared }) => name !== lock.name || (isShared && lock.isShared))) {
        this.#waiting.delete(lock)
        this.#held.add(lock)
        lock.start()
      }
      before.push(lock)
    }
  }
}

/** Connects the tabs of a browser. */
class FakeBroadcastChannel {
  readonly name: string
  readonly tab: Tab
  onmessage: ((event: { readonly data: unknown }) => void) | null = null

  constructor(name: string) {
    this.name = name
    this.tab = currentTab()
    this.tab.browser.channels.add(this)
  }

  postMessage(message: unknown): void {
    for (const other of this.tab.browser.channels) {
      if (other !== this && other.name === this.name) {
        const data: unknown = structuredClone(message)
        other.tab.queue(() => other.onmessage?.({ data }))
      }
    }
  }

  close(): void {
    this.onmessage = null
    this.tab.browser.channels.delete(this)
  }
}

function currentTab(): Tab {
  const tab = running.getStore()
  if (tab === undefined) {
    throw new Error('no tab is running')
  }
  return tab
}

/** Replaces the clocks, the timers, the randomness and `BroadcastChannel` for all code that runs in a {@link Tab}. */
export function simulateGlobals(time: FakeClock, random: Random): () => void {
  const startMs = time.nowMs
  const setTimer = (callback: () => void, ms = 0): Timer => {
    const tab = running.getStore()
    const timer = { isCleared: false, unref: () => timer, clear: () => {} }
    const fire = (): void => {
      if (!timer.isCleared) {
        callback()
      }
    }
    const step = tab?.throttleMs || 1
    const cancel = time.after(
      Math.ceil((time.nowMs + Math.ceil(ms)) / step) * step - time.nowMs,
      tab === undefined ? fire : () => tab.runTask(fire)
    )
    timer.clear = () => {
      timer.isCleared = true
      cancel()
    }
    return timer
  }
  const setRepeating = (callback: () => void, ms: number): Timer => {
    const fire = (): void => {
      next = setTimer(fire, ms)
      callback()
    }
    let next = setTimer(fire, ms)
    const timer: Timer = { unref: () => timer, clear: () => next.clear() }
    return timer
  }
  const clearTimer = (timer?: Partial<Timer>): void => timer?.clear?.()
  const restore = [
    replace(globalThis, 'setTimeout', setTimer),
    replace(globalThis, 'clearTimeout', clearTimer),
    replace(globalThis, 'setInterval', setRepeating),
    replace(globalThis, 'clearInterval', clearTimer),
    replace(globalThis, 'BroadcastChannel', FakeBroadcastChannel),
    replace(globalThis, 'document', {
      addEventListener: () => {},
      get visibilityState() {
        return running.getStore()?.throttleMs ? 'hidden' : 'visible'
      }
    }),
    replace(Error, 'stackTraceLimit', 0), // Most of the time would be spent on stacks that nobody reads.
    replace(Date, 'now', () => time.nowMs + (running.getStore()?.browser.clockMs ?? 0)),
    replace(performance, 'now', () => time.nowMs - startMs),
    replace(Math, 'random', () => random.next()),
    replace(crypto, 'getRandomValues', (array: Uint8Array) => {
      array.set(random.bytes(array.length))
      return array
    })
  ]
  return () => restore.forEach((run) => run())
}

interface Timer {
  unref(): Timer
  clear(): void
}

function replace(target: object, name: string, value: unknown): () => void {
  const own = Object.getOwnPropertyDescriptor(target, name)
  Object.defineProperty(target, name, { value, configurable: true, writable: true })
  return () => {
    if (own === undefined) {
      Reflect.deleteProperty(target, name)
    } else {
      Object.defineProperty(target, name, own)
    }
  }
}
