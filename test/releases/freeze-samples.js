// Copies the samples of a release's user docs, and its example scripts, into test/releases/COMMIT.
//
//   npx node test/releases/freeze-samples.js COMMIT FOLDER     FOLDER is a checkout of that commit
import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { listGuides } from '../../scripts/lib/manual.ts'

const [release, checkout] = process.argv.slice(2)
const folder = resolve('test/releases', release)
process.chdir(checkout)
for (const example of globSync('examples/*.ts')) cpSync(example, `${folder}/${example}`)
const samples = listGuides()
  .filter((guide) => !guide.startsWith('docs/contributing/'))
  .flatMap((guide) => {
    const text = readFileSync(guide, 'utf8')
    return [...text.matchAll(/^```[jt]sx?\n[^]*?^```/gm)].map(
      ({ 0: sample, index }) =>
        `## ${guide}:${text.slice(0, index).split('\n').length}\n${sample}\n`
    )
  })
writeFileSync(`${folder}/samples.md`, [`# The samples of ${release}\n`, ...samples].join('\n'))
