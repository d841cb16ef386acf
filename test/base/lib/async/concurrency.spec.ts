import { expect } from 'chai'
import {
  type Attempt,
  race,
  Semaphore,
  SharedTask
} from '../../../../src/base/lib/async/concurrency.ts'
import { caught, countedSignal, withCountedTimers } from '../../../node/helpers/caught.ts'

const { signal } = new AbortController()

describe('Semaphore', () => {
  it('runs tasks in order, and no more than its limit at a time', async () => {
    const semaphore = new Semaphore(3, 100)
    const order: number[] = []
    let running = 0
    let most = 0
    const tasks = Array.from({ length: 50 }, async (_, index) =>
      semaphore.run(async () => {
        order.push(index)
        most = Math.max(most, ++running)
        await Promise.resolve()
        running--
        return index
      }, signal)
    )
    expect(await Promise.all(tasks)).to.deep.equal(Array.from({ length: 50 }, (_, index) => index))
    expect(order).to.deep.equal([...order].sort((a, b) => a - b))
    expect(most).to.equal(3)
  })

  it('starts the next task after one fails', async () => {
    const semaphore = new Semaphore(1, 100)
    const failing = semaphore.run(() => Promise.reject(new Error('no')), signal)
    const next = semaphore.run(async () => 'ran', signal)
    expect((await caught(failing)).message).to.equal('no')
    expect(await next).to.equal('ran')
  })

  it('rejects with the abort reason if a queued task is aborted, and removes its listener', async () => {
    const semaphore = new Semaphore(1, 100)
    const first = Promise.withResolvers<void>()
    const running = semaphore.run(() => first.promise, signal)
    const counted = countedSignal()
    let ran = false
    const waiting = semaphore.run(async () => {
      ran = true
    }, counted.signal)
    const behind = semaphore.run(async () => 'ran', signal)
    const reason = new Error('mine')
    counted.abort(reason)
    expect(await caught(waiting)).to.equal(reason)
    expect(counted.listeners()).to.equal(0)
    first.resolve()
    await running
    expect(await behind).to.equal('ran')
    expect(ran).to.equal(false)
  })

  it('frees the slot of a task that is admitted and aborted in the same turn', async () => {
    const semaphore = new Semaphore(1, 100)
    const first = Promise.withResolvers<void>()
    const running = semaphore.run(() => first.promise, signal)
    const controller = new AbortController()
    const waiting = semaphore.run(async () => 'never', controller.signal)
    first.resolve()
    await running
    controller.abort(new Error('mine'))
    await waiting.catch(() => undefined)
    expect(await semaphore.run(async () => 'ran', signal)).to.equal('ran')

    const second = Promise.withResolvers<void>()
    const again = semaphore.run(() => second.promise, signal)
    const abortedFirst = new AbortController()
    const queued = semaphore.run(async () => 'never', abortedFirst.signal)
    second.promise.then(
      () => abortedFirst.abort(new Error('mine')),
      () => undefined
    )
    second.resolve()
    await again
    await queued.catch(() => undefined)
    expect(await semaphore.run(async () => 'ran', signal)).to.equal('ran')
  })

  it('rejects a task if the queue is full [RE-8]', async () => {
    const semaphore = new Semaphore(1, 2)
    const first = Promise.withResolvers<void>()
    const tasks = [0, 1, 2].map(() => semaphore.run(() => first.promise, signal))
    const error = await caught(semaphore.run(async () => undefined, signal))
    expect(error).to.include({ code: 'ERR_LIMIT_EXCEEDED', limit: 2 })
    first.resolve()
    await Promise.all(tasks)
  })

  it('does not run a task whose signal is already aborted', async () => {
    const reason = new Error('mine')
    let ran = false
    const task = new Semaphore(1, 2).run(async () => {
      ran = true
    }, AbortSignal.abort(reason))
    expect(await caught(task)).to.equal(reason)
    expect(ran).to.equal(false)
  })
})

/** A task that the test settles, with a list of its runs. */
function manual(): {
  readonly shared: SharedTask<string>
  readonly runs: { readonly signal: AbortSignal; readonly end: PromiseWithResolvers<string> }[]
} {
  const runs: { signal: AbortSignal; end: PromiseWithResolvers<string> }[] = []
  const shared = new SharedTask((inner) => {
    const end = Promise.withResolvers<string>()
    runs.push({ signal: inner, end })
    return end.promise
  })
  return { shared, runs }
}

