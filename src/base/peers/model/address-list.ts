import { InvalidArgumentError } from '../../../errors.ts'
import { unwrap } from '../../lib/input.ts'

/**
 * A quoted string, or else a comment of a shell or of JavaScript with the character before it.
 * `//ip4/…` is no comment: users of Git Bash double the slash so that it is not taken for a path.
 */
const QUOTED_OR_COMMENT =
  /(["'`])(.*?)\1|(^|[\s\p{Cf},;[\]"'`“‘]|(?=#\s))(#.*|\/\/(?!(?:ip|dns)\w*\/).*|\/\*[^]*?(?:\*\/|$))/gu

/**
 * Splits text with one or more addresses, as pasted from a log, a file or an environment variable.
 * Returns none if the text has only comments. What is not an address is refused with a reason later.
 */
export function splitAddresses(text: string): string[] {
  if (typeof text !== 'string') {
    return [text]
  }
  const parts = unwrap(removeComments(text))
    .replace(/^\[(.*?)\]?$/s, '$1')
    .replace(/["'“”‘’`]/g, ' ')
    .replace(/\s+/g, ' ')
    .replace(/([^,;]) (?=\/(?:p2p|ipfs)\/)/gi, '$1') // A peer id stays with its address.
    .replace(/(\/p2p\/) (?=\w{4})/gi, '$1')
    .split(/[ ,;]{1,8}(?=\/|wss?:|$)/i)
    .filter(Boolean)
  return parts.length > 0 || /[#/]/.test(text) ? parts : [text]
}

function removeComments(text: string): string {
  // Some people put a comment after each address, and all of them on one line.
  if (/^[^#/\n]*\/[^#\n]*[ ,;]#[^#\n]*[,;] ?(\/|wss?:)/m.test(text)) {
    const problem = 'has an address after a # comment; put each address on its own line'
    throw new InvalidArgumentError('serviceNodes', problem)
  }
  return text.replace(QUOTED_OR_COMMENT, (_, quote?: string, quoted = '', before = '') =>
    quote === undefined ? `${before} ` : ` ${removeComments(quoted as string)} `
  )
}
