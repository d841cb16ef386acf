import { type Identity, identify } from '../../../base/message/identity.ts'
import type { Receipt } from '../../archive/channel-archive.ts'
import type { ChannelContext } from '../context.ts'
import type { Content } from '../view/channel-message.ts'

export type Ids = Pick<Identity, 'id' | 'replayId' | 'alias'>
export type Found<T> = readonly [Ids, Content<T>]

/** What the storage keeps of an erased message. Part of the format. */
export interface Erased extends Identity {
  /** Channels with other keys show the placeholder only if they can read the deletion; see {@link Decoder.reader}. */
  readonly reader: string
  readonly content: Pick<Content<unknown>, 'signer' | 'writtenAt' | 'about'>
}

/** Decodes the first copy of a message that the storage still has, whether it is deleted or not. */
export async function decodeAny<T>(
  { stores, decoder }: ChannelContext<T>,
  copies: readonly Receipt[]
): Promise<Found<T> | undefined> {
  for (const receipt of copies) {
    const [message] = await stores.archive.get([receipt.messageHash])
    const content = message && !message.erased && (await decoder.decode({ ...message, receipt }))
    if (content) {
      return [identify(message, stores.secret), content]
    }
  }
  return undefined
}
