import { readFileSync } from 'node:fs'
import { listGuides } from '../../scripts/lib/manual.ts'
import { CONNECTS, readExamples } from './examples.ts'
import { readFirstProgram } from './first-programs.ts'
import type { Expectation, Sample } from './run.ts'

/** What the first samples of each guide do. The first one of a guide that is not listed has to run to its end. */
const GUIDES: Record<string, readonly Expectation[]> = {
  'README.md': [
    { shows: /published[^]*earlier[^]*hello/ },
    {
      prepend: readFirstProgram('clients', 'globalThis.serviceNodes[0]').replace(/.*$/, ''),
      shows: /earlier.*,.*later/,
      isEndless: true
    }
  ],
  'docs/channels/bots.md': [{ shows: /You said: earlier/, isEndless: true }],
  'docs/channels/channel.md': [{ shows: /Grace: earlier[^]*Ada: hello \(stored/ }],
  'docs/channels/frameworks.md': [], // These need their frameworks, so they have specs of their own.
  'docs/channels/server-feed.md': [], // feed.node.spec.ts runs these.
  'docs/connections.md': [
    CONNECTS,
    CONNECTS,
    CONNECTS,
    { append: 'retryButton.onclick(); await node.close()', shows: /closed/ },
    {},
    {},
    CONNECTS
  ],
  'docs/feed.md': [], // history.node.spec.ts and the specs of feeds run these.
  'docs/more/public-networks.md': [], // No test may contact them.
  'docs/more/tanstack-query.md': [], // history.node.spec.ts runs it.
  'docs/more/testing.md': [{}, {}],
  'docs/more/encryption.md': [{ shows: /[\w-]{6}: hello/ }],
  'docs/more/hiding.md': [], // It needs proxies, so it has a spec of its own.
  'docs/history.md': [
    { shows: /earlier/ },
    { append: 'await loadOlder()', shows: /earlier[^]*no older messages/ },
    { shows: /earlier[^]*later/, isEndless: true }
  ],
  'docs/more/live-messages.md': [{ shows: /later/, isEndless: true }, {}],
  'service-node/docs/deploying.md': [CONNECTS],
  'docs/more/outbox.md': [{ shows: /stored/ }],
  'sdk/README.md': [{ append: 'show(status)', shows: /published/ }],
  'docs/publishing.md': [{ append: 'show(status)', shows: /published/ }],
  'docs/reference/limits.md': [], // publishing.node.spec.ts runs its recipe.
  'docs/channels/related.md': [
    { shows: /Helo[^]*Hello 👋[^]*> Ada: Hello[^]*Anybody here[^]*was deleted/ }
  ],
  'docs/more/resume.md': [{ shows: /earlier[^]*later/, isEndless: true }],
  'rln/README.md': [], // It needs the crate, so test/interop runs it.
  'docs/channels/shared-state.md': [{ shows: /1 for pizza/ }],
  'docs/channels/storage.md': [{ shows: /earlier/ }],
  'docs/more/sync.md': [{ append: 'show(outcome)', shows: /in-sync|reconciled/ }],
  'docs/troubleshooting.md': [{ shows: /recentDurationMs/ }],
  'docs/your-data.md': [
    { shows: /earlier[^]*hello/ },
    { shows: /ERR_DECRYPTION/ },
    {
      append:
        "show(await codec.decode(await codec.encode(new URL('https://a.example'))).data.host)",
      shows: /a\.example/
    }
  ],
  'docs/protobuf.md': [
    { shows: /Ada[^]*hello/ },
    {
      append: "show((await codec.encode({ nick: 'Ada', text: 'hi' })).payload.length)",
      shows: /9/
    }
  ],
  'service-node/docs/gateway.md': [], // It needs the preset of a public network.
  'service-node/README.md': [{ shows: /\/ws\/p2p\// }]
}

/** Returns the first samples of each guide, and the examples. */
export function readGuides(): Sample[] {
  const samples = listGuides().flatMap((guide) => {
    const expectations = GUIDES[guide] ?? [{}]
    return [...readFileSync(guide, 'utf8').matchAll(/^```[jt]s\n([^]*?)^```/gm)]
      .map(([, code = '']) => code)
      .filter((code) => !code.includes('@waku/sdk')) // test/interop runs those
      .slice(0, expectations.length)
      .map((code, index) => ({
        name: `sample ${index + 1} of ${guide}`,
        code,
        ...expectations[index]
      }))
  })
  return [...samples, ...readExamples('examples')]
}
