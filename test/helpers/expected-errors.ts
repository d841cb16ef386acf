// Hides the errors that specs deliberately throw in listeners from the console.
const { error: print } = console

console.error = (...values: readonly unknown[]): void => {
  if (!(values[0] as Error | undefined)?.message?.endsWith(' that throws')) {
    print(...values)
  }
}
