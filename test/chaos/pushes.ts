import { setTimeout as delay } from 'node:timers/promises'
import { fromMilliseconds } from 'waku-light/internal'
import { toHex } from 'waku-light/message'
import type { Random } from '../fuzz/random.ts'
import { type ChaosClient, makeMessage, recordMessage, type World } from './clients.ts'

/** Pushes a message with random options, and records the result. */
export async function pushOnce(
  { fleet, results, monitor }: World,
  client: ChaosClient,
  random: Random,
  name: string
): Promise<void> {
  const timestamp = fromMilliseconds(Math.floor(Date.now() / 50) * 50) // gives many messages the same timestamp
  const message = {
    ...makeMessage(random, name),
    timestamp,
    ...(random.chance(0.1) && { ephemeral: true })
  }
  const known = recordMessage(results, name, message)
  const timeoutMs = 300 + random.int(1_200)
  const storedAt = random.chance(0.5) ? random.pick(fleet.peerIds) : undefined
  const controller = new AbortController()
  const { signal } = controller
  const options = {
    timeoutMs,
    signal,
    redundancy: 1 + random.int(3),
    retry: random.chance(0.8),
    ...(random.chance(0.4) && { confirm: 'stored' as const })
  }
  const isAborted = random.chance(0.1)
  const abortMs = random.int(300)
  const aborting = isAborted
    ? delay(abortMs).then(() => controller.abort(new Error('aborted by the test')))
    : undefined
  const lightPush = storedAt === undefined ? client.lightPush : client.withStoreAt(storedAt)
  const outcome = await monitor.waitForCall(
    name,
    timeoutMs,
    lightPush.push(message, {
      ...options,
      onProgress: ({ type, detail }) => {
        if (type === 'light-push:prepared' && toHex(detail.messageHash) !== known) {
          monitor.addViolation(`${name}: prepared with a different hash`)
        }
      }
    }),
    signal
  )
  await aborting
  if (outcome.is === 'value') {
    const { status, relayPeerCount, stored, messageHash, attempts } = outcome.value
    if (messageHash !== undefined && toHex(messageHash) !== known) {
      monitor.addViolation(`${name}: has another hash in its result`)
    }
    if (status !== 'failed' && attempts.length === 0) {
      monitor.addViolation(`${name}: ${status} without an attempt`)
    }
    results.pushes.push({ name, hash: known, status, relayPeerCount, stored, storedAt })
  } else if (outcome.is === 'error') {
    results.pushes.push({ name, hash: known, status: 'thrown' })
  }
}
