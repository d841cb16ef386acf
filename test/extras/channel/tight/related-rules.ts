import { collect } from '../../../helpers/collect.ts'
import { type Room, toText } from './room.ts'
import type { Visit } from './user.ts'

/** A channel counts no more unread messages than others have published. With `about`, only their posts count. */
export function checkUnread(room: Room, { user, account, channel, features }: Visit): void {
  const { length } = room.ledger.all.filter(
    (one) =>
      one.account !== account &&
      room.network.fates.has(one.text) &&
      (one.kind === undefined || features === 'none')
  )
  if (channel.status.unread > length) {
    room.problem('unread', `${user.name} has ${channel.status.unread} unread of ${length}`)
  }
}

/** A text is neither listed nor stored once its deletion has arrived. Call it when the channel has had time to erase. */
export async function checkErased(room: Room, { user, account, channel }: Visit): Promise<void> {
  const stored = (await collect(account.archive.walk())).map(toText)
  const listed = channel.messages.flatMap((one) => [one, ...(one.related ?? [])])
  for (const { text } of room.ledger.all) {
    const deletion = room.ledger.deletionsOf(text).find((one) => account.received.has(one.text))
    if (deletion !== undefined && !room.ledger.mayBeGone(deletion.text, account)) {
      room.reached.add('a deletion that has arrived')
      if (listed.some(({ data }) => data === text)) {
        room.problem('deleted-but-listed', `${user.name} lists ${text} after ${deletion.text}`)
      }
      if (stored.includes(text)) {
        room.problem('deleted-but-stored', `${user.name} keeps ${text} after ${deletion.text}`)
      }
    }
  }
}
