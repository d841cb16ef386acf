import { type BrowserContext, chromium, type Page } from 'playwright-core'
import { chromiumOptions } from '../../helpers/browsers.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { findProcessId, letGoFirst } from './browser-process.ts'

/** Two tabs of the app, in a profile that outlives its browser. */
export class TwoTabs {
  pages: Page[] = []
  readonly #profile: string
  readonly #url: string
  #context: BrowserContext | undefined

  constructor(profile: string, url: string) {
    this.#profile = profile
    this.#url = url
  }

  async open(): Promise<void> {
    this.#context = await chromium.launchPersistentContext(this.#profile, chromiumOptions())
    this.#context.setDefaultTimeout(150_000)
    this.pages = [await this.#context.newPage(), await this.#context.newPage()]
    await Promise.all(this.pages.map(letGoFirst))
    await this.#load((page) => page.goto(this.#url))
  }

  reload(): Promise<void> {
    return this.#load((page) => page.reload())
  }

  /** Ends the browser without a chance to save anything. */
  async kill(): Promise<void> {
    const browser = this.#context!.browser()!
    process.kill(-(await findProcessId(browser)), 'SIGKILL')
    await waitFor('the end of the browser', () => !browser.isConnected())
    await this.close()
  }

  evaluate<T>(code: string): Promise<T> {
    return this.pages[0]!.evaluate<T>(code)
  }

  /** Waits until both tabs show a message like this, so also the one that does not send. */
  async untilBothShow(condition: string): Promise<void> {
    const code = `chat.messages.some((message) => ${condition})`
    await Promise.all(this.pages.map((page) => waitFor(condition, () => page.evaluate(code))))
  }

  async close(): Promise<void> {
    await this.#context?.close()
  }

  async #load(navigate: (page: Page) => Promise<unknown>): Promise<void> {
    await Promise.all(
      this.pages.map(async (page) => {
        await navigate(page)
        await page.waitForFunction('window.chat !== undefined', undefined, { polling: 100 })
      })
    )
  }
}
