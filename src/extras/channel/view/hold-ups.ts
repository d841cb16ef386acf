import type { ChannelMessage, Facts } from './channel-message.ts'

interface Sending {
  readonly entry?: Facts<unknown>['entry']
  readonly message: ChannelMessage<unknown>
}

/** Whether a message can wait for an earlier one, or make later ones wait. */
export function isInLine({ entry, message }: Sending): boolean {
  return message.status === 'sending' && entry?.ordered !== false && entry?.state !== 'published'
}

/** Returns a reason for each message of a line that has none of its own, and waits for an earlier one that has. */
export function findHoldUps(line: readonly Sending[]): (string | undefined)[] {
  // A message that is held back waits for its deletion, although that comes later.
  const deletions = line.filter(({ entry }) => entry?.relation?.kind === 'deletion')
  const held = new Map(
    deletions.map(({ entry, message }) => [entry?.relation?.target, message.reason])
  )
  let reason: string | undefined
  return line.map(({ entry, message }) => {
    const isBehind = message.reason === undefined && entry?.state === 'queued'
    const own = held.get(message.id) ?? message.reason
    reason ??= own && `waiting for an earlier message: ${own}`
    return isBehind ? reason : undefined
  })
}
