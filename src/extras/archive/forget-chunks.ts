import { visitDatabase } from '../lib/database.ts'
import { change, resultOf } from '../lib/indexed-db.ts'
import { changeCoverage, STORES } from './chunk-store.ts'
import { isCoverageOf } from './retention.ts'
import { SCHEMA_VERSION, upgradeSchema } from './schema.ts'

/** Deletes the messages, receipts and coverage of a content topic, and some marks. Writes nothing, so it works when the quota is full. */
export async function forgetMessages(
  name: string,
  contentTopic: string,
  markKeys: readonly string[]
): Promise<void> {
  const range = IDBKeyRange.bound([contentTopic], [contentTopic, []]) // An array sorts after every number and all bytes.
  await visitDatabase(name, { version: SCHEMA_VERSION, upgrade: upgradeSchema }, (opened) =>
    change(opened, STORES, async (chunks, marks, coverage, receipts, lastSeqs) => {
      for (const key of await resultOf<IDBValidKey[]>(
        chunks.index('topic-start').getAllKeys(range)
      )) {
        chunks.delete(key)
      }
      await changeCoverage(coverage, (old, key) =>
        isCoverageOf(contentTopic, key) ? undefined : old
      )
      markKeys.forEach((key) => marks.delete(key))
      receipts.delete(range)
      lastSeqs.delete(contentTopic)
    })
  )
}
