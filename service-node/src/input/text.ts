import { isUtf8 } from 'node:buffer'
import { InvalidArgumentError } from 'waku-light/errors'
import { unwrap } from 'waku-light/internal'

export const IS_EMPTY =
  'is empty. If the value comes from a variable, check that it is set; otherwise omit the option'

const warnings = new Set<string>()

/** Warns about odd but legal input, or an event at run time. A mistake throws instead. */
export function warnOnce(text: string): void {
  if (!warnings.has(text)) {
    warnings.add(text)
    // eslint-disable-next-line no-console -- the default logger is silent, and the operator has to see this
    console.warn(`waku-light-service-node: ${hideSecrets(text)}`)
  }
}

/** A line that starts with `#`, or a comment of JavaScript. `//ip4/…` is how users of Git Bash write a multiaddr. */
const COMMENT = /^[ \t\ufeff]*#.*|(?<!\S)\/\/(?!(ip|dns)\w*\/).*/gm

/** A `#` and the rest of its line, unless that is one word. systemd and Docker leave such a comment in the value of an environment file. */
const END_COMMENT = /(?<=[\s,;])#(?:\S*[ \t].*)?$/gm

/** White space does not part an address from its peer id, because the key would then go unchecked. */
const PEER_ID_GAP = /(?<=[\w/])(?<!\/p2p\/\w+\/?)\s+(?=\/(?:p2p|ipfs)\/)|(?<=\/p2p\/)\s+(?=\w{4})/gi

/**
 * Splits values at commas, semicolons and white space, and drops comments and the quotes and brackets of a pasted array. An empty
 * value stays.
 *
 * @throws an {@link InvalidArgumentError} if the list seems to continue after a comment
 */
export function toList(parameter: string, values: string | readonly string[]): string[] {
  return [values].flat().flatMap((value) => {
    const given = unwrap(String(value))
    const text = given.replace(COMMENT, '').replace(PEER_ID_GAP, '')
    if (text.trim() === '' && given !== '') {
      return []
    }
    if (text.match(END_COMMENT)?.some((comment) => /[,;/]/.test(comment))) {
      const problem = 'seems to continue after a # comment. Put comments on a separate line'
      throw new InvalidArgumentError(parameter, problem)
    }
    const list = unwrap(text.replace(END_COMMENT, '')).replace(/^\[(.*)\]$/s, '$1')
    const items = list.split(/[\s,;"'‘’“”]+/).filter((item) => item !== '')
    return items.length > 0 ? items : ''
  })
}

/** @throws unless the file is UTF-8 text. A NUL is refused, because UTF-16 could otherwise pass for another text. */
export function decodeText(bytes: Uint8Array): string {
  if (!isUtf8(bytes) || bytes.includes(0)) {
    throw new Error('the file is not UTF-8 text. Save it as UTF-8')
  }
  return new TextDecoder().decode(bytes)
}

/** Hides passwords in a text that quotes what somebody has typed. */
export function hideSecrets(text: string): string {
  return text.replace(/(:\/\/[^\s:/]*:).*@/g, '$1…@').replace(/(password\s*=\s*)\S+/gi, '$1…')
}
