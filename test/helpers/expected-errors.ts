// Hides the errors that specs deliberately throw in listeners from the console, and the warnings about their small or old timestamps.
const { error: print, warn } = console

console.error = (...values: readonly unknown[]): void => {
  if (!(values[0] as Error | undefined)?.message?.endsWith(' that throws')) {
    print(...values)
  }
}

console.warn = (...values: readonly unknown[]): void => {
  const [text] = values
  if (
    typeof text !== 'string' ||
    !/seconds, but a bigint is read as|timestamp differs from this device's clock/.test(text)
  ) {
    warn(...values)
  }
}
