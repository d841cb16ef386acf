// Texts that stand for signed messages, because WebCrypto does not wait for simulated time.
// A post is `AUTHOR-WORDS`, and a related message `AUTHOR-WORDS KIND TARGET`.
import { sha256 } from '@noble/hashes/sha2.js'
import { type ChannelMessage, type Codec, deleteForEveryone, text } from 'waku-light/channel'

export const DELETED = '(deleted)'
const SIGNERS = ['ann', 'ben', 'cat', 'eve']

export function parse(data: string): { author: string; kind?: string; target?: string } {
  const [, author = '', kind, target] =
    /^([a-z]+\d*)-\S*(?: (likes|edits|deletes) (\S+))?$/.exec(data) ?? []
  return { author, ...(kind && target && { kind, target }) }
}

/** `eve1`, `eve2` and so on have a key each. Names other than {@link SIGNERS} have none. */
export function signerOf(data: string): Uint8Array | undefined {
  const { author } = parse(data)
  return SIGNERS.includes(author.slice(0, 3))
    ? Uint8Array.of(2, ...sha256(new TextEncoder().encode(author)))
    : undefined
}

export const signed: Codec<string> = {
  ...text(),
  decode({ payload }) {
    const data = new TextDecoder().decode(payload)
    return { data, signer: signerOf(data) }
  }
}

/** Like {@link signed}, but takes some time for each message. */
export function slow(ms: number): Codec<string> {
  const decode: typeof signed.decode = async (message) => {
    await new Promise((resolve) => setTimeout(resolve, ms))
    return await signed.decode(message)
  }
  return { ...signed, decode }
}

export const about = (data: string): string | undefined => parse(data).target

export const deletion = deleteForEveryone<string>({
  isDeletion: (data) => parse(data).kind === 'deletes',
  isEdit: (data) => parse(data).kind === 'edits',
  placeholder: DELETED
})

/** Returns a message and its related ones as one text, without ids. */
export function describeMessage({
  data,
  related = [],
  mayLackRelated
}: ChannelMessage<string>): string {
  const parts = [data, ...related.map((one) => one.data)].map((one) => one.split(' ')[0])
  return [...parts, ...(mayLackRelated ? ['…'] : [])].join(' ')
}
