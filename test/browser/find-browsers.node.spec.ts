import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { expect } from 'chai'
import { findChromium, findFirefox, isRoot } from '../helpers/browsers.ts'

const env = {
  HOME: '/Users/me',
  PATH: '/bin:/opt/bin',
  PROGRAMFILES: 'C:\\Program Files',
  LOCALAPPDATA: 'C:\\Users\\me\\AppData\\Local',
  CHROME_BIN: '',
  FIREFOX_BIN: ''
}

describe('the search for browsers', () => {
  for (const [platform, path] of [
    ['darwin', '/Applications/Google Chrome.app/Contents/MacOS/Google Chrome'],
    ['darwin', '/Users/me/Applications/Chromium.app/Contents/MacOS/Chromium'],
    ['win32', 'C:\\Program Files\\Google\\Chrome\\Application\\chrome.exe'],
    ['win32', 'C:\\Users\\me\\AppData\\Local\\Google\\Chrome\\Application\\chrome.exe'],
    ['linux', '/opt/bin/google-chrome']
  ] as const) {
    it(`finds ${path}, and no Firefox`, () => {
      const machine = { platform, env, exists: (other: string) => other === path }
      expect(findChromium(machine)).to.equal(path)
      expect(findFirefox(machine)).to.equal(undefined)
    })
  }

  it('installs Chromium as root on Debian', function () {
    if (!isRoot || process.platform !== 'linux') {
      this.skip()
    }
    const folder = mkdtempSync(join(tmpdir(), 'waku-light-apt-'))
    const { PATH } = process.env
    const { error } = console
    try {
      // It creates a file for its last argument, which is the name of the package.
      const script = `#!/bin/sh\nfor name; do :; done\n: > "${folder}/$name"`
      writeFileSync(join(folder, 'apt-get'), script, { mode: 0o755 })
      process.env.PATH = folder
      console.error = () => {}
      const exists = (path: string) =>
        path === '/etc/debian_version' || existsSync(join(folder, basename(path)))
      expect(findChromium({ platform: 'linux', env: { PATH: '/usr/bin' }, exists })).to.equal(
        '/usr/lib/chromium/chromium-headless-shell'
      )
    } finally {
      process.env.PATH = PATH
      console.error = error
      rmSync(folder, { recursive: true })
    }
  })

  it('says what to do if there is no Chrome', () => {
    expect(() => findChromium({ platform: 'darwin', env, exists: () => false })).to.throw(
      'CHROME_BIN'
    )
  })
})
