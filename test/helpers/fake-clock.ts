import { createClock } from '@sinonjs/fake-timers'

const { setInterval, clearTimeout, setImmediate } = globalThis
const realNow = performance.now.bind(performance)

const FAST_SPEED = 20
/** The most real time that one step of a fast clock accounts for. A longer stall of the machine stops the clock. */
const MAX_STEP_MS = 50
const MAX_TIMER_MS = 2 ** 31 - 1
/** Not zero, so that a reading is neither falsy nor equal to a duration. */
const MONOTONIC_START_MS = 1_000_000

export interface FakeClockOptions {
  /** The wall time at the start. Default: the real time. */
  readonly startMs?: number | undefined
  /**
   * - `manual`, the default: time passes only when the test says so.
   * - `auto`: time skips to the next timer whenever all promises have settled.
   * - `fast`: time runs twenty times faster than real time while the clock is installed. For tests that wait for
   *   sockets or IndexedDB, which `auto` would overtake. It moves in steps, and promises settle only between those.
   */
  readonly mode?: 'manual' | 'auto' | 'fast' | undefined
}

/** Installs a clock for each test of a suite. It starts anew in each test. */
export function useFakeClock(options?: FakeClockOptions): FakeClock {
  const clock = new FakeClock(options)
  beforeEach(() => {
    clock.reset()
    clock.install()
  })
  afterEach(() => clock.uninstall())
  return clock
}

/** Restores `Date.now` after each test of a suite, so that a test can replace it and keep the real timers. */
export function restoreWallClock(): void {
  const { now } = Date
  afterEach(() => void (Date.now = now))
}

/** A wall clock, a monotonic clock and timers, for Node and browsers. Inject its functions, or install it. */
export class FakeClock {
  /** The duration of each call of {@link sleep}, in order. */
  readonly pauses: number[] = []
  readonly #options: FakeClockOptions
  readonly #timers = createClock(MONOTONIC_START_MS)
  /** Timers that are too long to ever fire. */
  readonly #endless = new Set<object>()
  /** Calls of WebCrypto and reads of blobs that have not finished. */
  readonly #work = new Set<Promise<unknown>>()
  readonly #restore: (() => void)[] = []
  #wallOffsetMs = 0
  #isSkipping = false
  /** Changes when the clock is reset or uninstalled, which ends the loops that move it. */
  #epoch = 0

  constructor(options: FakeClockOptions = {}) {
    this.#options = options
    this.reset()
  }

  /** The wall time. Setting it moves neither the monotonic clock nor the timers, as when a user sets the clock. */
  get nowMs(): number {
    return this.#timers.now + this.#wallOffsetMs
  }

  set nowMs(ms: number) {
    this.#wallOffsetMs = ms - this.#timers.now
  }

  /** The number of running timers. */
  get timers(): number {
    return this.#timers.countTimers() + this.#endless.size
  }

  /** Like `Date.now`. */
  readonly now = (): number => this.nowMs

  /** Like `performance.now`. */
  readonly monotonicNow = (): number => this.#timers.now

  /** Resolves after this time, or rejects with the signal's reason. */
  readonly sleep = async (ms: number, signal?: AbortSignal): Promise<void> => {
    signal?.throwIfAborted()
    this.pauses.push(ms)
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const onAbort = (): void => {
      cancel()
      reject(signal?.reason as Error)
    }
    const cancel = this.after(ms, () => {
      signal?.removeEventListener('abort', onAbort)
      resolve()
    })
    signal?.addEventListener('abort', onAbort, { once: true })
    await promise
  }

  /** The filter client's `platform` option. Its `random` makes every random pause as long as possible. */
  readonly platform = { now: this.now, sleep: this.sleep, random: (): number => 1 }

  /** Like `setTimeout`, but returns a function that clears the timer. A timer of more than 24 days never fires. */
  after(ms: number, fire: () => void): () => void {
    if (ms > MAX_TIMER_MS) {
      const timer = {}
      this.#endless.add(timer)
      return () => void this.#endless.delete(timer)
    }
    const timer = this.#start('setTimeout', fire, ms)
    return () => this.#timers.clearTimeout(timer)
  }

  /** Lets time pass. Fires the timers in order, and lets all promises settle before and after each. */
  async pass(ms: number): Promise<void> {
    const epoch = this.#epoch
    const endMs = this.#timers.now + ms
    for (await this.#settle(); epoch === this.#epoch; await this.#settle()) {
      if (this.#nextTimerMs > endMs) {
        this.#timers.now = Math.max(this.#timers.now, endMs)
        return
      }
      this.#timers.next()
    }
  }

  /** Lets time pass until this wall time. */
  runUntil(wallMs: number): Promise<void> {
    return this.pass(wallMs - this.nowMs)
  }

