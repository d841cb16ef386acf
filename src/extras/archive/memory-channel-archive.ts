import { toHex } from '../../base/lib/bytes.ts'
import { Listeners } from '../../base/lib/listeners.ts'
import type { ArchivedMessage } from './archive.ts'
import type { ArrivalEvent, ChannelArchive, Receipt } from './channel-archive.ts'
import { toHashes } from './input.ts'
import { createMemoryStore } from './memory-archive.ts'
import { byTopic, changesMessage, namesOf, toReceipts, toRest, toSaved } from './receipts.ts'
import { toRemovalKey, toRemovalKeys, toRemoved } from './removals.ts'

interface TopicReceipts {
  lastSeq: number
  readonly bySeq: Map<number, Receipt>
  /** By id and by name. */
  readonly seqsById: Map<string, Set<number>>
}

/** Creates the archive of a channel that has no storage. */
export function createMemoryChannelArchive(): ChannelArchive {
  const { archive, marks, remove } = createMemoryStore(admit)
  const arrivals = new Listeners<ArrivalEvent>()
  const topics = new Map<string, TopicReceipts>()
  const dropped = new Set<string>()

  function topicOf(contentTopic: string): TopicReceipts {
    const topic = topics.get(contentTopic) ?? { lastSeq: 0, bySeq: new Map(), seqsById: new Map() }
    topics.set(contentTopic, topic)
    return topic
  }

  function addReceipts(contentTopic: string, messages: readonly ArchivedMessage[]): Receipt[] {
    const topic = topicOf(contentTopic)
    const receipts = toReceipts(messages, topic.lastSeq)
    for (const receipt of receipts) {
      topic.lastSeq = receipt.seq
      add(receipt)
    }
    return receipts
  }

  function add(receipt: Receipt): void {
    const { bySeq, seqsById } = topicOf(receipt.contentTopic)
    bySeq.set(receipt.seq, receipt)
    for (const name of namesOf(receipt)) {
      seqsById.set(name, (seqsById.get(name) ?? new Set<number>()).add(receipt.seq))
    }
  }

  function admit(message: ArchivedMessage): boolean {
    const { contentTopic, messageHash } = message
    const isRemoved =
      marks.has(toRemovalKey(contentTopic)) && toRemovalKeys(message).some((key) => marks.has(key))
    if (isRemoved && !dropped.has(toHex(messageHash))) {
      addReceipts(contentTopic, [message]).forEach((one) => replace(one, toRemoved(one)))
    }
    return !isRemoved
  }

  archive.onAdd((added) => {
    for (const [contentTopic, messages] of byTopic(added)) {
      arrivals.emit([contentTopic, addReceipts(contentTopic, messages), messages])
    }
  })

  function replace(old: Receipt, receipt: Receipt | undefined): void {
    const { bySeq, seqsById } = topicOf(old.contentTopic)
    dropped[receipt?.isDropped ? 'add' : 'delete'](toHex(old.messageHash))
    for (const name of namesOf(old)) {
      const seqs = seqsById.get(name)
      if (seqs?.delete(old.seq) && seqs.size === 0) {
        seqsById.delete(name)
      }
    }
    if (receipt === undefined) {
      bySeq.delete(old.seq)
    } else {
      add(receipt)
    }
  }

  return {
    ...archive,
    async has(given, options) {
      const hashes = toHashes(given)
      const found = await archive.has(hashes, options)
      return hashes.map((hash, index) => found[index] || dropped.has(toHex(hash)))
    },
    async receipts(query) {
      if (query === undefined) {
        return [...topics.values()].flatMap(({ bySeq }) => [...bySeq.values()])
      }
      const { contentTopic, afterSeq = 0, limit = Infinity } = query
      const { bySeq, lastSeq } = topicOf(contentTopic)
      const found: Receipt[] = []
      for (let seq = afterSeq + 1; seq <= lastSeq && found.length < limit; seq++) {
        const receipt = bySeq.get(seq)
        if (receipt !== undefined) {
          found.push(receipt)
        }
      }
      return found
    },
    async findReceipts(contentTopic, ids) {
      const { bySeq, seqsById } = topicOf(contentTopic)
      return [...new Set([...new Set(ids)].flatMap((id) => [...(seqsById.get(id) ?? [])]))]
        .sort((a, b) => a - b)
        .map((seq) => bySeq.get(seq) as Receipt)
    },
    lastSeq: async (contentTopic) => topicOf(contentTopic).lastSeq,
    async updateReceipts(receipts, update, updateCoverage, updateMarks = {}) {
      const changes = receipts
        .flatMap(({ contentTopic, seq }) => topicOf(contentTopic).bySeq.get(seq) ?? [])
        .map((old) => [old, toSaved(update(old))] as const)
      const changed = changes.filter((change) => changesMessage(...change))
      remove(
        changed.map(([old]) => old),
        updateCoverage,
        (message, index) => toRest(message, changed[index]?.[1])
      )
      for (const change of changes) {
        replace(...change)
      }
      for (const [key, updateMark] of Object.entries(updateMarks)) {
        marks.set(key, updateMark(marks.get(key)))
      }
    },
    getMarks: async (prefix) =>
      structuredClone(new Map([...marks].filter(([key]) => key.startsWith(prefix)))),
    onArrival: (listener) => arrivals.add((event) => listener(...event))
  }
}
