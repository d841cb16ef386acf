import { type ReactNode, useEffect, useState } from 'react'
import { describeFile } from 'waku-light/files'
import { download } from './messaging.ts'
import { messageOf } from './parts.tsx'

const PHOTO = /^image\/(avif|bmp|gif|jpeg|png|webp)$/
/** Larger photos, and all other files, are downloaded only on request. */
const MAX_PHOTO_BYTES = 6_000_000

/** Shows a photo, or offers a file. `downloadFile` gives HTML and SVG a neutral type, so their blob URLs run no scripts. */
export function Attachment({ reference }: { reference: string }): ReactNode {
  const { name, type, size } = describeFile(reference)
  const [isPhoto, setPhoto] = useState(PHOTO.test(type))
  const [attempt, setAttempt] = useState(isPhoto && size <= MAX_PHOTO_BYTES ? 1 : 0)
  const [{ url, share, problem }, setState] = useState<Download>({})

  useEffect(() => {
    if (attempt === 0) return
    const leaving = new AbortController()
    const { signal } = leaving
    setState({ share: 0 })
    download(reference, {
      signal,
      timeoutMs: Infinity,
      onProgress: ({ detail }) => setState({ share: detail.bytes / detail.totalBytes || 0 })
    })
      .then((blob) => {
        signal.throwIfAborted()
        const url = URL.createObjectURL(blob)
        signal.addEventListener('abort', () => URL.revokeObjectURL(url))
        setState({ url })
      })
      .catch((error: unknown) => signal.aborted || setState({ problem: messageOf(error) }))
    return () => leaving.abort()
  }, [reference, attempt])

  if (url && isPhoto) {
    return (
      <a href={url} target="_blank">
        <img src={url} alt={name || 'Photo'} onError={() => setPhoto(false)} />
      </a>
    )
  }
  return (
    <div className="file">
      <b dir="auto">{name || 'File'}</b>
      <small>
        {Math.ceil(size / 1_000).toLocaleString()} kB · <bdi>{type || 'unknown type'}</bdi>
      </small>
      {problem && <small role="alert">{problem}</small>}
      {share !== undefined && <progress value={share} />}
      {url && (
        <a className="quiet" href={url} download={name}>
          Save
        </a>
      )}
      {!url && share === undefined && (
        <button className="quiet" onClick={() => setAttempt(attempt + 1)}>
          Download
        </button>
      )}
    </div>
  )
}

interface Download {
  readonly url?: string
  /** From 0 to 1, while it runs. */
  readonly share?: number
  readonly problem?: string
}
