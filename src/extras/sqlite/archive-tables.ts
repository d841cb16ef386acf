import { toHex } from '../../base/lib/bytes.ts'
import { compareMessages } from '../../base/message/order.ts'
import type { ArchivedMessage, Coverage } from '../archive/archive.ts'
import type { ChannelArchive, Receipt, ReceiptQuery } from '../archive/channel-archive.ts'
import { toKey, toTimeKey } from '../archive/chunk.ts'
import type { PutInput, Selection } from '../archive/input.ts'
import { byTopic, changesMessage, toReceipts, toRest, toSaved } from '../archive/receipts.ts'
import { toRemovalKey, toRemovalKeys, toRemoved } from '../archive/removals.ts'
import { encode } from './records.ts'
import type { SqliteFile } from './sqlite-file.ts'

const READ_MESSAGES = 50

/** What a transaction has changed, in order. */
export interface Changes {
  readonly added: readonly ArchivedMessage[]
  readonly confirmed: readonly ArchivedMessage[]
  readonly receipts: readonly Receipt[]
}

/** Stores the input of {@link Archive.putMany}. Runs in a transaction. */
export function addMessages(file: SqliteFile, input: Omit<PutInput, 'messages'>): Changes {
  for (const [name, update] of input.coverage) {
    file.set('coverage', name, update(file.get('coverage', name)))
  }
  for (const [key, value] of input.marks) {
    file.set('marks', key, value)
  }
  const hashes = new Map(input.confirmed.map((hash) => [toHex(hash), hash]))
  const confirmed = [...hashes.values()].flatMap((hash) => {
    const message = readMessage(file, hash)
    return message === undefined || message.isConfirmed ? [] : { ...message, isConfirmed: true }
  })
  const unknown = input.entries.filter(({ messageHash }) => !isStored(file, messageHash))
  const added = withoutRemoved(file, unknown).map((entry) =>
    hashes.has(toHex(entry.messageHash)) ? { ...entry, isConfirmed: true } : entry
  )
  for (const message of confirmed) {
    file.run('UPDATE messages SET value = ? WHERE hash = ?', encode(message), message.messageHash)
  }
  for (const message of added) {
    const row = [message.messageHash, toKey(message), message.contentTopic, encode(message)]
    file.run('REPLACE INTO messages VALUES (?, ?, ?, ?)', ...row)
  }
  const receipts = addReceipts(file, added)
  return {
    added: added.sort(compareMessages),
    confirmed: confirmed.sort(compareMessages),
    receipts
  }
}

function addReceipts(file: SqliteFile, added: readonly ArchivedMessage[]): Receipt[] {
  const receipts = [...byTopic(added)].flatMap(([topic, messages]) => {
    const lastSeq = file.get<number>('last_seqs', topic) ?? 0
    file.set('last_seqs', topic, lastSeq + messages.length)
    return toReceipts(messages, lastSeq)
  })
  for (const receipt of receipts) {
    const row = [receipt.contentTopic, receipt.seq, receipt.id, encode(receipt)]
    file.run('INSERT INTO receipts VALUES (?, ?, ?, NULL, ?)', ...row)
    changeNames(file, receipt, [], receipt.names)
  }
  return receipts
}

function changeNames(
  file: SqliteFile,
  { contentTopic, seq }: Receipt,
  before: readonly string[] = [],
  after: readonly string[] = []
): void {
  for (const name of before.filter((one) => !after.includes(one))) {
    const sql = 'DELETE FROM receipt_names WHERE topic = ? AND name = ? AND seq = ?'
    file.run(sql, contentTopic, name, seq)
  }
  for (const name of after.filter((one) => !before.includes(one))) {
    file.run('REPLACE INTO receipt_names VALUES (?, ?, ?)', contentTopic, name, seq)
  }
}

/** Leaves out the copies of messages that the user has removed, and writes a receipt for each that is new. */
function withoutRemoved(file: SqliteFile, messages: readonly ArchivedMessage[]): ArchivedMessage[] {
  const hasMark = (key: string): boolean => file.get('marks', key) !== undefined
  const removed = new Set(
    [...byTopic(messages)]
      .flatMap(([topic, some]) => (hasMark(toRemovalKey(topic)) ? some : []))
      .filter((message) => toRemovalKeys(message).some(hasMark))
  )
  const unknown = [...removed].filter(({ messageHash }) => !isDropped(file, messageHash))
  updateReceipts(file, addReceipts(file, unknown), toRemoved)
  return messages.filter((message) => !removed.has(message))
}

