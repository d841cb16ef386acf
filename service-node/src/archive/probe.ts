import { randomBytes } from 'node:crypto'
import type { ArchiveInit } from './archive.ts'
import type { ArchivedMessage } from './archived-message.ts'

const MAX_PROBE_BYTES = 150 * 1024

/**
 * Creates a row that tests whether a database can store messages. Smaller writes also succeed on a full disk. The content is random, so
 * that the database cannot compress it.
 */
export function createProbe({ maxMessageBytes = Infinity, now }: ArchiveInit): ArchivedMessage {
  return {
    hash: randomBytes(32),
    timestamp: now(),
    receivedTime: 0,
    digest: randomBytes(32),
    pubsubTopic: 'probe',
    contentTopic: 'probe',
    encoded: randomBytes(Math.min(maxMessageBytes, MAX_PROBE_BYTES))
  }
}
