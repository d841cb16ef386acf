import { readFileSync } from 'node:fs'
import { transformSync } from 'esbuild'

/** Returns the sample of a guide that contains a word. */
export function readSample(guide: string, word: string): string {
  const samples = readFileSync(guide, 'utf8').match(/(?<=^```tsx?\n)[^]*?(?=^```)/gm)
  return samples!.find((sample) => sample.includes(word))!
}

/** Returns such a sample as JavaScript without imports. */
export function readRecipe(guide: string, word: string, loader: 'ts' | 'tsx' = 'ts'): string {
  return transformSync(readSample(guide, word).replace(/^import .*/gm, ''), { loader }).code
}

/** Runs code as the body of an async function. */
export function run(code: string, globals: object) {
  const body = `return (async () => {${code}})()`
  // oxlint-disable-next-line typescript/no-implied-eval -- runs a sample of the guide
  return new Function(...Object.keys(globals), body)(...Object.values(globals))
}
