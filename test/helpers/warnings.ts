import { forgetWarnings } from '../../src/lib/input.ts'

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
