import { useEffect, useMemo, useRef, useState, useSyncExternalStore } from 'react'
import { every, wallNow } from '../../base/lib/async/clock.ts'
import { definedOnly, hasUndefinedTopics } from '../../base/lib/checks.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type { LightNode } from '../../node/light-node.ts'
import { toFeedSettings } from '../../store/feed/create-feed.ts'
import type { StoreCriteria } from '../../store/model/criteria.ts'
import { createFeedSource, type UseFeedOptions, type UseFeedResult } from './feed-source.ts'
import { findPending, type NodeOutcome, useNode } from './use-node.ts'
import { useOlderRef } from './use-older-ref.ts'

/** On a busy page, a dragged slider causes misses too. So the hook stops asking early, but fails late. */
const MISSES_TO_PAUSE = 4
const MISSES_TO_FAIL = 200
const PROBE_MS = 2
const RECOVERY_MS = 1_000
const LOOP = 'or options change on every render; store values such as `new Date()` in React state'

/**
 * Lists the newest messages, adds new ones as they arrive, and loads older ones on request, like
 * {@link createFeed}. The hook never throws: an invalid argument or a rejected promise is reported
 * in `error`, with the status `failed`.
 *
 * You can pass the criteria and options inline, because the hook compares them by value. It opens a
 * new feed whenever a value or the codec's `keyId` changes, so keep values such as `new Date()` in
 * state. If a value changes on every render, the hook fails until that stops. New messages are
 * decoded with the latest codec.
 *
 * Components share a feed if they pass the same light node and equal criteria and options. They
 * must also pass the very same `codec` and `strategy` objects when they open the feed. An unused
 * feed is cached for five minutes, so its pages are still there when the user comes back. Up to ten
 * unused feeds are cached per light node.
 *
 * @param node - a light node, or a promise that resolves to one. Without a light node, for example
 * on a server, the hook returns the messages from `initialPage`.
 * @param criteria - the messages to list. While `contentTopics` is `undefined`, the hook reads
 * nothing, and shows only its `initialPage`. Omit the key to match all topics.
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
export function useFeed<T, Input = T>(
  node: LightNode | PromiseLike<LightNode | undefined> | null | undefined,
  criteria: Omit<StoreCriteria, 'timeEnd' | 'contentTopics'> & {
    readonly contentTopics?: readonly string[] | undefined
  },
  options: UseFeedOptions<T, Input>
): UseFeedResult<T, Input> {
  const [component, setComponent] = useState({})
  const isWaiting = hasUndefinedTopics(criteria)
  const known = isWaiting ? definedOnly(criteria) : criteria
  const key = `${isWaiting} ${describe(known, options)}`
  const given = useNode(node)
  const outcome = useLoopCheck(key) ?? given
  const page = options?.initialPage
  // A page that is left over from another date, key or user would be the wrong start for this feed.
  const latest = useMemo(() => ({ key, node: given.node, page }), [page])
  const first = useMemo(() => latest, [key])
  useEffect(() => void (first.node ??= given.node))
  const isOwn = first.key === key && (first.node ?? given.node) === given.node
  const settings = { ...options, initialPage: isOwn ? first.page : undefined }
  const source = useMemo(
    () =>
      createFeedSource(outcome, { key, component, criteria: known, options: settings, isWaiting }),
    [outcome.node, outcome.error, key, component]
  )
  const state = useSyncExternalStore(source.subscribe, source.getState, source.getFirstState)
  useEffect(() => {
    if (!source.setCodec(options?.codec)) {
      setComponent({}) // A new identity opens another feed.
    }
  })
  const olderRef = useOlderRef(state)
  const nextNode = useRef<ReturnType<typeof findPending>>(undefined)
  nextNode.current = outcome.node && findPending(node) // It may be new in each render, and the result must not be.
  return useMemo(() => Object.freeze({ ...state, olderRef, nextNode }), [state])
}

/**
 * Renders again after each change of `key`, as soon as the clock has moved. A miss is a key that differs in that render, as with
 * `new Date()`. After several in a row, returns an outcome to use instead of the light node.
 */
function useLoopCheck(key: string): NodeOutcome | undefined {
  const [probe, setProbe] = useState({ key, misses: 0 })
  const misses = useMemo(() => (probe.key === key ? 0 : probe.misses + 1), [probe])
  const isLoop = misses >= MISSES_TO_FAIL
  const error = useMemo(() => new InvalidArgumentError('criteria', LOOP), [])
  useEffect(() => {
    const startMs = wallNow()
    const render = (): unknown => wallNow() !== startMs && setProbe({ key, misses })
    const isStable = probe.key === key && misses === 0
    return isStable ? undefined : every(isLoop ? RECOVERY_MS : PROBE_MS, render)
  }, [key, probe])
  return misses < MISSES_TO_PAUSE ? undefined : { error: isLoop ? error : undefined }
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
