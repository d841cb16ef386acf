import { wallNow } from '../../base/lib/async/clock.ts'
import { encodeText, randomBytes } from '../../base/lib/bytes.ts'
import { assertKnownKeys, assertObject, assertText } from '../../base/lib/checks.ts'
import { internalsOf } from '../../base/lib/own-client.ts'
import { assertClock } from '../../base/lib/time.ts'
import { assertTopic, parseContentTopic } from '../../base/message/topics.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type { LightPushClient } from '../../light-push/light-push-client.ts'
import { assertProver, type RateLimitProver } from '../../light-push/proof.ts'
import type { StoreClient } from '../../store/store-client.ts'
import { assertWebCrypto } from '../encryption/keys.ts'
import { assertFileSize, formatReference, KEY_BYTES, MAX_TEXT_BYTES } from './reference.ts'
import { runTransfer, TRANSFER_OPTIONS, type TransferOptions } from './transfer.ts'
import { Uploader } from './uploader.ts'

/** The clients that {@link uploadFile} needs. */
export interface UploadClients {
  readonly lightPush: Readonly<LightPushClient>
  readonly store: Readonly<StoreClient>
}

/** Options for {@link uploadFile}. */
export interface UploadOptions extends TransferOptions {
  /**
   * Any of your app's content topics. The file's parts are published on a separate content topic
   * with the same application name and version.
   */
  readonly contentTopic: string
  /**
   * The pubsub topic (shard) to publish on, for networks with static sharding. It is included in
   * the file reference. By default, it is derived from the content topic, or is the network's only
   * pubsub topic.
   */
  readonly pubsubTopic?: string | undefined
  /**
   * Creates the rate limit proof for each part of the file. A file of up to 150 kB needs one proof.
   * A larger file needs 6.6 proofs per MB, plus one for the list of its parts. If the quota of
   * proofs is exhausted, the upload waits until the quota is renewed.
   */
  readonly proof?: RateLimitProver | undefined
  /**
   * Returns the current time, in milliseconds since the Unix epoch. Store nodes drop any part of
   * the file whose timestamp is off by more than 20 seconds.
   *
   * @default Date.now
   */
  readonly clock?: (() => number) | undefined
}

/**
 * Encrypts a file with a new key and publishes it in parts. Resolves once store nodes have
 * confirmed every part.
 *
 * If the connection is lost, the upload resumes automatically. It switches to smaller parts if a
 * service node rejects a part as too large, or if a part takes more than 20 seconds to send. If you
 * abort the upload, the parts that were already sent remain on the service nodes, but no one can
 * read them.
 *
 * @param file - the file to upload, no larger than 25 MB. The reference includes
 * its media type and, for a `File`, its name, each limited to 255 bytes. A longer name is truncated
 * but keeps its extension.
 * @returns the file reference, a string of about 200 characters. It contains the key, so anyone who
 * has the reference can download the file.
 * @throws an {@link InvalidArgumentError} if an argument is invalid, before making any network
 * requests
 * @throws a {@link LimitExceededError} if the file is too large, before making any network requests
 * @throws an {@link InvalidArgumentError} if the file is modified or deleted during the upload
 * @throws an {@link UnsupportedError} if the page is served over plain HTTP (except from
 * localhost), or if none of the service nodes is a store node
 * @throws a {@link NotStoredError} if service nodes accept the parts but don't store them, as
 * logos-delivery does when the device's clock is wrong
 * @throws a {@link TimeoutError} if the service nodes remain busy or unreachable. Its `cause` has
 * the details.
 * @throws a service node's error, such as a {@link RemoteStatusError} with status 403, if all
 * service nodes reject the upload
 * @throws the signal's reason if the call is aborted
 *
 * @example
 * ```ts
 * const clients = { lightPush: new LightPushClient(node), store: new StoreClient(node) }
 * const reference = await uploadFile(clients, new Blob(['hello']), {
 *   contentTopic: '/my-app/1/chat/json'
 * })
 * ```
 */
export async function uploadFile(
  clients: UploadClients,
  file: Blob,
  options: UploadOptions
): Promise<string> {
  const lightPush = internalsOf('clients.lightPush', clients?.lightPush, 'LightPushClient')
  const store = internalsOf('clients.store', clients.store, 'StoreClient')
  // Not `instanceof`: a Blob may come from another realm.
  if (!Number.isInteger(file?.size) || typeof file.slice !== 'function') {
    throw new InvalidArgumentError('file', 'must be a Blob or a File; use new Blob([bytes])')
  }
  assertFileSize(file.size)
  assertObject('options', options)
  assertKnownKeys(options, [...TRANSFER_OPTIONS, 'contentTopic', 'pubsubTopic', 'proof', 'clock'])
  const { contentTopic, pubsubTopic, proof, clock = wallNow } = options
  parseContentTopic(contentTopic)
  assertTopic(contentTopic, 'contentTopic')
  assertTopic(pubsubTopic, 'pubsubTopic')
  const prefix = contentTopic.split('/').slice(0, -2).join('/')
  assertShort('contentTopic', prefix)
  if (pubsubTopic !== undefined) {
    assertShort('pubsubTopic', pubsubTopic)
  }
  assertProver(proof)
  assertClock(options.clock)
  assertWebCrypto()
  const { size, type, name = '' } = file as Blob & { readonly name?: string }
  const place = { key: randomBytes(KEY_BYTES), prefix, pubsubTopic }
  const { closing } = store.servicePeers
  const stored = await runTransfer('upload', size, options, closing, (transfer) =>
    new Uploader({ lightPush, store, transfer, place, proof, clock }).run(file)
  )
  return formatReference({ ...place, ...stored, size, name, type })
}

function assertShort(parameter: string, topic: string): void {
  assertText(parameter, topic)
  if (encodeText(topic).length > MAX_TEXT_BYTES) {
    throw new InvalidArgumentError(
      parameter,
      `is too long for a file reference (limit: ${MAX_TEXT_BYTES} bytes)`
    )
  }
}
