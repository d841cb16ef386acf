import type { MessageDecoder } from '../../base/decoding/message-decoder.ts'
import { hasErrorCode, IncompleteHistoryError } from '../../errors.ts'
import type { WalkOptions } from '../options.ts'
import { digest } from './criteria.ts'
import type { MessagePage } from './page.ts'
import { encodePosition, parseToken } from './position.ts'

/** The pages of a walk that is read with a codec. */
export interface TrackedWalk {
  readonly pages: AsyncGenerator<MessagePage>
  /** Adds to a page's position what the codec has skipped so far. */
  readonly mark: (token: string) => string
}

/** Makes positions remember where a codec began to skip messages. Only a codec with the same keys goes on past those. */
export function trackSkips(
  read: (options: WalkOptions) => AsyncGenerator<MessagePage>,
  options: WalkOptions,
  decoder: MessageDecoder
): TrackedWalk {
  const saved = parseToken(options.position ?? '')
  const [since = options.position ?? null, keys] = saved?.skip ?? []
  // With the criteria in the digest, the positions of two queries don't show that they share a key.
  const hasSameKeys = saved && keys === digest([saved.digest, decoder.reader])
  const position = hasSameKeys ? encodePosition({ ...saved, skip: undefined }) : options.position
  const mark = (token: string): string => {
    const next = (hasSameKeys || decoder.mayLackKey) && parseToken(token)
    return next
      ? encodePosition({ ...next, skip: [since, digest([next.digest, decoder.reader])] })
      : token
  }
  async function* markError(pages: AsyncGenerator<MessagePage>): AsyncGenerator<MessagePage> {
    try {
      yield* pages
    } catch (error) {
      throw hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY')
        ? new IncompleteHistoryError(mark(error.position), error.cause)
        : error
    }
  }
  return { pages: markError(read({ ...options, position })), mark }
}
