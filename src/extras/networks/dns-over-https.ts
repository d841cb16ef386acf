import { concatBytes } from '@noble/hashes/utils.js'
import { toString as toText } from 'uint8arrays/to-string'
import { encodeText } from '../../base/lib/bytes.ts'
import { unwrap } from '../../base/lib/input.ts'
import { ConnectionError, InvalidMessageError, LimitExceededError } from '../../errors.ts'

/**
 * Looks up the TXT records of a domain name. If a record consists of several strings, they are
 * concatenated.
 */
export type TxtResolver = (name: string, signal: AbortSignal) => Promise<readonly string[]>

const TXT = 16

/** Largest response that is read, in bytes: the maximum size of a DNS message. */
const MAX_RESPONSE_BYTES = 65_535

/**
 * Creates a resolver that uses DNS over HTTPS with the DNS wire format (RFC 8484). It works in
 * browsers if the server allows cross-origin requests (CORS).
 *
 * @param url - the server's endpoint, such as `https://cloudflare-dns.com/dns-query`
 */
export function dnsOverHttps(url: string): TxtResolver {
  const endpoint = unwrap(String(url))
  const start = `${endpoint}${endpoint.includes('?') ? '&' : '?'}dns=`
  return async (name, signal) => {
    const response = await fetch(`${start}${toText(encodeQuery(name), 'base64url')}`, {
      headers: { accept: 'application/dns-message' },
      credentials: 'omit',
      referrerPolicy: 'no-referrer',
      signal
    })
    if (!response.ok) {
      await response.body?.cancel()
      throw new ConnectionError(`${url} answered ${response.status}`)
    }
    return decodeAnswer(await readBody(response))
  }
}

/** Encodes a question for TXT records. Its id is 0, so that the browser can cache the response. */
function encodeQuery(name: string): Uint8Array {
  const labels = name.split('.').map(encodeText)
  return Uint8Array.from([
    ...[0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0], // recursion desired, one question
    ...labels.flatMap((label) => [label.length, ...label]),
    ...[0, 0, TXT, 0, 1]
  ])
}

async function readBody({ body }: Response): Promise<Uint8Array> {
  const chunks: Uint8Array[] = []
  let length = 0
  for (const reader = body?.getReader(); reader !== undefined;) {
    const { value } = await reader.read()
    if (value === undefined) {
      break
    }
    chunks.push(value)
    length += value.length
    if (length > MAX_RESPONSE_BYTES) {
      await reader.cancel()
      throw new LimitExceededError('the DNS response is too long', MAX_RESPONSE_BYTES)
    }
  }
  return concatBytes(...chunks)
}

/** Returns the TXT records of a response. */
function decodeAnswer(bytes: Uint8Array): readonly string[] {
  const view = new DataView(bytes.buffer)
  try {
    const responseCode = view.getUint8(3) & 0xf
    if (responseCode !== 0) {
      throw new InvalidMessageError(`the DNS query failed with response code ${responseCode}`)
    }
    let position = 12
    for (let questions = view.getUint16(4); questions > 0; questions--) {
      position = findNameEnd(view, position) + 4
    }
    const texts: string[] = []
    for (let answers = view.getUint16(6); answers > 0; answers--) {
      const header = findNameEnd(view, position)
      const start = header + 10
      position = start + view.getUint16(header + 8)
      if (view.getUint16(header) === TXT) {
        texts.push(decodeTxt(bytes.subarray(start, position)))
      }
    }
    return texts
  } catch (cause) {
    throw cause instanceof RangeError
      ? new InvalidMessageError('the DNS response is truncated', { cause })
      : cause
  }
}

/** Returns where a domain name ends: after an empty label, or after a pointer to the rest of the name. */
function findNameEnd(view: DataView, position: number): number {
  for (let end = position; ;) {
    const length = view.getUint8(end)
    if (length === 0) {
      return end + 1
    }
    if (length >= 0xc0) {
      return end + 2
    }
    end += 1 + length
  }
}

/** Joins the strings of a TXT record, each prefixed with its length. */
function decodeTxt(data: Uint8Array): string {
  let text = ''
  for (let position = 0; position < data.length;) {
    const end = position + 1 + (data[position] ?? 0)
    text += toText(data.subarray(position + 1, end), 'ascii')
    position = end
  }
  return text
}
