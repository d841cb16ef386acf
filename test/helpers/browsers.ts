import { spawnSync } from 'node:child_process'

/**
 * Debian's Chromium without a user interface, which opens a page in half the time. Its script in /usr/bin does not pass on
 * signals, so Karma would leave the browser running.
 */
const HEADLESS_SHELL = '/usr/lib/chromium/chromium-headless-shell'

/** Returns the path of Chromium or Chrome: `CHROME_BIN`, or an installed browser. On Debian, it installs one if necessary. */
export function findChromium(): string {
  const installed = (): string | undefined =>
    which(HEADLESS_SHELL, 'chromium', 'chromium-browser', 'google-chrome')
  const found = process.env['CHROME_BIN'] ?? installed() ?? (installOnDebian(), installed())
  if (found === undefined) {
    throw new Error('no Chromium found: install it, or set CHROME_BIN to its path')
  }
  return found
}

/** Returns the path of Firefox, or undefined if it is not installed. */
export function findFirefox(): string | undefined {
  return process.env['FIREFOX_BIN'] ?? which('firefox-esr', 'firefox')
}

function which(...names: readonly string[]): string | undefined {
  const { stdout } = spawnSync('which', names, { encoding: 'utf8' })
  return stdout?.split('\n', 1)[0] || undefined
}

function installOnDebian(): void {
  console.error('no Chromium found: running apt-get install chromium-headless-shell')
  const install = ['install', '--yes', '--no-install-recommends', 'chromium-headless-shell']
  for (const args of [['update'], install]) {
    spawnSync('apt-get', ['-qq', ...args], { stdio: ['ignore', 'ignore', 'inherit'] })
  }
}
