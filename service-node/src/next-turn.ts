// An app's test may fake the timers, and Sinon also replaces what we have imported by name. Requests must still get their turn.
import timers from 'node:timers'
import promises from 'node:timers/promises'

/** The real `setImmediate`. */
export const { setImmediate } = timers

/** Resolves in the next turn of the event loop. */
export const nextTurn: () => Promise<void> = promises.setImmediate
