import { type ReactNode, useEffect, useState } from 'react'
import type { ChannelMessage, MessageStatus } from 'waku-light/channel'
import { Attachment } from './attachment.tsx'
import { Composer } from './composer.tsx'
import type { Note, useConversation } from './messaging.ts'
import { Icon, messageOf, Trouble } from './parts.tsx'

const NOTICE_MS = 6_000
const STATUS: Record<MessageStatus, string> = {
  sending: 'Waiting',
  published: 'Sent',
  stored: 'Stored',
  unknown: 'Unconfirmed',
  failed: 'Not sent'
}

interface Props {
  readonly chat: ReturnType<typeof useConversation>
  readonly title: string
  /** Tells people with the same name apart. */
  readonly tag?: string
  readonly isShown: boolean
  readonly send: (note: Note) => Promise<unknown>
  readonly onBack?: () => void
  /** Buttons of the header. */
  readonly children: ReactNode
}

/** One conversation, for either side. */
export function Thread({ chat, title, tag, isShown, send, onBack, children }: Props): ReactNode {
  const { channel, messages, status, error, isOnline } = chat
  const [notice, setNotice] = useState('')
  const report = (problem: unknown): void => setNotice(messageOf(problem))

  useEffect(() => {
    const timer = setTimeout(() => setNotice(''), NOTICE_MS)
    return () => clearTimeout(timer)
  }, [notice])

  useEffect(() => {
    const markRead = (): void => {
      if (isShown && !document.hidden && status.unread > 0) channel?.markRead().catch(report)
    }
    markRead()
    document.addEventListener('visibilitychange', markRead)
    return () => document.removeEventListener('visibilitychange', markRead)
  }, [channel, isShown, status.unread, messages])

  async function remove({ id, status }: ChannelMessage<Note>): Promise<void> {
    if (status === 'sending' && (await channel?.cancel(id)) === 'cancelled') {
      setNotice('Message deleted before it was sent.')
    } else {
      await channel?.remove(id)
      setNotice('Deleted from this browser. The other person may still have it.')
    }
  }

  async function retry({ id }: ChannelMessage<Note>): Promise<void> {
    await channel?.retry(id)
  }

  async function loadOlder(): Promise<void> {
    const result = await channel?.loadOlder()
    if (result === 'end') setNotice('No older messages.')
    if (result === 'offline') setNotice('Reconnect to load older messages.')
  }

  const mayHaveOlder = messages.length >= 20 && status.completeSince?.getTime() !== 0
  return (
    <section className="thread" hidden={!isShown} aria-label={`Conversation with ${title}`}>
      <header>
        {onBack && (
          <button className="round back" aria-label="Back to the inbox" onClick={onBack}>
            <Icon name="back" />
          </button>
        )}
        <div>
          <h2 dir="auto">{title}</h2>
          <small>
            {isOnline ? <span className="online">Online</span> : 'Appears offline'}
            {tag && ` · key ${tag}`}
          </small>
        </div>
        {children}
      </header>
      <Trouble status={status} error={error} />
      <div className="scroller">
        <ol aria-live="polite">
          {mayHaveOlder && (
            <li className="empty">
              <button className="quiet" onClick={() => void loadOlder().catch(report)}>
                Show older messages
              </button>
            </li>
          )}
          {channel && messages.length === 0 && <li className="empty">No messages yet.</li>}
          {messages.map((message) => (
            <Bubble
              key={message.id}
              message={message}
              onRetry={() => void retry(message).catch(report)}
              onDelete={() => void remove(message).catch(report)}
            />
          ))}
        </ol>
      </div>
      <p className="notice" role="status">
        {notice}
      </p>
      <Composer send={send} onError={report} />
    </section>
  )
}

interface BubbleProps {
  readonly message: ChannelMessage<Note>
  readonly onRetry: () => void
  readonly onDelete: () => void
}

function Bubble({ message, onRetry, onDelete }: BubbleProps): ReactNode {
  const { data, isOwn, sentAt, status, reason } = message
  return (
    <li className={isOwn ? 'message own' : 'message'}>
      <div className="bubble">
        {data.file && <Attachment reference={data.file} />}
        {data.text && <p dir="auto">{data.text}</p>}
        <small title={reason}>
          {formatTime(sentAt)}
          {status && ` · ${STATUS[status]}`}
          {(status === 'failed' || status === 'unknown') && (
            <button className="quiet" onClick={onRetry}>
              Send again
            </button>
          )}
        </small>
      </div>
      <button className="round delete" aria-label="Delete" title="Delete" onClick={onDelete}>
        <Icon name="delete" />
      </button>
    </li>
  )
}

export function formatTime(date: Date): string {
  const isToday = date.toDateString() === new Date().toDateString()
  return date.toLocaleString([], { timeStyle: 'short', dateStyle: isToday ? undefined : 'short' })
}
