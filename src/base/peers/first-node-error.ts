import { IncompleteHistoryError, NoUsablePeerError, type PeerFailure } from '../../errors.ts'

/** Ends a call that can't show doubt, after it has delivered what the other nodes have. */
export class FirstNodeError extends IncompleteHistoryError {
  /** @param cure - how this call can do without the node */
  constructor(position: string, failure: PeerFailure & { listIndex?: number }, cure: string) {
    const role = failure.listIndex
      ? 'the first listed node for some shards'
      : 'the first listed node'
    const message = `${role}, ${failure.peerId}, is down (${failure.error.message}), and may have messages that the others lack; try again when it is back, pass timeoutMs if it is only slow, ${cure}, or set sameHistory if your nodes share a database`
    super(position, new NoUsablePeerError([failure], message))
  }
}
