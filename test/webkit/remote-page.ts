// Evaluates the expressions that tabs.ts sends, and answers each with its result.
const socket = new WebSocket(`ws://127.0.0.1:${location.hash.slice(1)}`)

/** What the page has logged. */
export const printed: string[] = []
/** The errors that nothing has caught. */
export const uncaught: string[] = []

Object.assign(globalThis, { prompt: () => null })
console.log = (...values) => printed.push(values.join(' '))
addEventListener('error', ({ message }) => uncaught.push(message))
addEventListener('unhandledrejection', ({ reason }) => uncaught.push(String(reason)))

socket.onmessage = async ({ data }) => {
  try {
    // oxlint-disable-next-line typescript/no-implied-eval -- the test sends the code
    socket.send(JSON.stringify({ value: await new Function(`return ${data}`)() }))
  } catch (error) {
    socket.send(JSON.stringify({ error: String(error) }))
  }
}
