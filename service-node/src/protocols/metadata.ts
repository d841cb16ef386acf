import { setTimeout as delay } from 'node:timers/promises'
import type { Connection, PeerId } from '@libp2p/interface'
import { ClusterMismatchError, ConnectionError } from 'waku-light/errors'
import {
  decodeMetadata,
  encodeMetadata,
  MAX_METADATA_BYTES,
  METADATA_PROTOCOL
} from 'waku-light/wire'
import { linkOf, type TimeLimit } from '../limits/link.ts'
import { ask } from './exchange.ts'
import type { Service } from './service.ts'

const GRACE_MS = 150

/** The connection ended before the peer had named its cluster. */
export class PeerLeftError extends ConnectionError {}

/** Serves metadata: the cluster and the shards of this node. */
export function metadata(clusterId: number, shards: readonly number[]): Service {
  const frame = encodeMetadata({ clusterId, shards })
  return {
    protocol: METADATA_PROTOCOL,
    maxRequestBytes: MAX_METADATA_BYTES,
    respond: () => ({ frame, status: 'answered' })
  }
}

export interface MetadataGuardInit {
  readonly clusterId: number
  readonly shards: readonly number[]
  readonly timeLimit: TimeLimit
  /** Ends all connections to a peer. */
  hangUp(peerId: PeerId): Promise<void>
}

/** Asks every connected peer for its cluster. Disconnects peers of another cluster and those that do not answer. */
export class MetadataGuard {
  readonly #init: MetadataGuardInit
  readonly #checks = new WeakMap<Connection, Promise<void>>()

  constructor(init: MetadataGuardInit) {
    this.#init = init
  }

  /**
   * Checks the peer of a connection, once.
   *
   * @throws a {@link ClusterMismatchError} or {@link ConnectionError}, after closing the connection
   */
  check(connection: Connection): Promise<void> {
    let check = this.#checks.get(connection)
    if (check === undefined) {
      check = this.#check(connection)
      this.#checks.set(connection, check)
    }
    return check
  }

  async #check(connection: Connection): Promise<void> {
    const { clusterId, hangUp } = this.#init
    const peerId = connection.remotePeer
    try {
      const remoteClusterId = await this.#ask(connection)
      if (remoteClusterId !== clusterId) {
        throw new ClusterMismatchError(clusterId, remoteClusterId, peerId.toString())
      }
    } catch (cause) {
      // A peer of another cluster asks this node at the same time, and should get its answer first, to know the reason. A peer that
      // leaves resets its streams just before it closes the connection.
      await delay(GRACE_MS, undefined, { ref: false })
      if (connection.status !== 'open' && !(cause instanceof ClusterMismatchError)) {
        // A page was closed or reloaded. The peer may be back already, on another connection.
        throw new PeerLeftError(
          `peer ${peerId.toString()} did not respond to the metadata request`,
          {
            cause
          }
        )
      }
      // The peer's other connection may work, and may hold relayed messages.
      const closing = cause instanceof ClusterMismatchError ? hangUp(peerId) : connection.close()
      await closing.catch((error: Error) => connection.abort(error))
      throw cause instanceof ClusterMismatchError
        ? cause
        : new ConnectionError(`peer ${peerId.toString()} did not respond to the metadata request`, {
            cause
          })
    }
  }

  async #ask(connection: Connection): Promise<number | undefined> {
    const { clusterId, shards, timeLimit } = this.#init
    const { bytes } = await linkOf(connection).within(timeLimit, (signal) =>
      ask(
        connection,
        {
          protocols: [METADATA_PROTOCOL],
          maxResponseBytes: MAX_METADATA_BYTES,
          encode: () => encodeMetadata({ clusterId, shards })
        },
        signal
      )
    )
    return decodeMetadata(bytes).clusterId
  }
}
