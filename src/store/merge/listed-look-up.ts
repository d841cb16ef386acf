import { toHex } from '../../base/lib/bytes.ts'
import { isDeadConnection } from '../../base/lib/verdict.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { FirstNodeError } from '../../base/peers/first-node-error.ts'
import { MERGED_NODES } from '../../base/peers/listed.ts'
import { hasErrorCode } from '../../errors.ts'
import type { MessagePage } from '../model/page.ts'
import { type LookUpInit, lookUp, toLookUpError } from '../session/look-up.ts'
import { toNamedShards } from '../session/open-shards.ts'
import { hasTopics } from '../session/shards.ts'
import type { WalkInit } from '../walk/strategy.ts'
import { GRACE, needsFirst } from './grace.ts'
import { connectListed, countListed } from './listed-walk.ts'
import { SourceSet } from './source-set.ts'

const EMPTY_PAGE = { messages: [], rejected: [], position: '', peerId: '', protocol: '' }

/** Looks up hashes at one of the listed nodes, and those that it lacks at the others. */
export async function* lookUpListed(
  init: LookUpInit,
  hashes: readonly Uint8Array<ArrayBuffer>[]
): AsyncGenerator<readonly StoredMessage[]> {
  if (hashes.length === 0 || countListed(init) < MERGED_NODES) {
    yield* lookUp(init, hashes)
    return
  }
  const rest = new Map(hashes.map((hash) => [toHex(hash), hash]))
  /** What each node has answered for, so that one that is back doesn't start again. */
  const answered = new Map<string | undefined, Set<Uint8Array>>()
  async function* begin({ peerId, signal }: WalkInit): AsyncGenerator<MessagePage> {
    const done = answered.get(peerId) ?? new Set()
    answered.set(peerId, done)
    const onDone = (batch: readonly Uint8Array[]): void => batch.forEach((hash) => done.add(hash))
    const unasked = [...rest.values()].filter((hash) => !done.has(hash))
    // A node that has finished is asked again only to show that it is in reach.
    const wanted = unasked.length > 0 ? unasked : [...rest.values()].slice(0, 1)
    for await (const messages of lookUp({ ...init, peerId, signal, onDone }, wanted)) {
      yield { ...EMPTY_PAGE, messages, completeness: 'more' }
    }
    yield { ...EMPTY_PAGE, completeness: 'complete' }
  }
  const network = await connectListed(init, init.signal)
  const walkInit: WalkInit = {
    ...init,
    criteria: toNamedShards(init.criteria, network) ? init.criteria : {},
    messageProtocols: init.protocols,
    forward: true,
    pageLimit: Infinity,
    position: { digest: '' },
    encodePosition: () => ''
  }
  const options = { count: MERGED_NODES, begin, patience: GRACE }
  const sources = new SourceSet(walkInit, network, { ...options, mode: 'look-up' })
  try {
    while (rest.size > 0) {
      await fill(sources, init.signal).catch((error: unknown) => {
        throw toLookUpError(hasErrorCode(error, 'ERR_NO_USABLE_PEER') ? error.failures : [], error)
      })
      const found = sources.live.flatMap(({ queue }) => queue.take(Infinity))
      if (found.length === 0 && sources.live.every(({ queue }) => queue.isDone)) {
        const first = sources.missing.find(({ isFirst }) => isFirst)
        if (first && needsFirst(init)) {
          const mayBeOtherShard = first.listIndex > 0 && !hasTopics(walkInit.criteria)
          const within = mayBeOtherShard ? 'name your topics in `within`, ' : ''
          throw new FirstNodeError('', first, `${within}pass strategy: sources(1)`)
        }
        return
      }
      yield found.filter(({ messageHash }) => rest.delete(toHex(messageHash)))
    }
  } finally {
    await sources.close()
  }
}

/** Asks once more if a connection has turned out to be dead, as after a network switch. The walk of a node does that by itself. */
async function fill(sources: SourceSet, signal: AbortSignal | undefined): Promise<void> {
  try {
    await sources.fill(signal)
  } catch (error) {
    const failures = hasErrorCode(error, 'ERR_NO_USABLE_PEER') ? error.failures : []
    if (!failures.some((failure) => isDeadConnection(failure.error))) {
      throw error
    }
    await sources.fill(signal)
  }
}
