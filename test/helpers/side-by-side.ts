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
        await new Promise((resolve) => setTimeout(resolve, 200)) // spreads the handshakes
      }
      await running[index]
    })
  }
}
