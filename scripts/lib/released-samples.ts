// Reads the samples of the latest release, as a reader has them after following docs/reference/upgrading.md.
import { readFileSync } from 'node:fs'

export const RELEASE_FOLDER = 'test/releases/a7bfd68'
export const RELEASED_SAMPLES = `${RELEASE_FOLDER}/samples.md`

/** The upgrade steps that samples need, each with the edit that it asks for. An edit adds no lines. */
const UPGRADES = [
  {
    step: 'Pass `messageIds` to `createProver`.',
    samples: ['rln/README.md:17', 'rln/README.md:42'],
    edit: (code: string) => code.replace('createProver({', "createProver({ messageIds: 'all',")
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
