import { expect } from 'chai'
import { findChromium, findFirefox } from '../helpers/browsers.ts'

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

  it('says what to do if there is no Chrome', () => {
    expect(() => findChromium({ platform: 'darwin', env, exists: () => false })).to.throw(
      'CHROME_BIN'
    )
  })
})
