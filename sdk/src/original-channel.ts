// The SDK's own ReliableChannel, which the build bundles into dist/original. Bundlers leave out this file and that one, unless the
// app imports the class.
import type { IDecodedMessage } from '@waku/interfaces'
import { ReliableChannel } from '../dist/original/index.js'
import { channelIds } from './repeats.ts'
import { warnUnsupported } from './unsupported.ts'

type Listen = (
  type: 'syncing' | 'synced',
  listener: (event: CustomEvent<{ received: number; missing: number; lost: number }>) => void
) => void

interface SyncStatus {
  readonly addEventListener: Listen
  readonly removeEventListener: Listen
}

declare module '../dist/original/sdk/dist/reliable_channel/reliable_channel.js' {
  // eslint-disable-next-line @typescript-eslint/no-unused-vars -- must match the class
  interface ReliableChannel<T> {
    /**
     * A stub for the `syncStatus` property, which was added to `@waku/sdk` after 0.0.36. Reading it
     * prints a warning, and the returned object never fires any events.
     */
    readonly syncStatus: SyncStatus
  }
}

const silent: SyncStatus = { addEventListener() {}, removeEventListener() {} }

// If it were undefined, an app for 0.0.37 would throw here, perhaps before it listens for messages.
Object.defineProperty(ReliableChannel.prototype, 'syncStatus', {
  configurable: true,
  get(): SyncStatus {
    warnUnsupported(
      'ReliableChannel.syncStatus',
      'messages still arrive, but the "syncing" and "synced" events never fire'
    )
    return silent
  }
})

interface Private {
  _started: boolean
  restartSync: (this: Private, multiplier?: number) => void
}

// A message that arrives after `stop` would start this timer again. It then throws for ever, which ends a Node.js process.
const prototype = ReliableChannel.prototype as unknown as Private
const { restartSync } = prototype
prototype.restartSync = function (multiplier) {
  if (this._started) {
    restartSync.call(this, multiplier)
  }
}

const create = ReliableChannel.create.bind(ReliableChannel)
ReliableChannel.create = async (node, channelId, senderId, encoder, decoder, options) => {
  channelIds.set(decoder, channelId)
  return await create(node, channelId, senderId, encoder, decoder, options)
}

/**
 * The original `ReliableChannel` class from `@waku/sdk`.
 *
 * It is exported as a constant because bundlers may skip a file that only re-exports a value.
 */
const Channel = ReliableChannel
type Channel<T extends IDecodedMessage> = ReliableChannel<T>

export { Channel as ReliableChannel }
