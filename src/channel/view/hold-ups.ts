import type { ChannelMessage, Facts } from './channel-message.ts'

interface Sending {
  readonly entry?: Facts<unknown>['entry']
  readonly message: ChannelMessage<unknown>
}

/** Whether a message can wait for an earlier one, or make later ones wait. */
export function isInLine({ entry, message }: Sending): boolean {
  return message.status === 'sending' && entry?.ordered !== false
}

/** Returns a reason for each message of a line that has none of its own, and waits for an earlier one that has. */
export function findHoldUps(line: readonly Sending[]): (string | undefined)[] {
  let reason: string | undefined
  return line.map(({ entry, message }) => {
    const isBehind = message.reason === undefined && entry?.state === 'queued'
    reason ??= message.reason && `an earlier message is held up: ${message.reason}`
    return isBehind ? reason : undefined
  })
}
