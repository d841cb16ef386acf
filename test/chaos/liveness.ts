// A channel that says `live` without an error must show a pushed message soon. This is checked on a healthy network, where every message
// is pushed, after each fault of a tab or its storage.
import { setTimeout as delay } from 'node:timers/promises'
import type { Random } from '../fuzz/random.ts'
import { waitFor } from '../helpers/wait-for.ts'
import type * as channelPage from './channel-page.ts'
import { shuffle } from './clients.ts'
import type { Writer } from './writer.ts'

/** A global variable in the pages. */
declare const page: typeof channelPage

const PUSHED_MS = 5_000
const AFTER_FREEZE_MS = 15_000

/**
 * Returns the violations of that rule.
 *
 * @param tabs - two tabs of one browser
 * @param author - a page of another browser
 */
export async function checkLiveness(
  tabs: readonly [Writer, Writer],
  author: Writer,
  random: Random
): Promise<string[]> {
  const violations: string[] = []
  const publish = async (): Promise<string> => {
    const text = await author.send(random)
    await waitFor(`${text} to be published`, () =>
      ['published', 'stored'].some((status) => author.statuses.get(text)?.has(status))
    )
    return text
  }
  const expectShown = async (
    when: string,
    text: string,
    readers: readonly Writer[],
    limitMs: number
  ): Promise<void> => {
    const check = async ({ name, page: tab }: Writer): Promise<void> => {
      const fault = await tab.evaluate((args) => page.expectShown(...args), [
        text,
        limitMs
      ] as const)
      if (fault !== undefined) {
        violations.push(`${when}, ${name} lacks ${text}: ${fault}`)
      }
    }
    await Promise.all(readers.map(check))
  }
  const freeze = async (): Promise<void> => {
    const [first, second] = tabs
    const isFirst = await first.page.evaluate(() => page.isConnected())
    const [leader, other] = isFirst ? tabs : [second, first]
    await leader.setFrozen(true)
    const text = await publish()
    await expectShown('beside a frozen leader', text, [other], AFTER_FREEZE_MS)
    if (!(await other.page.evaluate(() => page.isConnected()))) {
      violations.push(`${other.name} has not taken over from the frozen leader`)
    }
    await leader.setFrozen(false)
    await expectShown('after its freeze', text, [leader], AFTER_FREEZE_MS)
  }
  const fill = async (): Promise<void> => {
    await Promise.all(tabs.map((tab) => tab.setFull(true)))
    await expectShown('with a full storage', await publish(), tabs, PUSHED_MS)
    await Promise.all(tabs.map((tab) => tab.setFull(false)))
  }
  const clear = async (): Promise<void> => {
    await tabs[0].clearSiteData()
    await expectShown('after the site data was cleared', await publish(), tabs, PUSHED_MS)
  }
  const recover = async (from: string): Promise<void> => {
    for (const { name, page: tab } of tabs) {
      await waitFor(`${name} to be live after the ${from}`, async () => {
        await delay(100)
        return await tab.evaluate(() => page.isHealthy())
      })
    }
    await expectShown(`after the ${from}`, await publish(), tabs, PUSHED_MS)
  }

  // With the default of one comparison a minute, only a push can be in time.
  for (const tab of tabs) {
    await tab.load({ comparesOften: false })
  }
  await recover('reload')
  for (const fault of shuffle(random, [freeze, fill, clear])) {
    await fault()
    await recover(fault.name)
  }
  return violations
}
