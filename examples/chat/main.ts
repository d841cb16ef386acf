// The address says who is in which room: ?nick=Ada&room=lobby&node=MULTIADDR, and #KEY for a private room. The page asks for what is missing.
import { cleanName, readNodes } from './address.ts'
import { find, setText } from './dom.ts'
import { MessagesView } from './messages.ts'
import { enableOfflineSwitch } from './offline-switch.ts'
import { showPresence } from './presence.ts'
import { createRoomKey, openRoom, type Room, type RoomOptions } from './room.ts'
import { showRooms } from './room-list.ts'
import { recall, remember } from './storage.ts'

const parameters = new URLSearchParams(location.search)
const nick = parameters.get('nick')?.trim() ?? ''
const roomName = cleanName(parameters.get('room') ?? '')
const nodes = readNodes(parameters)
// Two people can use one browser, and other nodes may belong to another network.
const storage = ['waku-light-chat', nick, ...nodes].join(' ')
const offlineSwitch = enableOfflineSwitch(storage)

if (nick !== '' && roomName !== '' && nodes.length > 0) {
  await enterRoom()
} else {
  showForm()
}

function showForm(): void {
  const fill = (name: string, value: string): void => {
    find(`[name=${name}]`, HTMLElement).setAttribute('value', value)
  }
  const known = nodes.join(' ') || recall('nodes')
  fill('nick', nick || recall('nick'))
  fill('room', roomName || 'lobby')
  fill('node', known)
  find('#nodes', HTMLDetailsElement).open = nodes.length === 0 && (known === '' || roomName !== '')
  const welcome = find('#welcome', HTMLElement)
  if (roomName !== '') {
    find('#join h2', HTMLElement).textContent = `Join #${roomName}`
    welcome.classList.add('invited')
    for (const field of document.querySelectorAll<HTMLElement>('.room')) {
      field.hidden = true
    }
  }
  if (location.hash !== '') {
    // The form keeps the key in the address.
    setText('#privacy', 'This room is private: only people with the link can read it.')
  }
  find('#join', HTMLElement).addEventListener('submit', () => {
    const field = find('[name=room]', HTMLInputElement)
    field.value = roomName || cleanName(field.value)
  })
  welcome.hidden = false
}

async function enterRoom(): Promise<void> {
  remember('nick', nick)
  remember('nodes', nodes.join(' '))
  document.title = `#${roomName}`
  find('#room-name', HTMLElement).textContent = `#${roomName}`
  find('#my-nick', HTMLElement).textContent = nick
  find('#chat', HTMLElement).hidden = false

  if (parameters.has('private') && location.hash === '') {
    history.replaceState(null, '', `#${await createRoomKey()}`)
  }
  find('#private', HTMLElement).hidden = location.hash === ''
  // A link that was copied from a sentence may end with its punctuation.
  const key = location.hash.slice(1).replace(/^([\w-]{43})[^\w-].*/, '$1')
  const room = await open({ name: roomName, key, serviceNodes: nodes })
  showPresence(room, nick)
  new MessagesView(room, `#${roomName}`, nick)
  showStatus(room)
  room.onChange(() => showStatus(room))
  addEventListener('offline', () => showStatus(room))
  addEventListener('online', () => showStatus(room))
  enableComposer(room, `draft ${JSON.stringify([storage, roomName, key])}`)
  enableInvitation()
  const advice = find('#advice a', HTMLAnchorElement)
  advice.search = String(new URLSearchParams({ room: roomName }))
  advice.hash = location.hash
}

async function open(options: RoomOptions): Promise<Room> {
  try {
    const room = await openRoom({ ...options, storage })
    showRooms({ ...options, storage })
    return room
  } catch {
    try {
      const room = await openRoom(options)
      find('#not-stored', HTMLElement).hidden = false
      find('nav', HTMLElement).hidden = true
      return room
    } catch (error) {
      find('#not-opened', HTMLElement).hidden = false
      setText(
        '#not-opened',
        `Could not open this room. Check that you have the full link. (${(error as Error).message})`
      )
      throw error
    }
  }
}

function showStatus({ status }: Room): void {
  const { connection, error, gaps } = status
  const isOffline = connection === 'offline'
  const isCutOff = !navigator.onLine || (offlineSwitch.checked && isOffline)
  const problem = isCutOff
    ? 'You are offline. Your messages will be sent when you reconnect.'
    : isOffline && error !== undefined
      ? 'Cannot reach a service node. Your messages will be sent when the connection is back.'
      : ''
  const state = problem !== '' ? 'Offline' : isOffline ? 'Connecting' : 'Connected'
  find('#connection', HTMLElement).dataset['state'] = state
  setText('#connection', state === 'Connected' && gaps.length > 0 ? 'Catching up' : state)
  const isStorageBroken = error?.name.startsWith('Storage') === true
  setText(
    '#problem',
    isStorageBroken ? 'This browser cannot store messages at the moment.' : problem
  )
  setText('#reason', isCutOff ? '' : (error?.message ?? ''))
  find('#trouble', HTMLElement).hidden = problem === '' && !isStorageBroken
  find('#advice', HTMLElement).hidden = isCutOff || isStorageBroken
}

function enableComposer(room: Room, draftName: string): void {
  const form = find('#composer', HTMLFormElement)
  const input = find('#text', HTMLTextAreaElement)
  const saveDraft = (): void => remember(draftName, input.value)
  input.value = recall(draftName)
  input.addEventListener('input', saveDraft)
  find('#leave', HTMLElement).addEventListener('click', () => remember(draftName, ''))
  form.hidden = false
  const send = async (): Promise<void> => {
    const text = input.value.trim()
    input.value = ''
    input.focus()
    try {
      await (text !== '' && room.send({ nick, text }))
      setText('#not-sent', '')
    } catch (error) {
      input.value = text + input.value
      setText('#not-sent', `Could not send your message: ${(error as Error).message}`)
    }
    saveDraft() // The old draft stays until the room has saved the message.
  }
  form.addEventListener('submit', (event) => {
    event.preventDefault()
    send().catch(reportError)
  })
  input.addEventListener('keydown', (event) => {
    // Enter also ends the composition of a character.
    if (event.key === 'Enter' && !event.shiftKey && !event.isComposing) {
      event.preventDefault()
      form.requestSubmit()
    }
  })
  if (matchMedia('(hover: hover)').matches) {
    input.focus({ preventScroll: true }) // On a phone, that would open the keyboard.
  }
}

function enableInvitation(): void {
  const link = new URL(location.pathname, location.href)
  link.search = String(
    new URLSearchParams([['room', roomName], ...nodes.map((node) => ['node', node])])
  )
  link.hash = location.hash
  for (const button of document.querySelectorAll<HTMLButtonElement>('.invite')) {
    const label = button.textContent
    button.addEventListener('click', () => {
      navigator.clipboard.writeText(link.href).then(
        () => {
          button.textContent = 'Link copied'
          setTimeout(() => (button.textContent = label), 2_000)
        },
        () => prompt('Share this link:', link.href)
      )
    })
  }
}
