import { useEffect, useMemo, useRef, useState, useSyncExternalStore } from 'react'
import { InvalidArgumentError } from '../../errors.ts'
import type { LightNode } from '../../node/light-node.ts'
import { toFeedSettings } from '../../store/feed/create-feed.ts'
import type { StoreCriteria } from '../../store/model/criteria.ts'
import { createFeedSource, type UseFeedOptions, type UseFeedResult } from './feed-source.ts'
import { useNode } from './use-node.ts'

/** How many feeds in a row may be replaced just as their first page arrives, before we take it for a loop. */
const MAX_MISSES = 3

/**
 * Lists the newest messages, adds new ones as they arrive, and loads older ones on request, like
 * {@link createFeed}. The hook never throws: an invalid argument or a rejected promise is reported
 * in `error`, with the status `failed`.
 *
 * You can pass the criteria and options inline, because the hook compares them by value. It opens a
 * new feed whenever a value or the codec's `keyId` changes, so keep values such as `new Date()` in
 * state. If a value changes on every render, the hook fails.
 *
 * Components share a feed if they pass the same light node and equal criteria and options. They
 * must also pass the very same `codec` and `strategy` objects when they open the feed. An unused
 * feed is cached for five minutes, so its pages are still there when the user comes back. Up to ten
 * unused feeds are cached per light node.
 *
 * @param node - a light node, or a promise that resolves to one. Without a light node, for example
 * on a server, the hook returns the messages from `initialPage`.
 *
 * @example
 * ```ts
 * const { messages, hasOlder, loadOlder } = useFeed(
 *   node,
 *   { contentTopics },
 *   { codec: json<Chat>() }
 * )
 * ```
 */
export function useFeed<T>(
  node: LightNode | PromiseLike<LightNode | undefined> | null | undefined,
  criteria: Omit<StoreCriteria, 'timeEnd'>,
  options: UseFeedOptions<T>
): UseFeedResult<T> {
  const outcome = useNode(node)
  const [component] = useState({})
  const [loop, setLoop] = useState<Error>()
  const key = describe(criteria, options)
  // A page that is left over from another date or key would be the wrong start for this feed.
  const keyOfPage = useMemo(() => key, [options?.initialPage])
  const firstOptions = useMemo(
    () => (keyOfPage === key ? options : { ...options, initialPage: undefined }),
    [key]
  )
  const source = useMemo(
    () =>
      createFeedSource(loop ? { error: loop } : outcome, {
        key,
        component,
        criteria,
        options: firstOptions
      }),
    [outcome.node, outcome.error, loop, key]
  )
  const state = useSyncExternalStore(source.subscribe, source.getState, source.getFirstState)
  useLoopCheck(source.getState, state, setLoop)
  return state
}

/** With a time such as `new Date()`, the render that would show a feed's first page opens another feed instead, over and over. */
function useLoopCheck<T>(
  getState: () => UseFeedResult<T>,
  { status }: UseFeedResult<T>,
  fail: (error: Error) => void
): void {
  const last = useRef({ getState, status, misses: 0 })
  useEffect(() => {
    const before = last.current
    const isMiss =
      before.getState !== getState &&
      before.status === 'loading' &&
      before.getState().status === 'ready'
    last.current = { getState, status, misses: isMiss ? before.misses + 1 : 0 }
    if (last.current.misses > MAX_MISSES) {
      const problem = 'change on every render; store values such as `new Date()` in React state'
      fail(new InvalidArgumentError('criteria', `or options ${problem}`))
    }
  })
}

/** Returns the same text for arguments that are written again with the same values, or with another initial page. */
function describe(criteria: StoreCriteria, options: UseFeedOptions<unknown>): string {
  try {
    const { codec, strategy, ...values } = toFeedSettings(criteria, {
      ...options,
      filter: undefined
    })
    const all = [values, codec.keyId, Boolean(strategy), options.filter === false]
    return JSON.stringify(all, (_, value: unknown) =>
      typeof value === 'bigint' ? String(value) : value
    )
  } catch (error) {
    return String(error) // The source gets the same error, and shows it.
  }
}
