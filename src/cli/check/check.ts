import { createLightNode } from '../../node/index.ts'
import { hasProxy } from '../../node/proxy.ts'
import type { Context } from '../context.ts'
import { EXIT, UsageError } from '../failures.ts'
import type { CommandLine } from '../flags.ts'
import { readTarget, type Target } from '../target.ts'
import { checkNode } from './node-steps.ts'
import { toEndpoint } from './probes.ts'
import { checkServices } from './service-steps.ts'
import { StepFailed, Steps } from './steps.ts'
import { checkTransport } from './transport-steps.ts'

/** `waku-light check`. */
export async function check(context: Context): Promise<number> {
  const { line, terminal } = context
  const { topic, json } = line.flags
  const origin = readOrigin(line.flags.origin)
  const target = await readTarget(context, topic === undefined ? [] : [topic], [
    ...line.operands,
    ...line.nodes
  ])
  if (target.addresses.length === 0) {
    throw new UsageError('the check command needs the address of a node')
  }
  if (hasProxy()) {
    throw new UsageError('the check command would bypass your proxy; run it without one')
  }
  const exitCodes: number[] = []
  for (const address of withoutSpareTcp(target.addresses)) {
    context.signal.throwIfAborted()
    const steps = new Steps(context, address)
    await terminal.report(json === undefined ? [address] : [])
    await checkAddress(context, steps, { target, address, origin }).catch((error: unknown) => {
      if (!(error instanceof StepFailed)) {
        throw error
      }
    })
    const [exitCode, verdict] = judge(steps, line)
    exitCodes.push(exitCode)
    await terminal.report(json === undefined ? [verdict] : [])
  }
  return exitCodes.includes(EXIT.failed) ? EXIT.failed : Math.max(...exitCodes)
}

/** Clients reach a node by websocket if it has one, so its TCP address says little. */
function withoutSpareTcp(addresses: readonly string[]): string[] {
  const webSockets = addresses.map(toEndpoint).filter(({ isWebSocket }) => isWebSocket)
  return addresses.filter((address) => {
    const { isWebSocket, peerId } = toEndpoint(address)
    return isWebSocket || !webSockets.some((other) => other.peerId === peerId)
  })
}

function readOrigin(text: string | undefined): string | undefined {
  if (text === undefined) {
    return undefined
  }
  if (!/^(?!wss?:)[a-z][a-z\d+.-]*:\/\//i.test(text) || !URL.canParse(text)) {
    throw new UsageError('--origin must be a URL such as https://app.example')
  }
  const { protocol, host } = new URL(text) // Its `origin` is 'null' for files and the schemes of apps.
  return `${protocol}//${host}`
}

async function checkAddress(
  context: Context,
  steps: Steps,
  { target, address: full, origin }: { target: Target; address: string; origin: string | undefined }
): Promise<void> {
  const { topic, publish } = context.line.flags
  const endpoint = toEndpoint(full)
  const peerId = target.peerKey?.publicKey.toString()
  if (peerId !== undefined) {
    await steps.run('client', '', async () => `your peer id is ${peerId}`)
  }
  const probe = await checkTransport(context, steps, endpoint, origin)
  const address = full.replace(/\/p2p\/\w+$/, '')
  const node = await createLightNode({
    serviceNodes: [address],
    network: target.network,
    privateKey: target.peerKey,
    allowPrivateAddresses: true
  })
  try {
    const offer = await checkNode(steps, {
      node,
      target,
      address,
      expectedPeerId: endpoint.peerId,
      probe,
      topic
    })
    await checkServices(steps, { ...offer, node, peerId, topic, mayPublish: publish !== undefined })
  } finally {
    await node.close()
  }
}

function judge({ statuses }: Steps, { flags }: CommandLine): [exitCode: number, verdict: string] {
  const hasPublished = flags.publish !== undefined
  const failed = [...statuses].find(([, status]) => status === 'failed')
  const all = [...statuses.values()]
  if (failed !== undefined) {
    return [EXIT.failed, `The "${failed[0]}" step failed.`]
  }
  if (all.includes('refused')) {
    return hasPublished || flags.topic !== undefined
      ? [EXIT.unknown, 'The node is up, but its access restrictions prevented a full test.']
      : [EXIT.ok, 'The node is up, but access to it is restricted.']
  }
  const limits = all.includes('warn') ? ', with the limitations noted above' : ''
  return [
    EXIT.ok,
    hasPublished
      ? `The node works${limits}.`
      : `The node is responding${limits}. Pass --publish to also test publishing, receiving and storing.`
  ]
}
