import { find, setText } from './dom.ts'
import type { Room } from './room.ts'

/** A page says this often that it is there. Hidden tabs only get to do so once a minute. */
const HERE_MS = 30_000
const GONE_MS = 75_000
const TYPING_MS = 5_000
/** The same signal is not sent again within this time. */
const REPEAT_MS = 2_500
const MAX_PEOPLE = 200
const MAX_NAMES = 3

/** The `text` of an ephemeral message. Everybody answers `hello` with `here`. */
type Signal = 'hello' | 'here' | 'typing'

/** Shows who is online and who is typing, and tells the others. None of this is stored, so each signal expires by itself. */
export function showPresence(room: Room, nick: string): void {
  const online = new Map<string, number>()
  const typing = new Map<string, number>()
  const sentAtMs = { hello: 0, here: 0, typing: 0 }
  let isAsked = false
  let hasGreeted = false
  let newest = room.messages.at(-1)?.id

  function signal(text: Signal): boolean {
    const isDue = Date.now() - sentAtMs[text] > REPEAT_MS && room.status.connection === 'live'
    if (isDue) {
      sentAtMs[text] = Date.now()
      room.send({ nick, text }, { ephemeral: true }).catch(() => {}) // The next one makes up for it.
    }
    return isDue
  }

  function update(): void {
    const isLive = room.status.connection === 'live'
    hasGreeted = isLive && (hasGreeted || signal('hello'))
    if (isAsked || Date.now() - Math.max(sentAtMs.here, sentAtMs.hello) > HERE_MS) {
      isAsked = !signal('here')
    }
    const last = room.messages.at(-1)
    if (last !== undefined && last.id !== newest) {
      newest = last.id
      typing.delete(last.data.nick)
    }
    for (const people of [online, typing]) {
      for (const [name, untilMs] of people) {
        if (!isLive || untilMs < Date.now()) people.delete(name)
      }
    }
    setText('#online', describe([...online.keys()], 'online'))
    setText('#typing', describe([...typing.keys()], 'typing…'))
  }

  room.onEphemeral(({ data, isOwn }) => {
    if (!isOwn && (online.size < MAX_PEOPLE || online.has(data.nick))) {
      online.set(data.nick, Date.now() + GONE_MS)
      if (data.text === 'typing') typing.set(data.nick, Date.now() + TYPING_MS)
      isAsked ||= data.text === 'hello'
      update()
    }
  })
  room.onChange(update)
  setInterval(update, 1_000)
  find('#text', HTMLElement).addEventListener('input', () => signal('typing'))
}

function describe(people: readonly string[], state: string): string {
  const names = people
    .slice(0, MAX_NAMES)
    .map((name) => name.replace(/\p{Bidi_Control}/gu, '').slice(0, 32))
  if (people.length > MAX_NAMES) names.push(`${people.length - MAX_NAMES} more`)
  const verb = people.length === 1 ? 'is' : 'are'
  return people.length === 0 ? '' : `${new Intl.ListFormat('en').format(names)} ${verb} ${state}`
}
