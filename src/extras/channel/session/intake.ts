import { sha256 } from '@noble/hashes/sha2.js'
import { after } from '../../../base/lib/async/clock.ts'
import { distinctTimes } from '../../../base/lib/time.ts'
import { replayId } from '../../../base/message/identity.ts'
import type { StoredMessage } from '../../../base/message/message.ts'
import { hasErrorCode } from '../../../errors.ts'
import type { Archive } from '../../archive/archive.ts'
import { firstSeen } from '../../archive/arrivals.ts'
import type { TabGroup } from '../tabs/tab-group.ts'
import type { Stores } from './stores.ts'

/** A message is shown without being saved if no write ends for this long, as happens while a frozen tab is in a transaction. */
const MAX_SAVING_MS = 2_000

/** The ways in which messages from the network reach the channels. */
export interface Intake {
  /** Saves messages. Channels show them even if that fails. */
  readonly putMany: Archive['putMany']
  readonly onEphemeral: (message: StoredMessage) => void
  /**
   * Saves a live message with an implausible timestamp as a copy that is dated now. The copy has another hash, so that the original is
   * still fetched, and preferred, if a store node has it: then our own clock was the wrong one.
   */
  readonly onMisdated: (message: StoredMessage) => void
}

/** Creates the {@link Intake} of the leading tab. */
export function createIntake(stores: Stores, tabs: TabGroup, now: () => number): Intake {
  const { archive } = stores
  const nextTimestamp = distinctTimes(now)
  let writes = 0

  const putMany: Archive['putMany'] = async (messages, options) => {
    const isConfirmed = (options?.confirmed?.length ?? 0) > 0 // They come from a store node.
    const show = (): void =>
      tabs.emit({ type: 'unsaved', messages: messages.map((one) => ({ ...one, isConfirmed })) })
    const before = writes
    const cancel = after(MAX_SAVING_MS, () => writes === before && show())
    try {
      return await archive.putMany(messages, options)
    } catch (error) {
      if (messages.length > 0 && hasErrorCode(error, 'ERR_STORAGE', 'ERR_STORAGE_FULL')) {
        stores.saveLater(isConfirmed ? [] : messages)
        show()
      }
      throw error
    } finally {
      writes++
      cancel()
    }
  }

  return {
    putMany,
    onEphemeral: (message) => tabs.emit({ type: 'ephemeral', message }),
    onMisdated(message) {
      const { contentTopic, messageHash: originalHash } = message
      const copy = {
        ...message,
        originalHash,
        messageHash: sha256(originalHash),
        timestamp: nextTimestamp()
      }
      firstSeen(archive, contentTopic, [replayId(message)])
        .catch(() => [])
        .then(async ([known]) => known ?? (await putMany([copy])))
        .catch(() => {}) // The copy is shown, and the status has the error.
    }
  }
}
