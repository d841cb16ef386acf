import { expect } from 'chai'
import { delay, until, withDeadline, withSignals } from '../../../../src/base/lib/async/deadline.ts'
import { Listeners } from '../../../../src/base/lib/listeners.ts'
import { caught, countedSignal, withCountedTimers } from '../../../node/helpers/caught.ts'

const never = (): Promise<never> => new Promise(() => undefined)

describe('withSignals', () => {
  it('resolves with the result of the function, and removes its listeners', async () => {
    const one = countedSignal()
    const two = countedSignal()
    const during = await withSignals([one.signal, undefined, two.signal], async () => [
      one.listeners(),
      two.listeners()
    ])
    expect(during).to.deep.equal([1, 1])
    expect([one.listeners(), two.listeners()]).to.deep.equal([0, 0])
  })

  it('rejects with the abort reason itself, whatever its type', async () => {
    for (const reason of [new Error('mine'), 'a string', { any: 'thing' }]) {
      const controller = new AbortController()
      const running = withSignals([new AbortController().signal, controller.signal], never)
      controller.abort(reason)
      const got: unknown = await running.catch((error: unknown) => error)
      expect(got).to.equal(reason)
    }
  })

  it('rejects in the same turn as the abort, even if the function is still running', async () => {
    const controller = new AbortController()
    let settled = false
    const running = withSignals([controller.signal], never).catch(() => {
      settled = true
    })
    controller.abort()
    for (let microtask = 0; microtask < 5; microtask++) {
      await Promise.resolve()
    }
    expect(settled).to.equal(true)
    await running
  })

  it('aborts the signal of the function with the same reason', async () => {
    const controller = new AbortController()
    const reason = new Error('mine')
    let inner: AbortSignal | undefined
    const running = withSignals([controller.signal], (signal) => {
      inner = signal
      return never()
    })
    controller.abort(reason)
    await caught(running)
    expect(inner?.reason).to.equal(reason)
  })

  it('does not run the function or add a listener if a signal is already aborted', async () => {
    const first = countedSignal()
    const reason = new Error('before')
    let ran = false
    const error = await caught(
      withSignals([first.signal, AbortSignal.abort(reason)], async () => {
        ran = true
      })
    )
    expect(error).to.equal(reason)
    expect(ran).to.equal(false)
    expect(first.listeners()).to.equal(0)
  })

  it('removes its listeners if the function throws, synchronously or later', async () => {
    const { signal, listeners } = countedSignal()
    const broken = new Error('broken')
    const throwing: (() => Promise<never>)[] = [
      () => {
        throw broken
      },
      () => Promise.reject(broken)
    ]
    for (const run of throwing) {
      expect(await caught(withSignals([signal], run))).to.equal(broken)
      expect(listeners()).to.equal(0)
    }
  })

  it('handles a rejection that follows the abort', async () => {
    const controller = new AbortController()
    const late = Promise.withResolvers<void>()
    const running = withSignals([controller.signal], () => late.promise)
    controller.abort()
    await caught(running)
    late.reject(new Error('late'))
    // an unhandled rejection fails the run
    await new Promise((resolve) => setTimeout(resolve, 0))
  })

  it('ignores an abort after the function has settled', async () => {
    const controller = new AbortController()
    let inner: AbortSignal | undefined
    expect(
      await withSignals([controller.signal], async (signal) => {
        inner = signal
        return 7
      })
    ).to.equal(7)
    controller.abort()
    expect(inner?.aborted).to.equal(false)
  })
})

