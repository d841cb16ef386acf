import { isOffline } from './listeners.ts'

/** How errors and events say that there is no network. */
export const OFFLINE = 'the browser is offline'

/** Adds to a message that the browser is offline, if it is and the message doesn't say so yet. */
export function mentionOffline(message: string): string {
  return isOffline() && !message.includes(OFFLINE) ? `${message}; ${OFFLINE}` : message
}
