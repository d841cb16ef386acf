import { readdirSync, readFileSync } from 'node:fs'
import type { Expectation, Sample } from './run.ts'

const EXAMPLES: Record<string, Expectation> = {
  'bot.ts': { shows: /Grace: later/, isEndless: true },
  'outbox.ts': { shows: /-> stored/ },
  'publish.ts': { shows: /status: 'published'/ },
  'resume.ts': { shows: /earlier[^]*later/, isEndless: true }
}

/** For a sample that only creates a light node. */
export const CONNECTS = {
  append: "await node.ready('store'); show(node.state.status)",
  shows: /ready/
}

/** Reads the scripts in a folder of examples. */
export function readExamples(folder: string): Sample[] {
  return readdirSync(folder)
    .filter((file) => file.endsWith('.ts'))
    .map((file) => ({
      name: `examples/${file}`,
      code: readFileSync(`${folder}/${file}`, 'utf8'),
      ...EXAMPLES[file]
    }))
}
