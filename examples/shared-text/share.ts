// Everything in this page that deals with Waku.

import { bytes, type Channel, type ChannelOptions, openChannel } from 'waku-light/channel'
import { hasErrorCode } from 'waku-light/errors'
import * as Y from 'yjs'
import type { Backup } from './backup.ts'

export interface Options extends Pick<ChannelOptions<unknown>, 'connect' | 'storage'> {
  readonly keptMs: number // well below the time for which the nodes keep messages
  readonly backup?: Backup
  readonly onState: (state: 'Sent' | 'Sending' | 'Offline', error?: Error) => void
}

/** Keeps a document the same as everybody else's, until it is destroyed. */
export async function share(doc: Y.Doc, topic: string, init: Options): Promise<Channel<unknown>> {
  const { keptMs, backup, onState, ...rest } = init
  const settings = { ...rest, codec: bytes(), history: 'all', ordered: false } as const
  const channel = await openChannel(topic, settings)
  const applied = new Set<string>()
  const unsent = backup?.recover() ?? []
  let failure: Error | undefined
  function apply(target: Y.Doc, update: Uint8Array): void {
    try {
      Y.applyUpdate(target, update, channel)
    } catch {} // Anybody can publish anything on a topic.
  }
  function show(): void {
    const { messages, status } = channel
    for (const { id, data } of messages) if (!applied.has(id) && applied.add(id)) apply(doc, data)
    const awaitsSnapshot = messages.findLast(({ isOwn }) => isOwn)?.reason !== undefined
    const isSending = awaitsSnapshot || messages.some((one) => one.status === 'sending')
    const state = status.connection === 'offline' ? 'Offline' : isSending ? 'Sending' : 'Sent'
    onState(unsent.length > 0 ? 'Sending' : state, failure ?? status.error)
  }
  async function sendEdits(count = unsent.length): Promise<void> {
    if (count === 0) return
    await channel.send(Y.mergeUpdates(unsent))
    unsent.splice(0, count)
    backup?.save(unsent)
  }
  /** Sends the whole document if a newcomer could not build it from the recent messages. */
  async function sendSnapshot(recent = new Y.Doc()): Promise<void> {
    await channel.synced().catch((error: unknown) => {
      // While the first node is down, the other one still needs snapshots.
      if (!hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY')) throw error
    })
    for (const { data, sentAt, status, reason } of channel.messages) {
      if ((!reason || status === 'sending') && Date.now() - sentAt.getTime() < keptMs)
        apply(recent, data)
    }
    for (const update of unsent) apply(recent, update)
    const isWhole = Y.equalSnapshots(Y.snapshot(recent), Y.snapshot(doc))
    if (!isWhole) await channel.send(Y.encodeStateAsUpdate(doc))
  }
  async function repeat(task: () => Promise<void>, ms: number, error?: Error): Promise<void> {
    for (; !doc.isDestroyed; await new Promise((resolve) => setTimeout(resolve, ms))) {
      if (failure === error) failure = undefined
      await task().catch((cause: Error) => (failure = error = cause))
      show()
    }
  }
  for (const update of unsent) apply(doc, update)
  doc.on('update', (update, origin) => {
    if (origin === channel) return
    unsent.push(update)
    backup?.save(unsent)
    show()
  })
  doc.on('destroy', () => void channel.close().catch(console.error))
  channel.onChange(show)
  repeat(sendEdits, 250).catch(console.error)
  repeat(sendSnapshot, keptMs / 100).catch(console.error)
  return channel
}
