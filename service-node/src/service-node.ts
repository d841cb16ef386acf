import { FaultLog } from './admin/fault-log.ts'
import { logRetention } from './admin/retention-log.ts'
import type { Marks, Tables } from './archive/archive.ts'
import type { ImportOptions, ImportResult } from './archive/import-messages.ts'
import { checkNetwork } from './archive/network.ts'
import { openArchive } from './archive/open-archive.ts'
import type { RemoveResult } from './archive/remove-messages.ts'
import { describeListenError, ServiceNodeError } from './errors.ts'
import type { ImportedMessage } from './input/imported-message.ts'
import { generateKey, loadKey } from './input/key-file.ts'
import type { RemoveOptions, RemoveTarget } from './input/removal.ts'
import { resolveOptions } from './input/resolve-options.ts'
import { assertGuarded } from './input/restrictions.ts'
import { ConnectionLimits } from './limits/connection-limits.ts'
import type { ServiceNodeOptions } from './options.ts'
import { createParts } from './parts.ts'
import { createRelayNode } from './relay/relay-node.ts'
import { type Resumed } from './resume/node-resume.ts'
import { RunningNode } from './running-node.ts'

/** A running service node. */
export interface ServiceNode {
  readonly peerId: string
  /** The addresses that the service node listens on, each including its peer id. */
  readonly multiaddrs: readonly string[]
  readonly pubsubTopics: readonly string[]
  /** The base URL of the `GET /health` and `GET /metrics` endpoints. */
  readonly adminUrl?: string
  /** Returns the number of relay peers that this service node has for a pubsub topic. */
  relayPeerCount(pubsubTopic: string): number
  /** Returns the number of stored messages. */
  messageCount(): number
  /**
   * Permanently removes messages from the service node's database. The node won't store them again,
   * no matter who sends them. Our nodes that name this one in their `peers` remove them too. Other
   * nodes and clients keep their copies.
   *
   * Unlike the `waku-light-service-node remove` command, this method doesn't require confirmation
   * before it removes a topic's messages. Pass `dryRun` to count them first. If the call fails
   * partway through, call it again to remove the rest.
   *
   * @throws an {@link InvalidArgumentError} if an argument is invalid, in which case nothing is
   * removed
   * @throws a {@link ServiceNodeError} if the database fails
   * @throws a {@link ClosedError} if the node is closed before the removal finishes
   * @example
   * ```ts
   * await serviceNode.remove({
   *   contentTopic: '/my-app/1/lobby/json',
   *   since: new Date('2027-01-03')
   * })
   * ```
   */
  remove(target: RemoveTarget, options?: RemoveOptions): Promise<RemoveResult>
  /**
   * Adds old messages to the history, with their original times. Our nodes that name this one in
   * their `peers` fetch them. They aren't relayed, sent to subscribers or passed to `validate`.
   *
   * Messages that the node has, or that have been removed, are skipped. So if the call fails
   * partway through, call it again to add the rest.
   *
   * @throws an {@link InvalidArgumentError} that gives the number of the first invalid message, in
   * which case nothing is imported. That includes a message that is dated in the future, or that
   * doesn't fit within `retention`.
   * @throws a {@link ServiceNodeError} if the database fails
   * @throws a {@link ClosedError} if the node is closed before the import finishes
   * @example
   * ```ts
   * await serviceNode.import([
   *   { contentTopic: '/my-app/1/lobby/plain', time: new Date('2025-03-01'), text: 'Hello' }
   * ])
   * ```
   */
  import(
    messages: Iterable<ImportedMessage> | AsyncIterable<ImportedMessage>,
    options?: ImportOptions
  ): Promise<ImportResult>
  /**
   * Resolves once the service node has first caught up on the messages that were relayed while it
   * was down, going back six hours by default. It also resolves if `resume` is off or the node is
   * closed, and never rejects. Older history and later catch-ups are reported in the log and the metrics.
   */
  readonly resumed: Promise<Resumed>
  /**
   * Replaces the certificate set by the `tls` option, for example after a renewal. Existing
   * connections stay open.
   *
   * @throws an error if the certificate and the key don't match, in which case the old certificate
   * stays in use
   */
  setCertificate(tls: { readonly cert: string; readonly key: string }): void
  /**
   * Limits the archive to a number of database pages. Above the limit, writes fail as on a full disk.
   *
   * @internal for tests
   */
  limitArchivePages(maxPages: number): void
  /**
   * Connects to a peer and checks that it is in the same cluster.
   *
   * @throws a {@link ClusterMismatchError} if the peer is in a different cluster
   * @throws a {@link ConnectionError} if the peer doesn't report its cluster
   */
  connect(address: string): Promise<void>
  /**
   * Stops the service node and releases all its resources. It is safe to call this more than once.
   */
  close(): Promise<void>
}

/**
 * Starts a service node.
 *
 * @throws an {@link InvalidArgumentError} if an option is invalid, if the node would be open to
 * anyone without `open`, or if the database is of another network. The error identifies the option.
 * @throws a {@link ServiceNodeError} if the database, the key file or an address can't be used
 * @example
 * ```ts
 * const node = await createServiceNode({ clusterId: 42, shards: [0], standalone: true })
 * console.log(node.multiaddrs)
 * await node.close()
 * ```
 */
export async function createServiceNode(options: ServiceNodeOptions = {}): Promise<ServiceNode> {
  const resolved = resolveOptions(options)
  const faults = new FaultLog(resolved.logger, () => Number(resolved.now() / 1_000_000n))
  const limits = new ConnectionLimits({ ...resolved, logger: faults })
  assertGuarded(resolved)
  const key =
    resolved.privateKey ??
    (await (resolved.keyFile === undefined ? generateKey() : loadKey(resolved.keyFile)))
  const onDeleted = logRetention(resolved.retention, resolved.logger, faults)
  const inspect = (tables: Tables): Promise<Marks> => checkNetwork(tables, resolved)
  const archive = await openArchive({ ...resolved, onDeleted, inspect })
  let running: RunningNode | undefined
  try {
    const node = await createRelayNode(resolved, key, limits)
    running = new RunningNode(createParts({ options: resolved, archive, node, limits, faults }))
    await running.start()
    return running
  } catch (cause) {
    await running?.close()
    await archive.close()
    throw cause instanceof ServiceNodeError
      ? cause
      : new ServiceNodeError('ERR_LISTEN', `cannot start the node: ${describeListenError(cause)}`, {
          cause
        })
  }
}
