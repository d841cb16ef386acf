import { type KeyboardEvent, type ReactNode, useEffect, useRef, useState } from 'react'
import { type Note, upload } from './messaging.ts'
import { Icon } from './parts.tsx'

interface Props {
  readonly send: (note: Note) => Promise<unknown>
  readonly onError: (error: unknown) => void
}

/** The field for text, and the button for a photo or another file. */
export function Composer({ send, onError }: Props): ReactNode {
  const [text, setText] = useState('')
  const [uploading, setUploading] = useState<{ name: string; share: number }>()
  const cancelling = useRef<AbortController>(undefined)
  useEffect(() => () => cancelling.current?.abort(), [])

  function sendText(): void {
    if (text.trim() !== '') {
      setText('')
      send({ text: text.trim() }).catch((error: unknown) => {
        setText((typed) => text + typed)
        onError(error)
      })
    }
  }

  function sendFile(file: File): void {
    const { name } = file
    cancelling.current = new AbortController()
    const { signal } = cancelling.current
    setUploading({ name, share: 0 })
    upload(file, {
      signal,
      timeoutMs: Infinity,
      onProgress: ({ detail }) =>
        setUploading({ name, share: detail.bytes / detail.totalBytes || 0 })
    })
      .then((reference) => send({ text: '', file: reference }))
      .finally(() => setUploading(undefined))
      .catch((error: unknown) => signal.aborted || onError(error))
  }

  function onKeyDown(event: KeyboardEvent): void {
    if (event.key === 'Enter' && !event.shiftKey && !event.nativeEvent.isComposing) {
      event.preventDefault()
      sendText()
    }
  }

  return (
    <>
      {uploading && (
        <div className="notice upload">
          <span>
            Keep this page open to send <bdi>{uploading.name}</bdi>
          </span>
          <progress value={uploading.share} />
          <button className="quiet" onClick={() => cancelling.current?.abort()}>
            Cancel
          </button>
        </div>
      )}
      <footer className="composer">
        <label className="round" title="Send a photo or a file">
          <Icon name="photo" />
          <input
            type="file"
            aria-label="Send a photo or a file"
            disabled={uploading !== undefined}
            onChange={({ target }) => {
              if (target.files?.[0]) sendFile(target.files[0])
              target.value = ''
            }}
          />
        </label>
        <textarea
          aria-label="Message"
          placeholder="Write a message"
          rows={1}
          value={text}
          onChange={({ target }) => setText(target.value)}
          onKeyDown={onKeyDown}
        />
        <button className="round primary" aria-label="Send" onClick={sendText}>
          <Icon name="send" />
        </button>
      </footer>
    </>
  )
}
