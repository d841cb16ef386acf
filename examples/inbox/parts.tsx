import { type ReactNode, useState } from 'react'
import type { ChannelStatus } from 'waku-light/channel'
import { hasErrorCode } from 'waku-light/errors'

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

export function Card({ title, children }: { title: string; children: ReactNode }): ReactNode {
  return (
    <main className="card">
      <h1>{title}</h1>
      {children}
    </main>
  )
}

/** Says what is wrong with the connection or the storage. */
export function Trouble({ status, error }: { status: ChannelStatus; error?: Error }): ReactNode {
  if (hasErrorCode(error, 'ERR_STORAGE', 'ERR_STORAGE_FULL', 'ERR_INVALID_ARGUMENT')) {
    return <p className="notice">Something went wrong: {error.message}</p>
  }
  if (status.connection === 'offline') {
    return (
      <p className="notice delayed" title={error?.message}>
        No connection. Your messages will be sent when you reconnect.
      </p>
    )
  }
  return null
}

interface ConfirmProps {
  readonly label: string
  readonly question: string
  readonly onConfirm: () => Promise<void>
}

/** A button that asks before it deletes something. */
export function Confirm({ label, question, onConfirm }: ConfirmProps): ReactNode {
  const [state, setState] = useState<{ isBusy?: boolean; problem?: string }>()
  const confirm = (): void => {
    setState({ isBusy: true })
    onConfirm().catch((error: unknown) => setState({ problem: messageOf(error) }))
  }
  return (
    <>
      <button className="quiet" onClick={() => setState({})}>
        {label}
      </button>
      {state && (
        <dialog
          ref={(dialog) => void (dialog?.open || dialog?.showModal())}
          onClose={() => setState(undefined)}
          aria-label={label}
        >
          <p>{question}</p>
          {state.problem && <p role="alert">{state.problem}</p>}
          <footer>
            <button className="quiet" onClick={() => setState(undefined)}>
              Stay
            </button>
            <button className="primary danger" disabled={state.isBusy} onClick={confirm}>
              {label} and delete
            </button>
          </footer>
        </dialog>
      )}
    </>
  )
}

const ICONS = {
  back: 'M15 5l-7 7 7 7',
  photo: 'M4 5h16v14H4zM4 16l5-5 4 4 2-2 5 5M15.5 9h.01',
  send: 'M12 19V5M6 11l6-6 6 6',
  delete: 'M5 7h14M10 7V4h4v3M7 7l1 13h8l1-13'
}

export function Icon({ name }: { name: keyof typeof ICONS }): ReactNode {
  return (
    <svg viewBox="0 0 24 24" aria-hidden>
      <path d={ICONS[name]} />
    </svg>
  )
}
