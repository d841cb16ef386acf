import { hasErrorCode } from '../errors.ts'
import { wallNow } from '../lib/clock.ts'
import { LightPushClient, type OutgoingMessage, type PushResult } from '../light-push/index.ts'
import {
  assertMessage,
  DEFAULT_MAX_MESSAGE_BYTES,
  fromMilliseconds,
  toHex,
  type WakuMessage
} from '../message/index.ts'
import { withConnection } from './connect.ts'
import type { Context } from './context.ts'
import { describeError, describeRefusal, EXIT, UsageError } from './failures.ts'
import { readCipher } from './keys.ts'
import { readStream } from './read-stream.ts'
import { findPubsubTopic, readTarget } from './target.ts'
import { shorten } from './terminal.ts'

const EXIT_CODES = { published: EXIT.ok, failed: EXIT.failed, unknown: EXIT.unknown } as const

/** `waku-light pub`. */
export async function pub(context: Context): Promise<number> {
  const { line, terminal, signal } = context
  const [contentTopic, argument, ...rest] = line.operands
  if (contentTopic === undefined || rest.length > 0) {
    throw new UsageError('pub takes a topic and one payload; put a payload with spaces in quotes')
  }
  const target = await readTarget(context, [contentTopic])
  const cipher = await readCipher(context, [contentTopic])
  const maxBytes = target.network?.maxMessageBytes ?? DEFAULT_MAX_MESSAGE_BYTES
  let result: PushResult
  try {
    const payload = await readPayload(context, argument, maxBytes)
    const writtenAt = fromMilliseconds(wallNow())
    const message: OutgoingMessage = {
      contentTopic,
      ...((await cipher?.(contentTopic).encode(payload, { contentTopic, writtenAt })) ?? {
        payload
      }),
      ...(line.flags.ephemeral !== undefined && { ephemeral: true })
    }
    assertMessage({ ...message, timestamp: writtenAt } as WakuMessage, maxBytes)
    result = await withConnection(context, target, async ({ node, network }) => {
      terminal.showProgress(() => 'waiting for a node to accept the message')
      const pubsubTopic = findPubsubTopic(target, network, contentTopic)
      return await new LightPushClient(node).push(message, { pubsubTopic, signal })
    })
  } catch (error) {
    if (error instanceof UsageError || hasErrorCode(error, 'ERR_INVALID_ARGUMENT')) {
      throw error
    }
    result = { status: 'failed', attempts: [], error } // a push throws only if nothing was sent
  }
  // A script that took a full disk for a failed push would send the message again.
  await report(context, result).catch((error: unknown) => {
    context.environment.signal.throwIfAborted()
    terminal.warn(`${result.status}, but ${describeError(error)}`)
  })
  return EXIT_CODES[result.status]
}

async function readPayload(
  { environment, terminal, signal }: Context,
  argument: string | undefined,
  maxBytes: number
): Promise<Uint8Array> {
  if (argument !== undefined && argument !== '-') {
    // Node has already replaced the bytes that are not UTF-8.
    if (argument.includes('\ufffd')) {
      throw new UsageError('the payload is not UTF-8, or holds U+FFFD; pass it on standard input')
    }
    return new TextEncoder().encode(argument)
  }
  const stdin = environment.openStdin()
  if (stdin.isTTY) {
    terminal.note('type the payload, and end it with Ctrl-D')
  } else {
    terminal.showProgress(() => 'waiting for the end of standard input')
  }
  const payload = await readStream(stdin, maxBytes, signal)
  if (payload === undefined) {
    throw new Error(`standard input exceeds the limit of ${maxBytes} bytes for a message`)
  }
  return payload
}

async function report({ line, terminal }: Context, result: PushResult): Promise<void> {
  const { status, messageHash, pubsubTopic, timestamp } = result
  const hash = messageHash && toHex(messageHash)
  const error = status === 'published' ? undefined : describePush(result)
  if (error !== undefined) {
    const outcome =
      status === 'failed'
        ? 'the message is not published'
        : 'the message may or may not be published'
    terminal.warn(`${status}: ${outcome}: ${error}`)
  } else if (result.error !== undefined) {
    terminal.warn(describeError(result.error))
  }
  if (line.flags.json !== undefined) {
    const fields = { status, hash, pubsubTopic, timestamp: timestamp?.toString() }
    await terminal.report([JSON.stringify({ ...fields, error: error && shorten(error) })])
  } else if (status !== 'failed') {
    await terminal.report([`${status} ${hash}`])
  }
}

/** Says why a push did not end as `published`. */
export function describePush({ attempts, error, hint }: PushResult): string {
  const last = attempts.at(-1)
  if (last?.statusCode === 403) {
    return describeRefusal(last.statusDesc)
  }
  const advice =
    last?.reason === 'not-relayed'
      ? 'the node has no relay peer on this shard; connect it to one, or start a single node with --standalone'
      : hint
  const reason: unknown =
    error ?? last?.error ?? last?.statusDesc ?? last?.reason ?? 'no node was asked'
  return `${describeError(reason)}${advice ? ` (${advice})` : ''}`
}
