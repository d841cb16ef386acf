import { toHex } from '../../base/lib/bytes.ts'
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
  async function* begin({ peerId, signal }: WalkInit): AsyncGenerator<MessagePage> {
    for await (const messages of lookUp({ ...init, peerId, signal }, [...rest.values()])) {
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
      await sources.fill(init.signal).catch((error: unknown) => {
        throw toLookUpError(hasErrorCode(error, 'ERR_NO_USABLE_PEER') ? error.failures : [], error)
      })
      const found = sources.live.flatMap(({ queue }) => queue.take(Infinity))
      if (found.length === 0) {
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
