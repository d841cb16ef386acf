// Hides the errors that specs deliberately throw in listeners from the console, and the warning about their small timestamps.
const { error: print, warn } = console

console.error = (...values: readonly unknown[]): void => {
  if (!(values[0] as Error | undefined)?.message?.endsWith(' that throws')) {
    print(...values)
  }
}

console.warn = (...values: readonly unknown[]): void => {
  const [text] = values
  if (typeof text !== 'string' || !text.includes('seconds, but a bigint counts nanoseconds')) {
    warn(...values)
  }
}
