import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { findPort } from './ports.ts'
import type { Postgres } from './postgres.ts'

const CLI = fileURLToPath(new URL('../../service-node/cli.js', import.meta.url))

/** A service node in a process of its own. */
export interface FleetNode {
  /** The id of its current process. */
  readonly pid: number | undefined
  /** Stays the same after a restart. */
  readonly address: string
  /** The number of peers that relay a pubsub topic with this node, or 0 if it does not answer. */
  relayPeerCount(pubsubTopic: string): Promise<number>
  /** Kills the node without a warning, as a crash does. */
  kill(): Promise<void>
  /** Starts it again at the same address. */
  restart(): Promise<void>
}

/**
 * Starts service nodes that share a database, each connected to those before it.
 *
 * @param options - further options of the command line
 */
export async function startFleet(
  count: number,
  { url: database, directory }: Postgres,
  options: readonly string[] = []
): Promise<FleetNode[]> {
  const nodes: FleetNode[] = []
  while (nodes.length < count) {
    const peers = nodes.flatMap(({ address }) => ['--peer', address])
    const keyFile = `${directory}/node-${nodes.length}.key`
    nodes.push(
      await startNode([
        ...['--cluster-id', '66', '--shard-count', '8', '--standalone', '--log-level', 'silent'],
        ...['--database', database, '--key-file', keyFile, ...peers, ...options]
      ])
    )
  }
  return nodes
}

async function startNode(options: readonly string[]): Promise<FleetNode> {
  let child: ChildProcess
  const listen = `/ip4/127.0.0.1/tcp/${await findPort()}/ws`
  const adminPort = String(await findPort())
  const start = async (): Promise<string> => {
    child = spawn(
      process.execPath,
      [CLI, '--listen', listen, '--admin-port', adminPort, ...options],
      {
        stdio: ['ignore', 'pipe', 'inherit']
      }
    )
    const { stdout } = child
    if (stdout === null) {
      throw new Error('the node has no output')
    }
    const ended = once(child, 'exit').then(() => {
      throw new Error('a service node did not start')
    })
    ended.catch(() => {})
    const [address] = (await Promise.race([once(createInterface(stdout), 'line'), ended])) as [
      string
    ]
    return address
  }
  process.on('exit', () => child.kill('SIGKILL'))
  const address = await start()
  return {
    address,
    get pid() {
      return child.pid
    },
    async relayPeerCount(pubsubTopic) {
      const metrics = await fetch(`http://127.0.0.1:${adminPort}/metrics`)
        .then((response) => response.text())
        .catch(() => '')
      const [, rest = '0'] = metrics.split(`waku_relay_peers{pubsub_topic="${pubsubTopic}"} `)
      return Number.parseInt(rest, 10)
    },
    async kill() {
      const ended = once(child, 'exit')
      child.kill('SIGKILL')
      await ended
    },
    async restart() {
      await start()
    }
  }
}
