import { spawnSync } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import type { Browser, Page } from 'playwright-core'
import { isRoot } from '../../helpers/browsers.ts'

const NICENESS = '-10'

/** Returns the process id of a browser. Playwright gives it a session and a process group of its own, which have the same id. */
export async function findProcessId(browser: Browser): Promise<number> {
  const tools = await browser.newBrowserCDPSession()
  const { processInfo } = await tools.send('SystemInfo.getProcessInfo')
  return processInfo.find(({ type }) => type === 'browser')!.id
}

/**
 * Lets a page go first on a busy machine, if we have the right to. A proof that takes over 20 s is useless, and a page that gets a
 * tenth of a core needs that long.
 */
export async function letGoFirst(page: Page): Promise<void> {
  if (!isRoot) {
    return
  }
  const id = String(await findProcessId(page.context().browser()!))
  // Linux may share the cores among sessions first, and only then among their threads.
  await writeFile(`/proc/${id}/autogroup`, NICENESS).catch(() => undefined)
  // `nice` is not enough, because Chromium gives each new thread a priority.
  page.on('worker', () => spawnSync('renice', ['-n', NICENESS, '-g', id]))
}
