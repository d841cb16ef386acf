import { wallNow } from '../../base/lib/async/clock.ts'
import { encodeText } from '../../base/lib/bytes.ts'
import { assertKnownKeys, assertMethod, assertObject, assertText } from '../../base/lib/checks.ts'
import { parseContentTopic } from '../../base/message/topics.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type { LightPushClient } from '../../light-push/light-push-client.ts'
import { assertProver, type RateLimitProver } from '../../light-push/proof.ts'
import type { StoreClient } from '../../store/store-client.ts'
import { assertWebCrypto } from '../encryption/keys.ts'
import { assertFileSize, formatReference, KEY_BYTES, MAX_TEXT_BYTES } from './reference.ts'
import { runTransfer, TRANSFER_OPTIONS, type TransferOptions } from './transfer.ts'
import { Uploader } from './uploader.ts'

/** What {@link uploadFile} needs. */
export interface UploadClients {
  readonly lightPush: Pick<LightPushClient, 'push' | 'maxMessageBytes'>
  readonly store: Pick<StoreClient, 'has'>
}

/** Options of {@link uploadFile}. */
export interface UploadOptions extends TransferOptions {
  /** A content topic of your app. The parts get another one, with the same application and version. */
  readonly contentTopic: string
  /** For static sharding. The reference carries it. @default derived from the content topic, or the only one in use */
  readonly pubsubTopic?: string | undefined
  /**
   * Creates the rate limit proof of each part. A file of up to 150 kB needs one. A larger file needs 6.6 for each MB, and one more for the
   * list of its parts. If the quota is used up, the upload waits for the next one.
   */
  readonly proof?: RateLimitProver | undefined
  /** Returns the time in milliseconds since the Unix epoch. Stores drop parts that are more than 20 s off. @default Date.now */
  readonly clock?: (() => number) | undefined
}

/**
 * Encrypts a file with a new key, publishes it in parts, and resolves when store nodes say that they have all of them. Continues
 * after a lost connection. Parts get smaller if a node refuses their size, or if they take over 20 seconds to send. If you abort the
 * upload, the parts that were sent stay at the nodes, where nobody can read them.
 *
 * @param file - at most {@link MAX_FILE_BYTES}. The reference carries its type, and the name of a `File`, up to 255 bytes each.
 * A longer name keeps its extension
 * @returns the reference: about 200 characters. It holds the key, so whoever reads it can download the file
 * @throws an {@link InvalidArgumentError}, or {@link LimitExceededError} for a file that is too
 * large, before any traffic
 * @throws an {@link InvalidArgumentError} if the file is changed or deleted during the upload
 * @throws an {@link UnsupportedError} in a page over plain http, unless it is from localhost; or if
 * no node has a store
 * @throws a {@link NotStoredError} if nodes accept the parts but do not store them, which a wrong
 * clock causes
 * @throws a {@link TimeoutError} if nodes stay busy or out of reach; `cause` says why
 * @throws a refusal of all nodes, such as {@link RemoteStatusError} with status 403, or the signal's own reason
 *
 * @example
 * ```ts
 * const clients = { lightPush: new LightPushClient(node), store: new StoreClient(node) }
 * const reference = await uploadFile(clients, new Blob(['hello']), { contentTopic: '/my-app/1/chat/json' })
 * ```
 */
export async function uploadFile(
  clients: UploadClients,
  file: Blob,
  options: UploadOptions
): Promise<string> {
  assertMethod('clients.lightPush', clients?.lightPush, 'push')
  assertMethod('clients.store', clients.store, 'has')
  // Not `instanceof`: a Blob may come from another realm.
  if (!Number.isInteger(file?.size) || typeof file.slice !== 'function') {
    throw new InvalidArgumentError('file', 'must be a Blob or a File; use new Blob([bytes])')
  }
  assertFileSize(file.size)
  assertObject('options', options)
  assertKnownKeys(options, [...TRANSFER_OPTIONS, 'contentTopic', 'pubsubTopic', 'proof', 'clock'])
  const { contentTopic, pubsubTopic, proof, clock = wallNow } = options
  parseContentTopic(contentTopic)
  const prefix = contentTopic.split('/').slice(0, -2).join('/')
  assertShort('contentTopic', prefix)
  if (pubsubTopic !== undefined) {
    assertShort('pubsubTopic', pubsubTopic)
  }
  assertProver(proof)
  if (typeof clock !== 'function' || !Number.isFinite(clock())) {
    throw new InvalidArgumentError('clock', 'must be a function that returns milliseconds')
  }
  assertWebCrypto()
  const { size, type, name = '' } = file as Blob & { readonly name?: string }
  const place = { key: crypto.getRandomValues(new Uint8Array(KEY_BYTES)), prefix, pubsubTopic }
  const stored = await runTransfer('upload', size, options, clients.store, (transfer) =>
    new Uploader({
      lightPush: clients.lightPush,
      store: clients.store,
      transfer,
      place,
      proof,
      clock
    }).run(file)
  )
  return formatReference({ ...place, ...stored, size, name, type })
}

function assertShort(parameter: string, topic: string): void {
  assertText(parameter, topic)
  if (encodeText(topic).length > MAX_TEXT_BYTES) {
    throw new InvalidArgumentError(parameter, `needs over ${MAX_TEXT_BYTES} bytes in the reference`)
  }
}