export function isStored(file: SqliteFile, hash: Uint8Array): boolean {
  return file.run('SELECT 1 FROM messages WHERE hash = ?', hash).length > 0
}

export function isDropped(file: SqliteFile, hash: Uint8Array): boolean {
  return file.run('SELECT 1 FROM receipts WHERE dropped_hash = ?', hash).length > 0
}

export function readMessage(file: SqliteFile, hash: Uint8Array): ArchivedMessage | undefined {
  return file.values<ArchivedMessage>('SELECT value FROM messages WHERE hash = ?', hash)[0]
}

export function countMessages(file: SqliteFile): number {
  return file.run<{ count: number }>('SELECT count(*) AS count FROM messages')[0]?.count ?? 0
}

/** Iterates over the matching messages in order. No statement stays open in between. */
export function* walkMessages(
  file: SqliteFile,
  { forward, topic, from, to, matches }: Selection
): Generator<ArchivedMessage> {
  const topics = topic === undefined ? [] : [topic]
  const sql = `SELECT value FROM messages WHERE position BETWEEN ? AND ? ${topic === undefined ? '' : 'AND topic = ?'}
    ORDER BY position ${forward ? 'ASC' : 'DESC'} LIMIT ${READ_MESSAGES + 1}`
  const bounds = [toTimeKey(from), toTimeKey(to)]
  for (;;) {
    const messages = file.values<ArchivedMessage>(sql, ...bounds, ...topics)
    const [next] = messages.splice(READ_MESSAGES)
    yield* messages.filter(matches)
    if (next === undefined) {
      return
    }
    bounds[forward ? 0 : 1] = toKey(next)
  }
}

/** See {@link ChannelArchive.receipts}. */
export function readReceipts(file: SqliteFile, query: ReceiptQuery | undefined): Receipt[] {
  if (query === undefined) {
    return file.values('SELECT value FROM receipts ORDER BY topic, seq')
  }
  const { contentTopic, afterSeq = 0, limit = Infinity } = query
  const sql = 'SELECT value FROM receipts WHERE topic = ? AND seq > ? ORDER BY seq LIMIT ?'
  return file.values(sql, contentTopic, afterSeq, limit === Infinity ? -1 : limit)
}

/** See {@link ChannelArchive.findReceipts}. */
export function findReceipts(file: SqliteFile, topic: string, ids: readonly string[]): Receipt[] {
  const sql = `SELECT value FROM receipts WHERE topic = ? AND id = ?
    UNION ALL SELECT value FROM receipt_names CROSS JOIN receipts USING (topic, seq) WHERE topic = ? AND name = ?`
  const found = [...new Set(ids)].flatMap((id) => file.values<Receipt>(sql, topic, id, topic, id))
  return [...new Map(found.map((one) => [one.seq, one])).values()].sort((a, b) => a.seq - b.seq)
}

/** See {@link ChannelArchive.updateReceipts}. Runs in a transaction. */
export function updateReceipts(
  file: SqliteFile,
  ...[receipts, update, updateCoverage, marks = {}]: Parameters<ChannelArchive['updateReceipts']>
): void {
  const where = 'WHERE topic = ? AND seq = ?'
  for (const { contentTopic, seq } of receipts) {
    const [old] = file.values<Receipt>(`SELECT value FROM receipts ${where}`, contentTopic, seq)
    if (old === undefined) {
      continue
    }
    const receipt = toSaved(update(old))
    if (receipt === undefined) {
      file.run(`DELETE FROM receipts ${where}`, contentTopic, seq)
    } else {
      const values = [receipt.isDropped ? receipt.messageHash : null, encode(receipt)]
      file.run(
        `UPDATE receipts SET dropped_hash = ?, value = ? ${where}`,
        ...values,
        contentTopic,
        seq
      )
    }
    changeNames(file, old, old.names, receipt?.names)
    if (changesMessage(old, receipt)) {
      const message = receipt?.erased && readMessage(file, old.messageHash)
      const rest = message && toRest(message, receipt)
      if (rest === undefined) {
        file.run('DELETE FROM messages WHERE hash = ?', old.messageHash)
      } else {
        file.run('UPDATE messages SET value = ? WHERE hash = ?', encode(rest), old.messageHash)
      }
    }
  }
  for (const [key, updateMark] of Object.entries(marks)) {
    file.set('marks', key, updateMark(file.get('marks', key)))
  }
  if (updateCoverage !== undefined) {
    for (const name of file.keys('coverage')) {
      file.set('coverage', name, updateCoverage(file.get('coverage', name) as Coverage, name))
    }
  }
}
