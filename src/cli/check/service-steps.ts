import { randomUUID } from 'node:crypto'
import { delay } from '../../base/lib/async/deadline.ts'
import { hasErrorCode } from '../../errors.ts'
import { FilterClient } from '../../extras/filter/index.ts'
import { LightPushClient, type PushOutcome, type PushResult } from '../../light-push/index.ts'
import type { LightNode } from '../../node/index.ts'
import { StoreClient, type StoredMessage } from '../../store/index.ts'
import { describeError, isRefusal, listCauses } from '../failures.ts'
import { explainPush } from '../push-report.ts'
import type { Offer } from './node-steps.ts'
import { Fault, type Finding, STEP_MS, type Steps } from './steps.ts'

/** What {@link checkServices} needs. */
export interface ServiceCheck extends Offer {
  readonly node: LightNode
  /** Undefined if it is new at each start. */
  readonly peerId: string | undefined
  readonly topic: string | undefined
  readonly mayPublish: boolean
}

const DEFAULT_TOPIC = '/waku-light/1/check/plain'
const SEE_LOG = "Check the node's log."
const POLL_MS = 250

/** Asks the store and the filter. If it may, it also publishes a message, and looks for it in both. */
export async function checkServices(steps: Steps, check: ServiceCheck): Promise<void> {
  const { node, services, pubsubTopic, topic: contentTopic = DEFAULT_TOPIC } = check
  const criteria = { contentTopics: [contentTopic], pubsubTopic }
  const store = new StoreClient(node)
  const payload = Buffer.from(`waku-light check ${randomUUID()}`)
  const isOurs = (message: StoredMessage): boolean => payload.equals(message.payload)
  const advice = adviseOnRestriction(check)
  const orRefused = (error: unknown): Finding => {
    if (!isRefusal(error)) {
      const answer = listCauses(error).find((cause) => hasErrorCode(cause, 'ERR_REMOTE_STATUS'))
      throw answer ? new Fault(describeError(answer), adviseOnStatus(answer)) : error
    }
    return { status: 'refused', detail: describeError(error), advice }
  }
  let isReceived = false
  const onMessage = (message: StoredMessage): void => {
    isReceived ||= isOurs(message)
  }
  if (services.includes('store')) {
    await steps.run('store', SEE_LOG, (signal) =>
      store
        // With its own limit, the query ends with the node's answer instead of waiting out a 429.
        .last(criteria, 1, { signal, timeoutMs: STEP_MS - 2_000 })
        .then(() => `answered a query for ${contentTopic}`, orRefused)
    )
  }
  if (services.includes('filter')) {
    await steps.run('filter', SEE_LOG, (signal) =>
      new FilterClient(node)
        .subscribe(criteria, onMessage, { signal })
        .then(() => `accepted a subscription to ${contentTopic}`, orRefused)
    )
  }
  if (!check.mayPublish) {
    return
  }
  let result: PushResult | undefined
  await steps.run('publish', SEE_LOG, async (signal) => {
    result = await new LightPushClient(node).push(
      { contentTopic, payload },
      { pubsubTopic, signal, retry: false }
    )
    const { problem = '' } = await explainPush(node, result)
    if (result.attempts.at(-1)?.statusCode === 403) {
      return { status: 'refused', detail: problem, advice }
    }
    if (!isRelayed(result)) {
      throw new Fault(`${result.status}: ${problem}`, adviseOnStatus(result.attempts.at(-1) ?? {}))
    }
    return `published a test message on ${contentTopic}`
  })
  if (result === undefined || !isRelayed(result)) {
    return
  }
  if (steps.statuses.get('filter') === 'ok') {
    await steps.run(
      'received',
      `The filter subscription did not deliver the test message. ${SEE_LOG}`,
      async (signal) => {
        while (!isReceived) {
          await delay(POLL_MS / 10, signal)
        }
        return 'the filter subscription delivered the test message'
      }
    )
  }
  if (steps.statuses.get('store') === 'ok') {
    const { timestamp = 0n } = result
    const instant = { ...criteria, timeStart: timestamp, timeEnd: timestamp + 1n }
    const notStored = `The store does not have the test message. Make sure that this machine's clock and the node's are correct, and that the node's disk is not full. ${SEE_LOG}`
    await steps.run('stored', notStored, async (signal) => {
      if (hasErrorCode(result?.error, 'ERR_NOT_STORED')) {
        throw result.error
      }
      while (!(await store.last(instant, 100, { signal })).some(isOurs)) {
        await delay(POLL_MS, signal)
      }
      return 'the store has the test message'
    })
  }
}

/** Unlike the status, this doesn't ask whether the message is stored, which is a step of its own. */
function isRelayed({ attempts }: PushResult): boolean {
  return attempts.some(({ status }) => status === 'published')
}

function adviseOnRestriction({ topic, peerId }: ServiceCheck): string {
  const forTopic =
    topic === undefined
      ? 'Use --topic to specify a topic that it allows.'
      : 'Make sure that it allows this topic.'
  const forClient =
    peerId === undefined
      ? 'pass --peer-key-file FILE to get a stable peer id, then allow that id on the node'
      : `allow the peer id ${peerId} on the node`
  return `The node restricts access. ${forTopic} If it only accepts known clients, ${forClient}.`
}

/** Advises on an answer other than 403. */
function adviseOnStatus({
  statusCode,
  statusDesc = ''
}: Pick<PushOutcome, 'statusCode' | 'statusDesc'>): string {
  if (/disk (is )?full|no space left/i.test(statusDesc)) {
    return "Free up space on the node's disk, or lower the node's message retention limits."
  }
  if (statusDesc.includes('check permissions')) {
    return `The node's \`authorize\` function threw an error. ${SEE_LOG} If that is how it rejects unknown clients, pass --peer-key-file with a key whose peer id it allows.`
  }
  if (statusCode === 429) {
    return "Try again later, or raise the node's rate limits or its --budget-messages and --budget-bytes quotas."
  }
  return statusCode === 500 ? `The node's database or disk may have failed. ${SEE_LOG}` : SEE_LOG
}