  /** Resolves once the next timer is due in exactly this time. For code that waits for real I/O before it sleeps. */
  async untilTimerIn(ms: number): Promise<void> {
    do {
      await this.#settle()
    } while (this.#nextTimerMs !== this.#timers.now + ms)
  }

  /** Moves both clocks at once, as when a page was frozen. Overdue timers fire late, before this returns. */
  jump(ms: number): void {
    this.#timers.jump(ms)
  }

  /** Drops all timers and recorded pauses, and goes back to the start. */
  reset(): void {
    this.#stop()
    this.#timers.reset()
    this.#endless.clear()
    this.#work.clear()
    this.pauses.length = 0
    this.nowMs = this.#options.startMs ?? Date.now()
  }

  /**
   * Replaces `setTimeout`, `setInterval`, `performance.now` and `Date.now`, but not `new Date()` or `AbortSignal.timeout`.
   * Except in the mode `fast`, time then stands still while WebCrypto works or a blob is read.
   */
  install(): this {
    for (const name of ['setTimeout', 'setInterval'] as const) {
      this.#replace(
        globalThis,
        name,
        (run: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) =>
          this.#start(name, () => run(...args), ms)
      )
    }
    const clear = (timer: never): void =>
      this.#timers.timers?.has(Number(timer))
        ? this.#timers.clearTimeout(timer)
        : clearTimeout(timer)
    this.#replace(globalThis, 'clearTimeout', clear)
    this.#replace(globalThis, 'clearInterval', clear)
    this.#replace(Date, 'now', this.now)
    this.#replace(performance, 'now', this.monotonicNow)
    this.#waitFor(Blob.prototype, 'arrayBuffer')
    for (const name of ['importKey', 'encrypt', 'decrypt', 'digest']) {
      this.#waitFor(crypto.subtle, name)
    }
    if (this.#options.mode === 'fast') {
      this.#runFast()
    }
    return this
  }

  /** Restores the globals and stops the clock. */
  uninstall(): void {
    this.#stop()
    for (const restore of this.#restore.splice(0).reverse()) {
      restore()
    }
  }

  get #nextTimerMs(): number {
    return this.#timers.timerHeap?.peek()?.callAt ?? Infinity
  }

  #stop(): void {
    this.#epoch++
    this.#isSkipping = false
  }

  #start(kind: 'setTimeout' | 'setInterval', fire: () => void, ms: number) {
    this.#timers.duringTick = false // Otherwise a timer of 0 ms takes 1 ms if another timer starts it.
    const timer = this.#timers[kind](fire, Math.ceil(ms))
    if (this.#options.mode === 'auto' && !this.#isSkipping) {
      this.#skip().catch(throwUncaught)
    }
    return timer
  }

  async #skip(): Promise<void> {
    const epoch = this.#epoch
    this.#isSkipping = true
    for (await this.#settle(); epoch === this.#epoch; await this.#settle()) {
      if (this.#timers.countTimers() === 0) {
        this.#isSkipping = false
        return
      }
      this.#timers.next()
    }
  }

  #runFast(): void {
    let lastMs = realNow()
    const stepping = setInterval(() => {
      const stepMs = Math.min(realNow() - lastMs, MAX_STEP_MS)
      lastMs = realNow()
      this.#timers.tick(Math.round(stepMs * FAST_SPEED))
    }, 2)
    this.#restore.push(() => clearTimeout(stepping))
  }

  #settle(): Promise<void> {
    return new Promise((resolve) => {
      const check = (): void =>
        this.#work.size === 0
          ? resolve()
          : void Promise.allSettled(this.#work).then(() => queueTask(check))
      queueTask(check)
    })
  }

  #waitFor(owner: object, name: string): void {
    const original = Reflect.get(owner, name) as (...args: unknown[]) => Promise<unknown>
    const work = this.#work
    this.#replace(owner, name, function (this: unknown, ...args: unknown[]) {
      const result = original.apply(this, args).finally(() => work.delete(result))
      work.add(result)
      return result
    })
  }

  #replace(owner: object, name: string, value: unknown): void {
    const own = Object.getOwnPropertyDescriptor(owner, name)
    Object.defineProperty(owner, name, { value, configurable: true, writable: true })
    this.#restore.push(() =>
      own === undefined
        ? Reflect.deleteProperty(owner, name)
        : Object.defineProperty(owner, name, own)
    )
  }
}

/** Fails the running test, as an error in a real timer does. */
function throwUncaught(error: unknown): void {
  queueMicrotask(() => {
    throw error
  })
}

let channel: MessageChannel | undefined
const waiting: (() => void)[] = []

/** Runs a function after all pending promise callbacks. Browsers would delay a timer by 4 ms, but not a message. */
function queueTask(run: () => void): void {
  if (setImmediate !== undefined) {
    setImmediate(run)
    return
  }
  if (channel === undefined) {
    channel = new MessageChannel()
    channel.port1.onmessage = () => waiting.shift()?.()
  }
  waiting.push(run)
  channel.port2.postMessage(null)
}
