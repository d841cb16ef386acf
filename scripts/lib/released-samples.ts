// Reads the samples of the latest release, as a reader has them after following docs/reference/upgrading.md.
import { readFileSync } from 'node:fs'

export const RELEASE_FOLDER = 'test/releases/4b95265'
export const RELEASED_SAMPLES = `${RELEASE_FOLDER}/samples.md`

/** The upgrade steps that samples need, each with the edit that it asks for. An edit adds no lines. */
const UPGRADES = [
  {
    step: 'Replace `store.follow(criteria, options)` with `follow(store, criteria, options)`.',
    samples: ['docs/history.md:83', 'docs/history.md:126'],
    edit: (code: string) =>
      code
        .replace('```ts\n', "$&import { follow } from 'waku-light'; ")
        .replace('store.follow(', 'follow(store, ')
  },
  {
    step: 'Add `account` to the options of `createPoster` and `usePost`',
    samples: ['docs/feed.md:85', 'docs/feed.md:151'],
    edit: (code: string) => code.replace(/storage: '[\w-]+'/, '$&, account: null')
  },
  {
    step: 'If you change a result or extend its type, use `PushDetails` instead.',
    samples: ['docs/reference/limits.md:45'],
    edit: (code: string) => code.replace('let result', "$&: import('waku-light').PushDetails")
  },
  {
    step: "To go on syncing every app's messages, pass `{ contentTopics: 'all' }`.",
    samples: ['docs/more/sync.md:14'],
    edit: (code: string) => code.replace('new StoreClient(node) }', "$&, { contentTopics: 'all' }")
  }
]

/** Returns the text of {@link RELEASED_SAMPLES}. Throws if the upgrade guide lacks a step that a sample needs. */
export function readReleasedSamples(): string {
  const guide = readFileSync('docs/reference/upgrading.md', 'utf8').replace(/\s+/g, ' ')
  const missing = UPGRADES.find(({ step }) => !guide.includes(step))
  if (missing) throw new Error(`docs/reference/upgrading.md lacks the step "${missing.step}"`)
  return readFileSync(RELEASED_SAMPLES, 'utf8').replace(
    /^## (.+)\n[^]*?^```$/gm,
    (sample, name: string) =>
      UPGRADES.filter(({ samples }) => samples.includes(name)).reduce(
        (code, { edit }) => edit(code),
        sample
      )
  )
}
