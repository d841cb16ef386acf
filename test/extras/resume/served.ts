import { decodeStoreQueryResponse, decodeWakuMessageKeyValue } from 'waku-light/wire'
import type { Archive } from '../../helpers/archive.ts'

/** What store nodes have sent. */
export interface Served {
  requests: number
  messages: number
  /** Entries without a message. */
  hashes: number
}

/** Counts the answers of store nodes. Returns a function that tells what they have sent since its last call. */
export function countServed(archives: readonly Archive[]): () => Served {
  let served: Served = { requests: 0, messages: 0, hashes: 0 }
  for (const archive of archives) {
    const answer = archive.answer.bind(archive)
    archive.answer = (...request) => {
      const bytes = answer(...request)
      served.requests++
      for (const entry of decodeStoreQueryResponse(bytes, 1_000).messages) {
        const { message } = decodeWakuMessageKeyValue(entry)
        served[message === undefined ? 'hashes' : 'messages']++
      }
      return bytes
    }
  }
  return () => {
    const taken = served
    served = { requests: 0, messages: 0, hashes: 0 }
    return taken
  }
}
