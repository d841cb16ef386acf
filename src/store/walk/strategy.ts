import { Deadline } from '../../base/lib/async/deadline.ts'
import { ClosedError, InvalidArgumentError } from '../../errors.ts'
import type { Criteria } from '../model/criteria.ts'
import type { MessagePage } from '../model/page.ts'
import type { WalkPosition } from '../model/position.ts'
import type { StoreProtocol } from '../model/protocol-version.ts'
import type { FailuresInit } from '../session/failover.ts'

/** The dependencies and validated options of a walk through history. */
export interface WalkInit extends FailuresInit {
  readonly criteria: Criteria
  readonly forward: boolean
  readonly pageLimit: number
  /** False: messages have a hash and nothing else. */
  readonly includeData: boolean
  /** The versions in which to ask for messages, if a node turns out to be too old to list hashes. */
  readonly messageProtocols: readonly StoreProtocol[]
  /** True if a list of hashes may go on past the end of a long time range, which saves up to two requests. */
  readonly mayOvershoot?: boolean
  /** True if a list of hashes may repeat one after a retry, because the caller removes duplicates. */
  readonly mayRepeatHashes?: boolean
  /** Where to start. */
  readonly position: WalkPosition
  /** Makes the token for a page or an error. */
  readonly encodePosition: (position: WalkPosition) => string
  /** False: does not ask a second node if the first one is silent. @default true */
  readonly mayAskSecond?: boolean
  /** False: does without WebCrypto, so that a later answer cannot overtake one that is being hashed. @default true */
  readonly mayWaitForHash?: boolean
  /** Gets the time of each message that a node is known to have, even if it is not delivered again. */
  readonly onMet?: ((timestamp: bigint) => void) | undefined
  /** Gets each valid message that is not delivered. `isBeyond` is true for the one that has ended a long time range. */
  readonly onSkipped?: (messageHash: Uint8Array, isBeyond: boolean) => void
  readonly signal?: AbortSignal
}

/**
 * A strategy for fetching the pages of a query. Pass it to a {@link StoreClient} method as the
 * `strategy` option.
 *
 * Every strategy delivers each matching message once and in order, or throws an error with the
 * position to resume from. Strategies that you don't import stay out of your bundle.
 */
export interface WalkStrategy<Page extends MessagePage = MessagePage> {
  /** Tells TypeScript the type of the strategy's pages. It is never set. */
  readonly pageType?: Page
  /** The number of nodes that `sources` reads. @internal */
  readonly count?: number
  /**
   * Checks its arguments at once, and requests nothing until the result is iterated.
   *
   * @internal
   */
  readonly begin: (init: WalkInit) => AsyncGenerator<Page>
}

/** Starts a walk, as a strategy does. */
export type BeginWalk = (init: WalkInit) => AsyncGenerator<MessagePage>

/** @throws an {@link InvalidArgumentError} if the value is not a strategy */
export function assertStrategy(strategy: WalkStrategy | null): void {
  if (typeof strategy?.begin !== 'function') {
    throw new InvalidArgumentError(
      'strategy',
      'is not valid; create one with sources() or parallel()'
    )
  }
}

/** A walk whose pages can be prefetched, and which can be stopped at any time. */
export class RunningWalk {
  readonly deadline: Deadline
  readonly #pages: AsyncGenerator<MessagePage>

  constructor(begin: BeginWalk, init: WalkInit) {
    this.deadline = new Deadline([init.signal])
    this.#pages = begin({ ...init, signal: this.deadline.signal })
  }

  /** Requests the next page. Don't call it after the last one. */
  ask(): Promise<MessagePage> {
    return this.#pages.next().then(({ value }) => value as MessagePage)
  }

  /** Aborts pending requests. */
  async close(): Promise<void> {
    this.deadline.close()
    this.deadline.abort(new ClosedError('the query'))
    await this.#pages.return(undefined)
  }
}