describe('SharedTask', () => {
  it('runs once for concurrent callers, and again for later ones', async () => {
    const { shared, runs } = manual()
    const both = [shared.join(signal), shared.join(signal)]
    runs[0]?.end.resolve('one')
    expect(await Promise.all(both)).to.deep.equal(['one', 'one'])
    const next = shared.join(signal)
    runs[1]?.end.resolve('two')
    expect(await next).to.equal('two')
    expect(runs.map((run) => run.signal.aborted)).to.deep.equal([false, false])
  })

  it('rejects for all callers with the error of the task', async () => {
    const { shared, runs } = manual()
    const both = [shared.join(signal), shared.join(signal)]
    const broken = new Error('broken')
    runs[0]?.end.reject(broken)
    expect(await Promise.all(both.map(caught))).to.deep.equal([broken, broken])
    const next = shared.join(signal)
    runs[1]?.end.resolve('two')
    expect(await next).to.equal('two')
  })

  it('restarts for the remaining callers, and ignores the result of the aborted run', async () => {
    const { shared, runs } = manual()
    shared.restart()
    expect(runs).to.have.length(0)
    const both = [shared.join(signal), shared.join(signal)]
    shared.restart()
    expect(runs.map((run) => run.signal.aborted)).to.deep.equal([true, false])
    runs[0]?.end.resolve('late')
    const late = shared.join(signal)
    runs[1]?.end.resolve('anew')
    expect(await Promise.all([...both, late])).to.deep.equal(['anew', 'anew', 'anew'])
    expect(runs).to.have.length(2)

    const controller = new AbortController()
    const given = caught(shared.join(controller.signal))
    shared.restart()
    controller.abort(new Error('mine'))
    await given
    expect(runs.map((run) => run.signal.aborted)).to.deep.equal([true, false, true, true])
  })

  it('aborts when the last caller aborts', async () => {
    const { shared, runs } = manual()
    const [one, two] = [countedSignal(), countedSignal()]
    const waiting = [shared.join(one.signal), shared.join(two.signal)]
    const outcomes = Promise.all(waiting.map(caught))
    const reason = new Error('mine')
    one.abort(reason)
    expect(await caught(waiting[0] as Promise<string>)).to.equal(reason)
    expect(runs[0]?.signal.aborted).to.equal(false)
    two.abort(reason)
    expect(await outcomes).to.deep.equal([reason, reason])
    expect(runs[0]?.signal.aborted).to.equal(true)
    expect([one.listeners(), two.listeners()]).to.deep.equal([0, 0])

    const next = shared.join(signal)
    runs[0]?.end.reject(new Error('late'))
    runs[1]?.end.resolve('two')
    expect(await next).to.equal('two')
  })

  it('does not start if the signal is already aborted', async () => {
    const { shared, runs } = manual()
    const reason = new Error('mine')
    expect(await caught(shared.join(AbortSignal.abort(reason)))).to.equal(reason)
    expect(runs).to.have.length(0)
  })
})

/** Never passes during a test. */
const LONG_MS = 60_000

const fails =
  (message: string): Attempt<string> =>
  async () => {
    throw new Error(message)
  }

/** An attempt that stays pending, and its signal. */
function hanging(): {
  readonly start: Attempt<string>
  readonly signal: () => AbortSignal | undefined
} {
  let given: AbortSignal | undefined
  return {
    start: (signal) => {
      given = signal
      return new Promise(() => undefined)
    },
    signal: () => given
  }
}

describe('race', () => {
  it('starts the next attempt immediately if one fails, and none after a success', async () => {
    let started = 0
    const counting = (start: Attempt<string>): Attempt<string> => {
      return async (inner) => {
        started++
        return await start(inner)
      }
    }
    const starts = [fails('one'), fails('two'), async () => 'three', fails('four')].map(counting)
    expect(await race(starts, LONG_MS, signal)).to.equal('three')
    expect(started).to.equal(3)
  })

  it('starts the next attempt while one is pending, and aborts the losers', async () => {
    const [first, second] = [hanging(), hanging()]
    expect(await race([first.start, second.start, async () => 'three'], 1, signal)).to.equal(
      'three'
    )
    for (const loser of [first, second]) {
      expect(loser.signal()?.reason).to.include({ code: 'ERR_CONNECTION' })
    }
  })

  it('waits for a slow attempt if the others fail', async () => {
    const slow = Promise.withResolvers<string>()
    const racing = race([() => slow.promise, fails('two'), fails('three')], 0, signal)
    setTimeout(() => slow.resolve('one'), 10)
    expect(await racing).to.equal('one')
  })

  it('passes on the result of an attempt that succeeds after the race has ended', async () => {
    const dropped: string[] = []
    const late = Promise.withResolvers<string>()
    const starts: Attempt<string>[] = [() => late.promise, async () => 'two']
    expect(await race(starts, 0, signal, (value) => dropped.push(value))).to.equal('two')
    late.resolve('one')
    await late.promise
    await Promise.resolve()
    expect(dropped).to.deep.equal(['one'])
  })

  it('clears its timers', async () => {
    await withCountedTimers(async (pending) => {
      const before = pending()
      expect(await race([async () => 'one', fails('two')], LONG_MS, signal)).to.equal('one')
      await caught(race([fails('one'), fails('two')], LONG_MS, signal))
      expect(pending()).to.equal(before)
    })
  })

  it('rejects with all errors, in the order of the attempts', async () => {
    const error = await caught(race([fails('one'), fails('two')], LONG_MS, signal))
    expect(error).to.be.instanceOf(AggregateError)
    const { errors } = error as AggregateError
    expect(errors.map(({ message }) => message)).to.deep.equal(['one', 'two'])
    expect(((await caught(race([], LONG_MS, signal))) as AggregateError).errors).to.deep.equal([])
  })

  it('rejects with the abort reason, and aborts the running attempts', async () => {
    const counted = countedSignal()
    const { start, signal: given } = hanging()
    const racing = race([start], LONG_MS, counted.signal)
    const reason = new Error('mine')
    counted.abort(reason)
    expect(await caught(racing)).to.equal(reason)
    expect(given()?.reason).to.equal(reason)
    expect(counted.listeners()).to.equal(0)
    expect(await caught(race([start], LONG_MS, AbortSignal.abort(reason)))).to.equal(reason)
  })
})
