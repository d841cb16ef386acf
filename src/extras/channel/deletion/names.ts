// The names under which a storage finds edits and deletions. They are part of the format.
import { sha256 } from '@noble/hashes/sha2.js'
import { encodeText, toHex } from '../../../base/lib/bytes.ts'
import type { Receipt } from '../../archive/channel-archive.ts'
import { type Signed, toKeyName, toPointName } from '../view/signers.ts'
import type { Change } from './parts.ts'

/** Keeps these names apart from short ones, so that no new message can get a short name. */
const PREFIX = '2/'

/** Names the edits or the deletions of a target that have the signer of a message. Keys can be kilobytes long, so it has their hash. */
export function toName(change: Change, target: string, { signer }: Signed): string {
  return `${PREFIX}${change}/${target}/${signer && toHex(sha256(encodeText(toKeyName(signer))))}`
}

/** Returns the name in archive 6 and SQLite file 3, which is only read. It takes every key for a point, so several signers can share it. */
export function toShortName(change: Change, target: string, { signer }: Signed): string {
  return `${change}/${target}/${signer && toPointName(signer)}`
}

/** Whether a receipt has a name from {@link toName}. */
export function namesWholeSigner({ names = [] }: Receipt): boolean {
  return names.some((name) => name.startsWith(PREFIX))
}
