import { FaultLog } from './admin/fault-log.ts'
import { openArchive } from './archive/open-archive.ts'
import type { RemoveResult } from './archive/remove-messages.ts'
import { describeListenError, ServiceNodeError } from './errors.ts'
import { generateKey, loadKey } from './input/key-file.ts'
import type { RemoveOptions, RemoveTarget } from './input/removal.ts'
import { resolveOptions } from './input/resolve-options.ts'
import { ConnectionLimits } from './limits/connection-limits.ts'
import type { ServiceNodeOptions } from './options.ts'
import { createParts } from './parts.ts'
import { createRelayNode } from './relay/relay-node.ts'
import { type Resumed } from './resume/node-resume.ts'
import { RunningNode } from './running-node.ts'

/** A running service node. */
export interface ServiceNode {
  readonly peerId: string
  /** The addresses that the node listens on, with its peer id. */
  readonly multiaddrs: readonly string[]
  readonly pubsubTopics: readonly string[]
  /** The URL of `GET /health` and `GET /metrics`. */
  readonly adminUrl?: string
  /** The number of peers that relay a pubsub topic with this node. */
  relayPeerCount(pubsubTopic: string): number
  /** The number of messages in the archive. */
  messageCount(): number
  /**
   * Removes messages from the node's database for good. The node won't store them again, whoever
   * sends them. Other databases and clients keep their copies.
   *
   * Unlike the `remove` command, this method removes a topic's messages without confirmation. Pass
   * `dryRun` to count them first. If it fails halfway, call it again to remove the rest.
   *
   * @throws An {@link InvalidArgumentError} if an argument is invalid. Nothing is removed then.
   * @throws A {@link ServiceNodeError} if the database fails.
   * @throws A {@link ClosedError} if the node is closed before the removal ends.
   * @example
   * ```ts
   * await serviceNode.remove({ contentTopic: '/my-app/1/lobby/json', since: new Date('2027-01-03') })
   * ```
   */
  remove(target: RemoveTarget, options?: RemoveOptions): Promise<RemoveResult>
  /**
   * The result of the first resume, which fetches the messages that were relayed while the node was down. Never rejects. Later results
   * are in the log and the metrics.
   */
  readonly resumed: Promise<Resumed>
  /**
   * Replaces the certificate of `tls`, for example because it was renewed. Open connections stay.
   *
   * @throws if certificate and key do not match; the old certificate stays in use
   */
  setCertificate(tls: { readonly cert: string; readonly key: string }): void
  /**
   * Limits the archive to a number of database pages. Above the limit, writes fail as on a full disk.
   *
   * @internal for tests
   */
  limitArchivePages(maxPages: number): void
  /**
   * Dials a peer and checks its cluster.
   *
   * @throws a {@link ClusterMismatchError}, or {@link ConnectionError} if the peer does not report
   * its cluster
   */
  connect(address: string): Promise<void>
  /** Stops serving and releases everything. Idempotent. */
  close(): Promise<void>
}

/**
 * Starts a service node.
 *
 * @throws an {@link InvalidArgumentError} naming the invalid option
 * @throws a {@link ServiceNodeError} if the archive, the key file or an address cannot be used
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
  const key =
    resolved.privateKey ??
    (await (resolved.keyFile === undefined ? generateKey() : loadKey(resolved.keyFile)))
  const archive = await openArchive(resolved)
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
