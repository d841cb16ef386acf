import { warnings } from '../src/unsupported.ts'

/** Returns a list with what the running test of this suite has printed with `console.warn`. */
export function collectWarnings(): readonly string[] {
  const { warn } = console
  const printed: string[] = []
  beforeEach(() => {
    warnings.clear()
    printed.length = 0
    console.warn = (text: string) => printed.push(text)
  })
  afterEach(() => {
    console.warn = warn
  })
  return printed
}
