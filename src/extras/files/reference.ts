import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes } from '@noble/hashes/utils.js'
import { fromBase64, toBase64 } from '../../base/lib/base64url.ts'
import { encodeText, isSame, toHex } from '../../base/lib/bytes.ts'
import { unwrap } from '../../base/lib/input.ts'
import { InvalidArgumentError, LimitExceededError, UnsupportedError } from '../../errors.ts'
import { cleanName, shortenName } from './name.ts'
import { canBelong, decodePart, ENTRY_BYTES, encodeParts, type Part } from './parts.ts'

/** The maximum size of a file, in bytes (25 MB). */
export const MAX_FILE_BYTES = 25_000_000

/** The metadata in a file reference, as returned by {@link describeFile}. */
export interface FileInfo {
  /** The size of the file, in bytes. A successful download always has exactly this size. */
  readonly size: number
  /**
   * The file name provided by the sender, or an empty string. Slashes, control characters and a
   * leading dot are replaced with `_`. A bare extension such as `.pdf` becomes `_.pdf`.
   */
  readonly name: string
  /**
   * The media type claimed by the sender, or an empty string. You can display it, but don't use it
   * as the type of a `Blob`, because HTML and SVG files can run scripts.
   */
  readonly type: string
}

/** Where the parts of a file lie, and what opens them. */
export interface Place {
  readonly key: Uint8Array
  /** `/{application}/{version}` of the app's content topic. */
  readonly prefix: string
  readonly pubsubTopic: string | undefined
}

/** The content of a reference. */
export interface Reference extends FileInfo, Place {
  /** The only part that no list names. */
  readonly root: Part
  /** The number of lists between the root and the file. */
  readonly depth: number
}

export const KEY_BYTES = 32

/** The limit of each text in a reference, as UTF-8. */
export const MAX_TEXT_BYTES = 255

const SIZE_START = KEY_BYTES + ENTRY_BYTES
const DEPTH_START = SIZE_START + 4
const TEXTS_START = DEPTH_START + 1
const CHECK_BYTES = 4

/** More than any reference has, with room for white space around it. */
const MAX_CHARACTERS = 2_000

/**
 * Reads a file's size, name and media type from its reference, without making any network requests.
 *
 * @throws an {@link InvalidArgumentError} if the reference is malformed
 * @throws an {@link UnsupportedError} if the reference uses a newer format
 * @throws a {@link LimitExceededError} if the file's size exceeds 25 MB
 *
 * @example
 * ```ts
 * const label = (reference: string): string => `${describeFile(reference).size} bytes`
 * ```
 */
export function describeFile(reference: string): FileInfo {
  const { size, name, type } = parseReference(reference)
  return { size, name: cleanName(name), type }
}

/** Shortens texts that are too long. */
export function formatReference(reference: Reference): string {
  const { key, root, size, depth, prefix, pubsubTopic = '', name, type } = reference
  const numbers = Uint8Array.of(size >>> 24, size >>> 16, size >>> 8, size, depth)
  const texts = [prefix, pubsubTopic, shortenName(name, MAX_TEXT_BYTES), type].map((text) => {
    const field = new Uint8Array(1 + MAX_TEXT_BYTES)
    field[0] = new TextEncoder().encodeInto(text, field.subarray(1)).written
    return field.subarray(0, 1 + field[0])
  })
  const body = concatBytes(key, encodeParts([root]), numbers, ...texts)
  return `wlf1.${toBase64(concatBytes(body, toCheck(body)))}`
}

/** Throws as {@link describeFile}. */
export function parseReference(text: string): Reference {
  const body = decodeBody(text)
  let end = TEXTS_START
  const readText = (): string => {
    const start = end + 1
    end = start + (body[end] ?? 0)
    return new TextDecoder().decode(body.subarray(start, end))
  }
  const [prefix, pubsubTopic, name, type] = [readText(), readText(), readText(), readText()]
  if (end !== body.length || !/^(\/\d{1,9})?(\/[^/]+){2}$/.test(prefix)) {
    throw new InvalidArgumentError('reference', 'has malformed fields')
  }
  const view = new DataView(body.buffer)
  const size = view.getUint32(SIZE_START)
  const depth = view.getUint8(DEPTH_START)
  const root = decodePart(body, KEY_BYTES)
  assertFileSize(size)
  if (!canBelong([root], depth, size)) {
    throw new InvalidArgumentError('reference', 'lists parts that do not match the file size')
  }
  const key = body.slice(0, KEY_BYTES)
  return { key, root, size, depth, prefix, pubsubTopic: pubsubTopic || undefined, name, type }
}

export function assertFileSize(size: number): void {
  if (size > MAX_FILE_BYTES) {
    throw new LimitExceededError(
      `a file of ${size} bytes exceeds the limit of 25 MB`,
      MAX_FILE_BYTES
    )
  }
}

/** Each file has its own content topic, which says nothing about the conversation. */
export function toPartsTopic({ prefix, key }: Place): string {
  const name = toHex(sha256(concatBytes(encodeText('wlf1 topic'), key)).subarray(0, 16))
  return `${prefix}/file-${name}/wlf1`
}

/** Returns the bytes of a reference without their checksum. */
function decodeBody(text: string): Uint8Array {
  const start = typeof text === 'string' ? unwrap(text.slice(0, MAX_CHARACTERS)) : ''
  const [, version, base64 = ''] = /^wlf([1-9]\d{0,8})\.(.*)/s.exec(start) ?? []
  if (version === undefined) {
    throw new InvalidArgumentError('reference', 'must be a string returned by uploadFile')
  }
  if (version !== '1') {
    throw new UnsupportedError(
      `the file reference uses format version ${version}; update waku-light to read it`
    )
  }
  const isBase64 =
    text.length <= MAX_CHARACTERS && /^[\w-]*$/.test(base64) && base64.length % 4 !== 1
  const bytes = fromBase64(isBase64 ? base64 : '')
  const body = bytes.subarray(0, -CHECK_BYTES)
  if (!isSame(toCheck(body), bytes.subarray(-CHECK_BYTES))) {
    throw new InvalidArgumentError('reference', 'was truncated or altered')
  }
  return body
}

/** Without it, a damaged reference would look like an expired file. */
function toCheck(body: Uint8Array): Uint8Array {
  return sha256(body).subarray(0, CHECK_BYTES)
}
