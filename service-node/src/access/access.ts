import type { PeerId } from '@libp2p/interface'
import type { Pages } from '../archive/archive.ts'
import { BUDGET_LIMITS } from '../client-texts.ts'
import type { ResolvedOptions } from '../options.ts'
import { isOfApplications } from './applications.ts'
import { type AccessRequest, Authorizer } from './authorize.ts'
import { Budgets, toPresenceLimits } from './budget.ts'
import type { Caller } from './caller.ts'
import { Refusal, type RefusalReason } from './refusal.ts'
import { Validator } from './validate.ts'
import { type Searches, VisiblePages } from './visible-pages.ts'

/** Protocols that give a peer every message, so that a restricted node speaks them only with named peers. */
type FleetProtocol = 'relay' | 'sync'

export interface AccessInit {
  readonly options: Pick<
    ResolvedOptions,
    | 'applications'
    | 'requireContentTopics'
    | 'authorize'
    | 'validate'
    | 'budget'
    | 'maxConnectionsPerAddress'
    | 'peers'
    | 'logger'
  >
  nowMs(): number
  /** Whether the last attempt to dial one of `peers` has failed. */
  isPeerUnreachable(): boolean
  onRefused(reason: RefusalReason | FleetProtocol): void
}

/** Topics of one request that `authorize` is asked about at a time. */
const TOPICS_AT_ONCE = 10

/** A peer whose address has no peer id is a stranger until this node has dialed it, which takes up to five seconds. */
const RECOGNITION_MS = 8_000

/** Refusals that can mean a wrong setting. The others are what the operator has asked for. */
const WARNINGS: Partial<Record<RefusalReason, string>> = {
  application:
    'rejected a content topic from an unlisted application. If the application is yours, add it with --application',
  budget:
    'an IP address has used up its push budget. If the traffic is legitimate, raise --budget-messages and --budget-bytes',
  busy: 'rejected a request because too many checks are pending. Speed up your `authorize` and `validate` functions'
}

/** Decides who may do what, by `applications`, `requireContentTopics`, `authorize`, `validate` and `budget`. */
export class Access {
  /** Whether any of these options is set. */
  readonly isRestricted: boolean
  readonly validator: Validator | undefined
  readonly #init: AccessInit
  readonly #named: Set<string>
  /** The refused peers that may yet turn out to be named. */
  readonly #doubtful = new Set<string>()
  readonly #authorizer: Authorizer | undefined
  /** A message counts against the first budget of its kind that has room. */
  readonly #budgets: Readonly<Record<'stored' | 'ephemeral', readonly Budgets[]>> | undefined
  readonly #searches: Searches = { running: 0, isClosed: false }

