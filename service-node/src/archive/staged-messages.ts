import { DatabaseSync, type StatementSync } from 'node:sqlite'
import { messageHash, type WakuMessage } from 'waku-light/message'
import { decodeWakuMessage, encodeWakuMessage } from 'waku-light/wire'
import { type ArchivedMessage, toArchivedMessage } from './archived-message.ts'

/** The transaction is never committed, and needs no journal. */
const SCHEMA = `PRAGMA journal_mode = OFF; PRAGMA cache_size = -16000; BEGIN;
  CREATE TABLE staged (timestamp INTEGER, hash BLOB, name TEXT, topic TEXT, encoded BLOB, UNIQUE (timestamp, hash))`

/** A node cannot write to SQLite while a batch is inserted, so a batch is small. */
const BATCH = { count: 500, bytes: 2 ** 21 }

interface Row {
  readonly name: string
  readonly topic: string
  readonly encoded: Uint8Array
}

export interface StagedMessage extends ArchivedMessage {
  readonly name: string
}

/** The messages of an import, sorted by time and without repeats. They wait in a temporary file, which SQLite deletes even after a crash. */
export class StagedMessages {
  readonly #database = new DatabaseSync('')
  readonly #insert: StatementSync

  constructor() {
    this.#database.exec(SCHEMA)
    this.#insert = this.#database.prepare('INSERT OR IGNORE INTO staged VALUES (?, ?, ?, ?, ?)')
  }

  add(name: string, pubsubTopic: string, message: WakuMessage): void {
    const [hash, encoded] = [messageHash(pubsubTopic, message), encodeWakuMessage(message)]
    this.#insert.run(message.timestamp ?? 0n, hash, name, pubsubTopic, encoded)
  }

  *read(order: 'ASC' | 'DESC'): Generator<StagedMessage[]> {
    const sql = `SELECT name, topic, encoded FROM staged ORDER BY timestamp ${order}, hash ${order}`
    const rows = this.#database.prepare(sql).iterate() as Iterable<unknown> as Iterable<Row>
    const batch: StagedMessage[] = []
    let bytes = 0
    for (const { name, topic, encoded } of rows) {
      const message = decodeWakuMessage(encoded)
      // The oldest store protocol sorts by the time of arrival, so old messages must not count as new arrivals.
      batch.push({ ...toArchivedMessage(topic, message, encoded, message.timestamp ?? 0n), name })
      bytes += encoded.length
      if (batch.length === BATCH.count || bytes >= BATCH.bytes) {
        yield batch.splice(0)
        bytes = 0
      }
    }
    if (batch.length > 0) {
      yield batch
    }
  }

  close(): void {
    this.#database.close()
  }
}
