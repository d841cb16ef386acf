import { hasErrorCode } from '../errors.ts'
import { FilterClient } from '../extras/filter/index.ts'
import {
  createReceiver,
  type ReceiverState,
  type ReceiverSubscription
} from '../extras/resume/index.ts'
import type { LightNode } from '../node/index.ts'
import { StoreClient, type StoredMessage } from '../store/index.ts'
import { describeError } from './failures.ts'
import type { Terminal } from './terminal.ts'

/** A content topic and its shard. */
export interface Topic {
  readonly contentTopic: string
  readonly pubsubTopic: string
}

/** Arguments of {@link listen}. */
export interface ListenInit {
  readonly node: LightNode
  readonly terminal: Terminal
  readonly topics: readonly Topic[]
  /** Ends the listening. */
  readonly signal: AbortSignal
  onMessage(message: StoredMessage): void
  /** Called when all topics are received for the first time. */
  onListening(): void
  /** Called if a topic can be received neither from the filter nor from the store: at the start, or because all nodes forbid it. */
  onFailure(reason: string): void
}

/**
 * Receives new messages, and tells the user whenever the way in which they arrive changes.
 *
 * @returns a function that tells whether all topics are received, or were at the end
 */
export function listen(init: ListenInit): () => boolean {
  const { node, topics, signal } = init
  signal.throwIfAborted()
  const store = new StoreClient(node)
  const receiver = createReceiver({ node, store, filter: new FilterClient(node) })
  signal.addEventListener('abort', () => receiver.close())
  let starting = topics.length
  const onStart = (): void => {
    if (--starting === 0) {
      init.onListening()
    }
  }
  const watches = topics.map((topic) =>
    watch(init, topic, receiver.subscribe(topic, init.onMessage), onStart)
  )
  return () => watches.every((isListening) => isListening())
}

/** Reports the changes of one topic's state. Returns a function that tells whether the topic was received at the last one. */
function watch(
  { terminal, signal, onFailure }: ListenInit,
  { contentTopic, pubsubTopic }: Topic,
  subscription: ReceiverSubscription,
  onStart: () => void
): () => boolean {
  /** The last state that was reported. */
  let last: ReceiverState | undefined
  let hasTried = false
  const report = (state: ReceiverState): void => {
    const { status, error } = state
    const before = last
    if (signal.aborted || (before === undefined && status !== 'live' && !(hasTried && error))) {
      return // Still starting.
    }
    last = state
    const reason = error === undefined ? '' : `: ${describeError(error)}`
    const isForbidden = hasErrorCode(error, 'ERR_REMOTE_STATUS') && error.statusCode === 403
    if (status === 'offline' && (before === undefined || isForbidden)) {
      return onFailure(`cannot listen on ${contentTopic}${reason}`)
    }
    if (before === undefined) {
      onStart()
    }
    if (status === 'live' && before === undefined) {
      terminal.note(`listening on ${contentTopic} (${pubsubTopic})`)
    } else if (status !== before?.status) {
      const problem =
        before?.status === 'live'
          ? `lost the subscription to ${contentTopic}`
          : `cannot poll the store for ${contentTopic}`
      const texts = {
        live: `listening again on ${contentTopic}`,
        polling: `listening on ${contentTopic} by polling the store${reason}`,
        offline: `${problem} (will retry)${reason}`
      }
      terminal.warn(texts[status])
    }
    if (status === 'live' && error && (!before || (before.status === 'live' && !before.error))) {
      terminal.warn(
        `messages sent while disconnected may be missed because the store cannot be read${reason}`
      )
    }
  }
  subscription.onStateChange(report)
  // Until the first attempt has ended, another node may still accept the subscription.
  const onTried = (): void => {
    hasTried = true
    report(subscription.state)
  }
  subscription.isLive().then(onTried, onTried)
  return () => last !== undefined && last.status !== 'offline'
}
