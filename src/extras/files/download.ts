import { concatBytes } from '@noble/hashes/utils.js'
import { wallNow } from '../../base/lib/async/clock.ts'
import { encodeText, isSame } from '../../base/lib/bytes.ts'
import { assertKnownKeys, assertObject } from '../../base/lib/checks.ts'
import { internalsOf } from '../../base/lib/own-client.ts'
import { fromMilliseconds, MAX_ARRIVAL_MS } from '../../base/lib/time.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { DecryptionError, FileExpiredError } from '../../errors.ts'
import type { StoreClient } from '../../store/store-client.ts'
import type { StoreReader } from '../../store/store-reader.ts'
import { decryptSymmetric } from '../encryption/ciphers.ts'
import { assertWebCrypto } from '../encryption/keys.ts'
import { type Ask, Finder } from './finder.ts'
import { CIPHER_BYTES, decodeParts, MAX_PART_BYTES, type Part } from './parts.ts'
import { parseReference, type Reference, toPartsTopic } from './reference.ts'
import { runTransfer, TRANSFER_OPTIONS, type Transfer, type TransferOptions } from './transfer.ts'

/** The clients that {@link downloadFile} needs. */
export interface DownloadClients {
  readonly store: Readonly<StoreClient>
}

/** Types that browsers show without running anything. No `+`, since all XML can hold scripts. */
const SAFE_TYPE = /^(image\/(avif|bmp|gif|jpeg|png|webp)|(audio|video)\/[\w.-]+|text\/plain)(?=;|$)/

/** A reference can reach a reader before the parts reach the reader's store. Parts this young are asked for again, over about six seconds. */
const NEW_PART_MS = MAX_ARRIVAL_MS
const NEW_PART_RETRIES = 5

/**
 * Downloads a file. Everyone who downloads the same reference gets either the same bytes or an
 * error. If the connection is lost, the download resumes automatically.
 *
 * @param reference - the file reference returned by {@link uploadFile}
 * @returns the file. It keeps the sender's media type only for AVIF, BMP, GIF, JPEG, PNG, WebP,
 * audio, video and plain text. Any other file gets `application/octet-stream`, so that a blob URL
 * cannot run the sender's scripts in your page's origin.
 * @throws the same errors as {@link describeFile}, before making any network requests
 * @throws a {@link FileExpiredError} if every store node has responded and part of the file is
 * still missing. If the file was only just uploaded, the call first retries for about six seconds,
 * because the missing parts may still be in transit.
 * @throws an {@link UnsupportedError} if the page is served over plain HTTP (except from
 * localhost), or if none of the service nodes is a store node
 * @throws a {@link LimitExceededError} if an older store node that cannot look up messages by hash
 * sends 8 MB of unrelated messages
 * @throws a {@link TimeoutError} if the store nodes remain unreachable. Its `cause` has the
 * details.
 * @throws a {@link DecryptionError} if the uploaded parts of the file do not match the reference
 * @throws a store node's error, such as a {@link RemoteStatusError} with status 403, if that node
 * rejects the request and no other node has the file
 * @throws the signal's reason if the call is aborted
 *
 * @example
 * ```ts
 * const toUrl = async (reference: string): Promise<string> =>
 *   URL.createObjectURL(await downloadFile({ store: new StoreClient(node) }, reference))
 * ```
 */
export async function downloadFile(
  clients: DownloadClients,
  reference: string,
  options: TransferOptions = {}
): Promise<Blob> {
  const store = internalsOf('clients.store', clients?.store, 'StoreClient')
  assertObject('options', options)
  assertKnownKeys(options, TRANSFER_OPTIONS)
  const file = parseReference(reference)
  assertWebCrypto()
  const { closing } = store.servicePeers
  return await runTransfer('download', file.size, options, closing, async (transfer) => {
    const download = new Download(store, file, transfer)
    let parts = [file.root]
    for (let depth = file.depth; depth > 0; depth--) {
      const list = new Blob(await download.fetch(parts, false))
      parts = decodeParts(new Uint8Array(await list.arrayBuffer()), depth - 1, file.size)
    }
    const [type = 'application/octet-stream'] = SAFE_TYPE.exec(file.type) ?? []
    return new Blob(await download.fetch(parts, true), { type })
  })
}

class Download {
  readonly #store: StoreReader
  readonly #key: Uint8Array
  readonly #topicBytes: number
  readonly #transfer: Transfer
  readonly #finder: Finder

  constructor(store: StoreReader, file: Reference, transfer: Transfer) {
    this.#store = store
    this.#key = file.key
    this.#topicBytes = encodeText(toPartsTopic(file)).length
    this.#transfer = transfer
    this.#finder = new Finder(transfer, file)
  }

  /** Returns the content of each part. Asks for one message's worth at a time, so that a lost connection loses little. */
  async fetch(parts: readonly Part[], isContent: boolean): Promise<Blob[]> {
    const blobs = new Map<Part, Blob>()
    const ask: Ask = async (wanted, options, onFound) => {
      const hashes = wanted.map(({ messageHash }) => messageHash)
      for await (const message of this.#store.lookup(hashes, options)) {
        for (const part of wanted.filter((one) => isSame(one.messageHash, message.messageHash))) {
          blobs.set(part, await this.#open(part, message))
          onFound(part)
          this.#transfer.advance(isContent ? part.sizeBytes : 0)
        }
      }
    }
    const batches = toBatches(parts)
    await this.#transfer.forEach(
      () => batches.shift(),
      async (batch) => {
        let search = await this.#finder.find(batch, ask)
        for (let failures = 0; search.missing.length > 0; failures++) {
          if (
            search.error === undefined &&
            (failures >= NEW_PART_RETRIES || !search.missing.every(isNew))
          ) {
            throw search.refusal ?? new FileExpiredError()
          }
          await this.#transfer.pause(failures, search.error)
          search = await this.#finder.find(search.missing, ask)
        }
      }
    )
    return parts.map((part) => blobs.get(part) as Blob)
  }

  /**
   * Decrypts a part, whose hash the store client has verified. The hash covers the fields of a message but not their borders, so
   * anybody can publish a twin that has the same hash, and takes the place of the part at a store. Hence the payload is cut out anew.
   */
  async #open({ sizeBytes }: Part, message: StoredMessage): Promise<Blob> {
    const { pubsubTopic, payload, contentTopic, meta = new Uint8Array() } = message
    const hashed = concatBytes(encodeText(pubsubTopic), payload, encodeText(contentTopic), meta)
    const sealed = hashed.subarray(-this.#topicBytes - CIPHER_BYTES - sizeBytes, -this.#topicBytes)
    const opened = await decryptSymmetric(sealed, this.#key).catch(() => undefined)
    if (opened?.plain.length !== sizeBytes) {
      throw new DecryptionError('a downloaded part does not match the file reference')
    }
    return new Blob([opened.plain as Uint8Array<ArrayBuffer>])
  }
}

function isNew({ timestamp }: Part): boolean {
  return timestamp > fromMilliseconds(wallNow() - NEW_PART_MS)
}

/** Groups parts by time. A node that cannot look up hashes sends all messages between the first and the last part of a batch. */
function toBatches(parts: readonly Part[]): Part[][] {
  const batches: Part[][] = []
  let bytes = Infinity
  for (const part of [...parts].sort((a, b) => Number(a.timestamp - b.timestamp))) {
    bytes += part.sizeBytes
    if (bytes > MAX_PART_BYTES) {
      batches.push([])
      bytes = part.sizeBytes
    }
    batches.at(-1)?.push(part)
  }
  return batches
}
