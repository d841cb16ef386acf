import { randomUUID } from 'node:crypto'
import { FilterClient } from '../../filter/index.ts'
import { delay } from '../../lib/deadline.ts'
import { LightPushClient, type PushResult } from '../../light-push/index.ts'
import type { LightNode } from '../../node/index.ts'
import { StoreClient, type StoredMessage } from '../../store/index.ts'
import { describeError, isRefusal } from '../failures.ts'
import { explainPush } from '../push-report.ts'
import type { Offer } from './node-steps.ts'
import { Fault, type Finding, type Steps } from './steps.ts'

/** What {@link checkServices} needs. */
export interface ServiceCheck extends Offer {
  readonly node: LightNode
  readonly topic: string | undefined
  readonly mayPublish: boolean
}

const DEFAULT_TOPIC = '/waku-light/1/check/plain'
const SEE_LOG = 'See the log of the node.'
const POLL_MS = 250

/** Asks the store and the filter. If it may, it also publishes a message, and looks for it in both. */
export async function checkServices(steps: Steps, check: ServiceCheck): Promise<void> {
  const { node, services, pubsubTopic, topic: contentTopic = DEFAULT_TOPIC } = check
  const criteria = { contentTopics: [contentTopic], pubsubTopic }
  const store = new StoreClient(node)
  const payload = Buffer.from(`waku-light check ${randomUUID()}`)
  const isOurs = (message: StoredMessage): boolean => payload.equals(message.payload)
  const advice =
    check.topic === undefined
      ? 'The node is restricted. Name a topic of its app with --topic.'
      : 'The node is restricted. Ask its operator to allow this topic, or this client.'
  const orRefused = (error: unknown): Finding => {
    if (!isRefusal(error)) {
      throw error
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
        .last(criteria, 1, { signal })
        .then(() => `answers a query for ${contentTopic}`, orRefused)
    )
  }
  if (services.includes('filter')) {
    await steps.run('filter', SEE_LOG, (signal) =>
      new FilterClient(node)
        .subscribe(criteria, onMessage, { signal })
        .then(() => `accepts a subscription to ${contentTopic}`, orRefused)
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
    if (result.status !== 'published') {
      throw new Fault(`${result.status}: ${problem}`, SEE_LOG)
    }
    return `a test message is published on ${contentTopic}`
  })
  if (result?.status !== 'published') {
    return
  }
  if (steps.statuses.get('filter') === 'ok') {
    await steps.run(
      'received',
      `The filter does not push the message. ${SEE_LOG}`,
      async (signal) => {
        while (!isReceived) {
          await delay(POLL_MS / 10, signal)
        }
        return 'the filter pushed it'
      }
    )
  }
  if (steps.statuses.get('store') === 'ok') {
    const { timestamp = 0n } = result
    const instant = { ...criteria, timeStart: timestamp, timeEnd: timestamp + 1n }
    const notStored = `The store does not have the message. Check that both clocks are right. ${SEE_LOG}`
    await steps.run('stored', notStored, async (signal) => {
      while (!(await store.last(instant, 100, { signal })).some(isOurs)) {
        await delay(POLL_MS, signal)
      }
      return 'the store has it'
    })
  }
}
