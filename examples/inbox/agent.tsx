import { type ReactNode, useState } from 'react'
import { createPortal } from 'react-dom'
import { formatKey } from 'waku-light/encryption'
import { toVisitorLink } from './address.ts'
import { idOf, type User, useConversation, useInbox } from './messaging.ts'
import { Confirm, Trouble } from './parts.tsx'
import { formatTime, Thread } from './thread.tsx'

/** Each row follows a topic, and anybody can add rows. */
const ROWS_AT_ONCE = 50

/** The page of the person who answers. */
export function Agent({ me, onLogOut }: { me: User; onLogOut: () => Promise<void> }): ReactNode {
  const { visitors, leave, status, error } = useInbox(me)
  const [selected, select] = useState<string>()
  const [count, setCount] = useState(ROWS_AT_ONCE)
  const [pane, setPane] = useState<HTMLElement | null>(null)
  const shown = visitors.filter(({ visitor }, index) => index < count || visitor === selected)
  const isChosen = shown.some(({ visitor }) => visitor === selected)
  return (
    <main className={isChosen ? 'split chosen' : 'split'}>
      <nav aria-label="Conversations">
        <header>
          <h1>Inbox</h1>
          <Confirm
            label="Log out"
            question="Delete all conversations and your key from this browser? No one will be able to read new messages sent to your link."
            onConfirm={onLogOut}
          />
        </header>
        <Trouble status={status} error={error} />
        <ul>
          {shown.map(({ visitor, key, name }) => (
            <Row
              key={visitor}
              {...{ me, pane, visitor: key, name: name.trim().slice(0, 40) || 'Visitor' }}
              isSelected={visitor === selected}
              onSelect={(isSelected) => select(isSelected ? visitor : undefined)}
              onLeave={() => leave(key).then(() => select(undefined))}
            />
          ))}
          {visitors.length === 0 && <li className="empty">No conversations yet.</li>}
          {visitors.length > count && (
            <li className="empty">
              <button className="quiet" onClick={() => setCount(count + ROWS_AT_ONCE)}>
                Show more
              </button>
            </li>
          )}
        </ul>
        <Invitation link={toVisitorLink(formatKey(me.publicKey))} />
      </nav>
      <div className="pane" ref={setPane} />
      {!isChosen && <p className="empty placeholder">Choose a conversation.</p>}
    </main>
  )
}

interface RowProps {
  readonly me: User
  readonly visitor: Uint8Array
  readonly name: string
  /** Where the conversation is shown. */
  readonly pane: HTMLElement | null
  readonly isSelected: boolean
  readonly onSelect: (isSelected: boolean) => void
  readonly onLeave: () => Promise<void>
}

function Row({ me, visitor, name, pane, isSelected, onSelect, onLeave }: RowProps): ReactNode {
  const chat = useConversation(me, visitor)
  // A thread stays once it was opened, with its draft and its uploads.
  const [wasOpened, setOpened] = useState(false)
  const last = chat.messages.at(-1)
  // A channel counts only the last six hours when it is opened for the first time, and the agent may have been away for longer.
  const openedKey = `${me.storage} opened ${idOf(visitor)}`
  const isNew = localStorage.getItem(openedKey) === null
  const unread = isNew ? chat.messages.filter(({ isOwn }) => !isOwn).length : chat.status.unread
  const open = (): void => {
    localStorage.setItem(openedKey, '')
    setOpened(true)
    onSelect(true)
  }
  const thread = (
    <Thread
      {...{ chat, send: chat.send, title: name, isShown: isSelected }}
      tag={idOf(visitor).slice(0, 8)}
      onBack={() => onSelect(false)}
    >
      <Confirm
        label="Leave"
        question="Delete this conversation from this browser? Unsent replies will be discarded. The visitor keeps their copy. If they write again, the whole conversation will reappear, including messages you deleted."
        onConfirm={() => onLeave().then(() => localStorage.removeItem(openedKey))}
      />
    </Thread>
  )
  return (
    <li>
      <button className="row" aria-current={isSelected} onClick={open}>
        <span className="avatar">
          <span aria-hidden>{[...name][0]}</span>
          {chat.isOnline && <span className="dot" role="img" aria-label="online" />}
        </span>
        <b dir="auto">{name}</b>
        <time>{last && formatTime(last.sentAt)}</time>
        <span className="preview">
          {last?.isOwn && 'You: '}
          <bdi>{last?.data.file ? 'Attachment' : last?.data.text.slice(0, 100)}</bdi>
        </span>
        {unread > 0 && (
          <span className="badge" role="img" aria-label={`${unread} unread`}>
            {unread}
          </span>
        )}
      </button>
      {wasOpened && pane && createPortal(thread, pane)}
    </li>
  )
}

function Invitation({ link }: { link: string }): ReactNode {
  const [label, setLabel] = useState('Copy link')
  const copy = (): void => {
    navigator.clipboard.writeText(link).then(
      () => setLabel('Copied'),
      () => setLabel('Copy failed')
    )
  }
  return (
    <footer className="invitation">
      <p>Anyone with your link can message you privately.</p>
      <button className="primary" onClick={copy} onBlur={() => setLabel('Copy link')}>
        {label}
      </button>
      <a className="quiet" href={link} target="_blank">
        Open as a visitor
      </a>
    </footer>
  )
}
