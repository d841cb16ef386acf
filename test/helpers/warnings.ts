import { forgetWarnings } from '../../src/base/lib/input.ts'

/** Returns a logger that keeps its lines. `notes` are those above `debug`, except for the learnt network. */
export function recordLogger() {
  const lines: string[] = []
  const at = (level: string) => (message: string, data?: object) =>
    lines.push(`${level} ${message} ${JSON.stringify(data)}`)
  return {
    lines,
    notes: () => lines.filter((line) => !/^debug|network learnt/.test(line)),
    logger: { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
  }
}

/** Returns what a task prints with `console.warn`, as if nothing had been printed before. */
export async function warningsOf(task: () => unknown): Promise<string[]> {
  const { warn } = console
  const printed: string[] = []
  forgetWarnings()
  console.warn = (text: string) => printed.push(text)
  try {
    await task()
    return printed
  } finally {
    console.warn = warn
  }
}
