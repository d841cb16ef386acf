// Runs the samples and examples of the latest release. `npm run docs` compiles them.
import ts from 'typescript'
import { RELEASE_FOLDER, readReleasedSamples } from '../../scripts/lib/released-samples.ts'
import { Resources } from '../../service-node/test/helpers/resources.ts'
import { stopRawServers } from '../node/helpers/raw-server.ts'
import { readExamples } from '../samples/examples.ts'
import { readGuides } from '../samples/guides.ts'
import { startSocks } from '../samples/proxies.ts'
import { itRuns, type Sample } from '../samples/run.ts'
import { EXPECTATIONS } from './expectations.ts'

const ONLY_COMPILED = [
  // These need Angular or Next.js.
  'docs/channels/frameworks.md:155',
  'docs/channels/server-feed.md:31',
  'docs/channels/server-feed.md:69',
  'docs/feed.md:305',
  'docs/feed.md:325',
  'docs/more/public-networks.md:36', // It names a public node.
  'rln/README.md:17', // Both need the crate.
  'rln/README.md:43',
  'service-node/docs/deploying.md:183' // It needs a command line and a login server.
]
const TOR = "'socks5://127.0.0.1:9050'"

/** Unlike esbuild, TypeScript keeps the single quotes by which `itRuns` finds the addresses to replace. */
function withoutJsx(code: string): string {
  const compilerOptions = { jsx: ts.JsxEmit.ReactJSX, target: ts.ScriptTarget.ESNext }
  return ts.transpileModule(code, { compilerOptions }).outputText
}

function readSamples(): Sample[] {
  return [...readReleasedSamples().matchAll(/^## (.+)\n```(\w+)\n([^]*?)^```/gm)]
    .map(([, name = '', type, code = '']) => ({
      name,
      code:
        type === 'tsx'
          ? withoutJsx(code)
          : code.replace("from '@waku/sdk'", "from 'waku-light-sdk'"),
      ...EXPECTATIONS[name]
    }))
    .filter(({ name }) => !ONLY_COMPILED.includes(name))
}

// A program that guides.node.spec.ts runs is left out here, until its guide or example changes.
const today = new Set(readGuides().map(({ code }) => code))
const samples = [...readSamples(), ...readExamples(`${RELEASE_FOLDER}/examples`)].filter(
  ({ code }) => !today.has(code)
)

describe('the programs of the latest release [slow]', () =>
  itRuns(samples.filter(({ code }) => !code.includes(TOR))))

describe('the programs of the latest release that need a SOCKS5 proxy [slow]', () => {
  const resources = new Resources()

  before(async function () {
    if (process.platform !== 'linux') this.skip() // The proxy uses a second loopback address.
    process.env.SOCKS_URL = `socks5://127.0.0.1:${(await startSocks(resources)).port}`
    resources.add(stopRawServers)
    resources.add(() => delete process.env.SOCKS_URL)
  })

  after(() => resources.release())

  itRuns(
    samples
      .filter(({ code }) => code.includes(TOR))
      .map((sample) => ({ ...sample, code: sample.code.replace(TOR, 'process.env.SOCKS_URL') }))
  )
})
