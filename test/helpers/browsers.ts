import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { posix, win32 } from 'node:path'

/** What a search for a browser depends on. */
export interface Machine {
  readonly platform: string
  readonly env: NodeJS.ProcessEnv
  readonly exists: (path: string) => boolean
}

/** Where a browser is kept: relative to the folders for applications on macOS and Windows, and to those of `PATH` elsewhere. */
type Places = Readonly<Record<'darwin' | 'win32' | 'other', readonly string[]>>

const CHROMIUM: Places = {
  darwin: ['Google Chrome', 'Chromium', 'Microsoft Edge'].map(
    (name) => `${name}.app/Contents/MacOS/${name}`
  ),
  win32: [
    'Google/Chrome/Application/chrome.exe',
    'Chromium/Application/chrome.exe',
    'Microsoft/Edge/Application/msedge.exe'
  ],
  other: [
    // Debian's Chromium without a user interface opens a page in half the time. Its script in /usr/bin does not pass on
    // signals, so Karma would leave the browser running.
    '/usr/lib/chromium/chromium-headless-shell',
    'chromium',
    'chromium-browser',
    'google-chrome',
    'google-chrome-stable'
  ]
}

const FIREFOX: Places = {
  darwin: ['Firefox.app/Contents/MacOS/firefox'],
  win32: ['Mozilla Firefox/firefox.exe'],
  other: ['firefox-esr', 'firefox']
}

const THIS_MACHINE: Machine = { platform: process.platform, env: process.env, exists: existsSync }

/** Chromium does not start as root unless its sandbox is off. Everybody else keeps the sandbox. */
export const isRoot = process.getuid?.() === 0

export const GET_CHROMIUM =
  'Install one (on Debian: sudo apt-get install chromium-headless-shell), or set CHROME_BIN to its path.'

/**
 * Returns the path of Chromium or Chrome: `CHROME_BIN`, or an installed browser. As root on Debian, it installs one if necessary.
 * Undefined if there is none, or if `CHROME_BIN` is `none`.
 */
export function lookForChromium(machine = THIS_MACHINE): string | undefined {
  let found = machine.env['CHROME_BIN'] || search(CHROMIUM, machine)
  if (found === undefined && isRoot && machine.exists('/etc/debian_version')) {
    installOnDebian()
    found = search(CHROMIUM, machine)
  }
  return found === 'none' ? undefined : found
}

/** Like {@link lookForChromium}, but throws if there is none. */
export function findChromium(machine = THIS_MACHINE): string {
  const found = lookForChromium(machine)
  if (found === undefined) {
    throw new Error(`No Chrome or Chromium was found. ${GET_CHROMIUM}`)
  }
  return found
}

/** Settles the browser for this process and its children, so that only one of them tries to install it. */
export function chooseChromium(): void {
  process.env['CHROME_BIN'] = lookForChromium() ?? 'none'
}

/** Returns the options with which Playwright launches Chromium. */
export function chromiumOptions(): { executablePath: string; chromiumSandbox: boolean } {
  return { executablePath: findChromium(), chromiumSandbox: !isRoot }
}

/** Returns the path of Firefox: `FIREFOX_BIN`, or an installed one. Undefined if there is none. */
export function findFirefox(machine = THIS_MACHINE): string | undefined {
  return machine.env['FIREFOX_BIN'] || search(FIREFOX, machine)
}

function search(places: Places, { platform, env, exists }: Machine): string | undefined {
  const system = platform === 'darwin' || platform === 'win32' ? platform : 'other'
  const folders: readonly (string | undefined)[] = {
    darwin: ['/Applications', `${env['HOME']}/Applications`],
    win32: [env['PROGRAMFILES'], env['PROGRAMFILES(X86)'], env['LOCALAPPDATA']],
    other: env['PATH']?.split(':') ?? []
  }[system]
  const { resolve } = system === 'win32' ? win32 : posix
  return places[system]
    .flatMap((place) => folders.flatMap((folder) => (folder ? resolve(folder, place) : [])))
    .find((path) => exists(path))
}

function installOnDebian(): void {
  console.error('no Chromium found: running apt-get install chromium-headless-shell')
  const install = ['install', '--yes', '--no-install-recommends', 'chromium-headless-shell']
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' }
  for (const args of [['update'], install]) {
    spawnSync('apt-get', ['-qq', ...args], { env, stdio: ['ignore', 'ignore', 'inherit'] })
  }
}
