import { performance } from 'node:perf_hooks'
import { Resources } from '../../service-node/test/helpers/resources.ts'

/**
 * Returns an `it` for tests that mostly wait in real time. They all start when the first one does, and each gets its own resources.
 * So only their suite can be `[slow]` or `[long]`.
 */
export function sideBySide(timeoutMs: number) {
  const tests: (() => void)[] = []
  const running: Promise<unknown>[] = []
  after(async function () {
    this.timeout(timeoutMs)
    await Promise.allSettled(running)
  })
  return (title: string, test: (resources: Resources) => Promise<void>): void => {
    const index = tests.length
    tests.push(() => {
      const resources = new Resources()
      running[index] = test(resources).finally(() => resources.release())
      running[index].catch(() => {})
    })
    it(title, async function () {
      this.timeout(timeoutMs)
      for (const start of tests.splice(0)) {
        start()
        await untilCalm()
        this.timeout(timeoutMs) // Starting the others does not count against this test.
      }
      await running[index]
    })
  }
}

/** Spreads the handshakes. If they pile up on a busy machine, they run into libp2p's time limits. */
async function untilCalm(): Promise<void> {
  const endMs = performance.now() + 3000
  for (let isBusy = true; isBusy && performance.now() < endMs;) {
    const before = performance.eventLoopUtilization()
    await new Promise((resolve) => setTimeout(resolve, 200))
    isBusy = performance.eventLoopUtilization(before).utilization > 0.7
  }
}
