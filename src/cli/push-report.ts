import { toHex } from '../base/message/index.ts'
import type { PushResult } from '../light-push/index.ts'
import type { LightNode } from '../node/index.ts'
import type { Context } from './context.ts'
import { describeError, describeRefusal } from './failures.ts'
import { shorten } from './terminal.ts'

/** The outcome of a push, and why the message is not published. */
export type PushReport = PushResult & { readonly problem?: string | undefined }

/** How our service node identifies itself. */
const OUR_AGENT = 'waku-light-service-node'

/** Replaces the library's hint, which names an option that the command does not have. */
const NEEDS_PROOF = 'this network requires a rate limit proof, which this command cannot generate'

/** Adds the problem to a result. Needs the light node while it is still connected. */
export async function explainPush(node: LightNode, result: PushResult): Promise<PushReport> {
  const { status, attempts, hint } = result
  const error: unknown = result.error
  if (status === 'published') {
    return result
  }
  const last = attempts.at(-1)
  if (last?.statusCode === 403) {
    return { ...result, problem: describeRefusal(last.statusDesc) }
  }
  const advice =
    last?.reason === 'not-relayed'
      ? adviseOnRelay(await isOurNode(node, last.peerId))
      : hint && NEEDS_PROOF
  const reason: unknown =
    error ?? last?.error ?? last?.statusDesc ?? last?.reason ?? 'no node was contacted'
  return { ...result, problem: `${describeError(reason)}${advice ? ` (${advice})` : ''}` }
}

function adviseOnRelay(isOurs: boolean): string {
  return isOurs
    ? 'the node has no relay peer on this shard; connect it to one, or start it with --standalone if it is the only node'
    : 'the node either has no relay peer on this shard or has already seen the message; connect the node to a relay peer or use another node'
}

async function isOurNode({ streamHost }: LightNode, peerId: string): Promise<boolean> {
  const connection = streamHost
    .getConnections()
    .find(({ remotePeer }) => remotePeer.toString() === peerId)
  const peer =
    connection && (await streamHost.peerStore.get(connection.remotePeer).catch(() => undefined))
  return new TextDecoder().decode(peer?.metadata.get('AgentVersion')).startsWith(OUR_AGENT)
}

/**
 * Prints the outcome of a push.
 *
 * @param lineNumber - of the input, with `--lines`
 * @throws only the reason of Ctrl-C
 */
export async function reportPush(
  { line, terminal, environment }: Context,
  report: PushReport,
  lineNumber?: number
): Promise<void> {
  const { status, messageHash, pubsubTopic, timestamp } = report
  const error: unknown = report.error
  const hash = messageHash && toHex(messageHash)
  const warn = (text: string): void =>
    terminal.warn(lineNumber === undefined ? text : `line ${lineNumber}: ${text}`)
  const problem = status === 'published' ? undefined : (report.problem ?? describeError(error))
  if (problem !== undefined) {
    const outcome =
      status === 'failed'
        ? 'the message was not published'
        : 'the message may or may not have been published'
    warn(`${status}: ${outcome}: ${problem}`)
  }
  const fields = { line: lineNumber, status, hash, pubsubTopic, timestamp: timestamp?.toString() }
  const lines =
    line.flags.json !== undefined
      ? [JSON.stringify({ ...fields, error: problem && shorten(problem) })]
      : status === 'failed'
        ? []
        : [`${status} ${hash}`]
  // A script that took a full disk for a failed push would send the message again.
  await terminal.report(lines).catch((cause: unknown) => {
    environment.signal.throwIfAborted()
    warn(`${status}, but ${describeError(cause)}`)
  })
}