  constructor(init: AccessInit) {
    const { applications, requireContentTopics, authorize, validate, budget, peers, logger } =
      init.options
    this.#init = init
    this.isRestricted =
      requireContentTopics || (applications ?? authorize ?? validate ?? budget) !== undefined
    this.#named = new Set(peers.flatMap((address) => findPeerId(address) ?? []))
    const presence = toPresenceLimits(init.options.maxConnectionsPerAddress)
    this.#budgets = budget && {
      stored: [new Budgets(budget, init.nowMs)],
      ephemeral: [new Budgets(presence, init.nowMs), new Budgets(budget, init.nowMs)]
    }
    this.validator = validate && new Validator(validate, logger)
    this.#authorizer =
      authorize &&
      new Authorizer(
        authorize,
        (reason) => {
          logger.error({ reason }, 'the `authorize` function failed, so the request was rejected')
        },
        init.nowMs
      )
  }

  /** The peers that the operator has named, with `peers` or `connect()`. */
  get namedPeers(): ReadonlySet<string> {
    return this.#named
  }

  /** Adds a peer that answered at an address that the operator has named. */
  addNamedPeer(peer: PeerId): void {
    this.#named.add(peer.toString())
  }

  /** Whether a peer may get every message. */
  isTrusted(peer: PeerId): boolean {
    return !this.isRestricted || this.#named.has(peer.toString())
  }

  /** Like {@link Access.isTrusted}, for a peer that asks to relay or sync. Counts and logs a refusal. */
  admitsTo(protocol: FleetProtocol, peer: PeerId): boolean {
    if (this.isTrusted(peer)) {
      return true
    }
    this.#init.onRefused(protocol)
    if (this.#init.options.peers.every(findPeerId)) {
      this.#logStranger(protocol, peer)
    } else if (!this.#doubtful.has(peer.toString())) {
      this.#doubtful.add(peer.toString())
      setTimeout(() => this.#logStranger(protocol, peer), RECOGNITION_MS).unref()
    }
    return false
  }

  /** @throws a {@link Refusal} unless the caller may act on all the topics */
  async check(
    caller: Caller,
    action: AccessRequest['action'],
    contentTopics: readonly (string | undefined)[]
  ): Promise<void> {
    // Named peers may read everything. But the node would not keep what they push for other applications.
    const isTrusted = this.isTrusted(caller.peer)
    if (isTrusted && action !== 'push') {
      return
    }
    const foreign = contentTopics.find((topic) => topic !== undefined && !this.#serves(topic))
    if (foreign !== undefined) {
      throw this.refuse('application', { client: caller.address, contentTopic: foreign })
    }
    if (!isTrusted && (await this.#findDenied(caller, action, contentTopics, 1)).length > 0) {
      throw this.refuse('authorize')
    }
  }

  /**
   * Admits a store query, and returns the part of the archive that the caller may read.
   *
   * @param isLookup - whether the query names hashes. Then the topics of the messages decide
   * @throws a {@link Refusal}, as do the methods of the result
   */
  async openPages(
    caller: Caller,
    pages: Pages,
    contentTopics: readonly string[],
    isLookup = false
  ): Promise<Pages> {
    const { applications, requireContentTopics, authorize } = this.#init.options
    if (this.isTrusted(caller.peer)) {
      return pages
    }
    if (contentTopics.length > 0) {
      await this.check(caller, 'query', contentTopics)
    } else if (!isLookup) {
      if (requireContentTopics) {
        throw this.refuse('no-content-topics')
      }
      await this.check(caller, 'query', [undefined])
    }
    if (applications === undefined && authorize === undefined) {
      return pages
    }
    return new VisiblePages(pages, {
      admitted: contentTopics,
      searches: this.#searches,
      refuse: (reason) => this.refuse(reason),
      serves: this.#serves,
      findDenied: (topics) => this.#findDenied(caller, 'query', topics, Infinity)
    })
  }

  /**
   * Returns a function that counts a message against the caller's budget, or undefined if the caller has no limit. That function
   * returns another that takes the message back, and throws a {@link Refusal} if the budget is used up.
   *
   * @param isEphemeral - the message's own flag. A message that this node does not store for another reason may be stored by a peer
   */
  budgetOf(
    { peer, network }: Caller,
    isEphemeral = false
  ): ((bytes: number) => () => void) | undefined {
    const budgets = this.#budgets?.[isEphemeral ? 'ephemeral' : 'stored']
    if (budgets === undefined || this.isTrusted(peer)) {
      return undefined
    }
    return (bytes) => {
      for (const budget of budgets) {
        const refund = budget.spend(network, bytes)
        if (refund !== undefined) {
          return refund
        }
      }
      const isBySize = budgets.some((budget) => budget.hasMessagesLeft(network))
      const limit = isBySize ? BUDGET_LIMITS.bytes : BUDGET_LIMITS.messages
      throw this.refuse('budget', { client: network, isEphemeral }, limit)
    }
  }

  /** Counts a refusal, and returns it. `details` are for the log, and `addition` is for the client. */
  refuse(reason: RefusalReason, details: object = {}, addition?: string): Refusal {
    const warning = WARNINGS[reason]
    if (warning !== undefined) {
      this.#init.options.logger.warn(details, warning)
    }
    this.#init.onRefused(reason)
    return new Refusal(reason, addition)
  }

  prune(): void {
    for (const budget of Object.values(this.#budgets ?? {}).flat()) {
      budget.prune()
    }
  }

  /** Ends the requests that wait for `authorize` or `validate`, or search the archive. */
  close(): void {
    this.#searches.isClosed = true
    this.#authorizer?.close()
    this.validator?.close()
  }

  #logStranger(protocol: FleetProtocol, peer: PeerId): void {
    const mayBeNamed = this.#doubtful.delete(peer.toString()) && this.#init.isPeerUnreachable()
    if (!this.isTrusted(peer)) {
      const advice = mayBeNamed
        ? 'check that this node can reach it at a --peer address'
        : 'add it with --peer'
      const text = `rejected a peer's ${protocol} request because this node has access restrictions. If the peer is one of your nodes, ${advice}`
      this.#init.options.logger.info({ peerId: peer.toString() }, text)
    }
  }

  readonly #serves = (contentTopic: string): boolean =>
    isOfApplications(contentTopic, this.#init.options.applications)

  /**
   * Returns the topics that `authorize` denies. Stops asking once it has `enough` of them.
   *
   * @throws a {@link Refusal} if `authorize` gave no answer
   */
  async #findDenied<Topic extends string | undefined>(
    { peer, address, network }: Caller,
    action: AccessRequest['action'],
    contentTopics: readonly Topic[],
    enough: number
  ): Promise<Topic[]> {
    const authorizer = this.#authorizer
    const [peerId, waiting] = [peer.toString(), [...contentTopics]]
    const denied: Topic[] = []
    while (authorizer !== undefined && waiting.length > 0 && denied.length < enough) {
      const topics = waiting.splice(0, TOPICS_AT_ONCE)
      const verdicts = await Promise.all(
        topics.map((contentTopic) =>
          authorizer.ask({ peerId, address, action, contentTopic }, network)
        )
      )
      const failure = verdicts.find((verdict) => verdict !== undefined && verdict !== 'authorize')
      if (failure !== undefined) {
        // If it has answered for other topics, a 403 makes the client ask for each alone. Otherwise this one would hold them all up.
        const isPartial =
          waiting.length + topics.length < contentTopics.length ||
          verdicts.some((verdict) => verdict === undefined || verdict === 'authorize')
        throw this.refuse(failure === 'authorize-down' && isPartial ? 'authorize-failed' : failure)
      }
      denied.push(...topics.filter((_, index) => verdicts[index] === 'authorize'))
    }
    return denied
  }
}

/** The peer id at the end of a multiaddr. */
export function findPeerId(address: string): string | undefined {
  return /\/p2p\/([^/]+)$/.exec(address)?.[1]
}