describe('withDeadline', () => {
  it('rejects with a TimeoutError that names the operation, and clears its timer', async () => {
    await withCountedTimers(
      async (pending) => {
        const { signal, listeners } = countedSignal()
        const error = await caught(withDeadline('push', { signal, timeoutMs: 1.5 }, 10_000, never))
        expect(error).to.include({ code: 'ERR_TIMEOUT', operation: 'push', timeoutMs: 1.5 })
        expect([pending(), listeners()]).to.deep.equal([0, 0])
      },
      (ms) => ms === 1.5
    )
  })

  it('uses the default if no timeout is given', async () => {
    expect(await caught(withDeadline('push', {}, 1, never))).to.include({ timeoutMs: 1 })
  })

  it('clears its timer however the function ends', async () => {
    await withCountedTimers(async (pending) => {
      const during = await withDeadline('push', {}, 10_000, async () => pending())
      expect(during).to.equal(1)
      await caught(withDeadline('push', {}, 10_000, () => Promise.reject(new Error('no'))))
      await caught(withDeadline('push', { signal: AbortSignal.abort() }, 10_000, never))
      expect(pending()).to.equal(0)
    })
  })

  it('starts no timer for Infinity or for more than the maximum delay of a timer', async () => {
    await withCountedTimers(async (pending) => {
      for (const timeoutMs of [Infinity, 2 ** 31]) {
        expect(await withDeadline('push', { timeoutMs }, 1, async () => pending())).to.equal(0)
      }
    })
  })

  it('rejects an invalid timeout or signal before it runs the function', async () => {
    let ran = 0
    const run = async (): Promise<void> => {
      ran++
    }
    for (const timeoutMs of [0, -1, Number.NaN, '5' as never, null as never]) {
      const error = await caught(withDeadline('push', { timeoutMs }, 1, run))
      expect(error, String(timeoutMs)).to.include({
        code: 'ERR_INVALID_ARGUMENT',
        parameter: 'timeoutMs'
      })
    }
    for (const signal of [new AbortController() as never, null as never, {} as never]) {
      const error = await caught(withDeadline('push', { signal }, 1, run))
      expect(error).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'signal' })
    }
    expect(ran).to.equal(0)
  })
})

describe('delay', () => {
  it('rejects early with the abort reason, and removes its timer and listener', async () => {
    await withCountedTimers(async (pending) => {
      const counted = countedSignal()
      const waiting = delay(10_000, counted.signal)
      expect([pending(), counted.listeners()]).to.deep.equal([1, 1])
      const reason = new Error('enough')
      counted.abort(reason)
      expect(await caught(waiting)).to.equal(reason)
      expect([pending(), counted.listeners()]).to.deep.equal([0, 0])
    })
  })

  it('only waits for the signal if the delay exceeds the maximum of a timer', async () => {
    await withCountedTimers(async (pending) => {
      for (const ms of [2 ** 31, Infinity]) {
        const controller = new AbortController()
        const waiting = delay(ms, controller.signal)
        expect(pending()).to.equal(0)
        controller.abort(new Error('enough'))
        await caught(waiting)
      }
    })
  })
})

/** An event source that counts its listeners. */
function changing() {
  const listeners = new Listeners<void>()
  let count = 0
  return {
    count: () => count,
    changed: () => listeners.emit(),
    onChange: (listener: () => void) => {
      count++
      const end = listeners.add(listener)
      return () => {
        count--
        end()
      }
    }
  }
}

describe('until', () => {
  it('resolves immediately if the condition holds', async () => {
    const state = changing()
    await until(state, () => true, new AbortController().signal)
    expect(state.count()).to.equal(0)
  })

  it('resolves after the change that satisfies the condition, and removes its listener', async () => {
    const state = changing()
    const { signal, listeners } = countedSignal()
    let isThere = false
    let isOver = false
    const waiting = until(state, () => isThere, signal).then(() => {
      isOver = true
    })
    state.changed()
    await new Promise((resolve) => setTimeout(resolve))
    expect(isOver).to.equal(false)
    isThere = true
    state.changed()
    await waiting
    expect([state.count(), listeners()]).to.deep.equal([0, 0])
  })

  it('rejects with the abort reason, and removes its listener', async () => {
    const state = changing()
    const counted = countedSignal()
    const waiting = caught(until(state, () => false, counted.signal))
    const reason = new Error('mine')
    counted.abort(reason)
    expect(await waiting).to.equal(reason)
    expect([state.count(), counted.listeners()]).to.deep.equal([0, 0])
  })
})
