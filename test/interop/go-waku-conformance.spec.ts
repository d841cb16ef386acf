import { spawn } from 'node:child_process'
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import { GoWaku } from './lib/go-waku.ts'
import { CLUSTER_ID, SHARDS } from './lib/network.ts'
import { Resources } from './lib/resources.ts'

const ROOT = join(import.meta.dirname, '../..')

interface Report {
  readonly passes: readonly { readonly fullTitle: string }[]
  readonly failures: readonly { readonly fullTitle: string }[]
}

describe('go-waku: service node', () => {
  const resources = new Resources()

  after(() => resources.close())

  /**
   * Runs test/conformance against the given nodes, whose addresses it reads from the environment.
   */
  async function runConformance(serviceNodes: readonly string[]): Promise<Report> {
    const specs = globSync('test/conformance/*.spec.ts', { cwd: ROOT })
    const args = [
      '--no-config',
      '--import=./scripts/use-sources.js',
      '--reporter=json',
      '--timeout=30000',
      ...specs
    ]
    const mocha = join(ROOT, 'node_modules/mocha/bin/mocha.js')
    const child = spawn(process.execPath, [mocha, ...args], {
      cwd: ROOT,
      stdio: ['ignore', 'pipe', 'inherit'],
      env: {
        ...process.env,
        WAKU_SERVICE_NODES: serviceNodes.join(','),
        WAKU_CLUSTER_ID: String(CLUSTER_ID),
        WAKU_SHARDS: SHARDS.join()
      }
    })
    resources.add({ close: async () => child.kill() })
    return JSON.parse(await text(child.stdout)) as Report
  }

  describe('all protocols', () => {
    it('difference: passes our conformance suite except for five cases with meta', async () => {
      const network = { clusterId: CLUSTER_ID, shards: SHARDS, pushRate: 0 }
      const first = resources.add(await GoWaku.start('serve', network))
      const peers = [first.tcpAddress]
      const second = resources.add(await GoWaku.start('serve', { ...network, peers }))
      const { passes, failures } = await runConformance([first.wsAddress, second.wsAddress])
      // go-waku does not archive meta, so those messages have another hash when they are read back
      const hasMeta = ({ fullTitle }: { fullTitle: string }): boolean =>
        fullTitle.includes('[meta]')
      expect(failures.filter((test) => !hasMeta(test))).to.deep.equal([])
      expect(passes.filter(hasMeta)).to.deep.equal([])
      expect(failures).to.have.length(5)
      expect(passes).to.have.lengthOf.at.least(10)
    })
  })
})
