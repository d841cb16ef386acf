import { spawnSync } from 'node:child_process'
import { expect } from 'chai'

describe('npm start', () => {
  const slips = [
    [['--node', ''], {}, '--node is empty'],
    [['--fleet', '2.5'], {}, 'a whole number'],
    [[], { npm_config_once: 'true' }, 'npm start -- --once']
  ] as const
  for (const [args, env, advice] of slips) {
    it(`answers a slip with "${advice}"`, () => {
      const { status, stderr } = spawnSync(
        process.execPath,
        ['scripts/start.js', '--once', ...args],
        {
          env: { ...process.env, ...env },
          encoding: 'utf8'
        }
      )
      expect(stderr).to.contain(advice)
      expect(status).to.equal(2)
    })
  }
})
