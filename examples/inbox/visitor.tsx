import { type ReactNode, useRef, useState } from 'react'
import { knock, type Note, type User, useConversation } from './messaging.ts'
import { Card, Confirm } from './parts.tsx'
import { Thread } from './thread.tsx'

interface Props {
  readonly me: User
  readonly agent: Uint8Array
  readonly onLogOut: () => Promise<void>
}

/** The page of somebody who writes to the agent. */
export function Visitor({ me, agent, onLogOut }: Props): ReactNode {
  const [name, setName] = useState(() => localStorage.getItem(me.storage))
  const chat = useConversation(me, agent)
  const lastSend = useRef<Promise<unknown>>(Promise.resolve())

  function join(form: FormData): void {
    const typed = (form.get('name') as string).trim()
    localStorage.setItem(me.storage, typed)
    setName(typed)
  }

  async function leave(): Promise<void> {
    await chat.send({ text: 'bye' }, { ephemeral: true }).catch(() => {})
    await onLogOut()
  }

  if (name === null) {
    return (
      <Card title="Contact support">
        <p>Only you and support can read this conversation. No account needed.</p>
        <form action={join}>
          <label>
            Your name
            <input name="name" required pattern=".*\S.*" maxLength={40} autoComplete="name" />
          </label>
          <button className="primary">Start</button>
        </form>
      </Card>
    )
  }
  // The knock is saved first, because the agent would never see a message without one. Each note waits for the one before.
  const send = (note: Note): Promise<unknown> => {
    const sending = lastSend.current.then(() => knock(me, agent, name)).then(() => chat.send(note))
    lastSend.current = sending.catch(() => {})
    return sending
  }
  return (
    <main className="single">
      <Thread chat={chat} title="Support" send={send} isShown>
        <Confirm
          label="Leave"
          question="Delete this conversation and your key from this browser? Unsent messages will be discarded, and you will not see any new replies. Support keeps its copy."
          onConfirm={leave}
        />
      </Thread>
    </main>
  )
}
