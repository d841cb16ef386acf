// Splits a list of messages to remove, as people write it: in a text file, in Markdown or as a JSON array.
import { InvalidArgumentError } from 'waku-light/errors'
import { unwrap } from 'waku-light/internal'

export interface Entry {
  readonly value: unknown
  /** Quotes the entry in errors. Empty for a lone value, which may be a stray part of a password. */
  readonly label: string
}

/** A link can have commas of its own, so one only separates after an anchor or a hash, or before one of those or another link. */
const SEPARATOR =
  /[\s"<>{}\\，、；]+|(?<=[\w-]{56}\W{0,3})[,;|]|[,;|](?=\W{0,3}(?:[\w-]{32}|[\w.-]{1,99}(?::\/|\.[a-z]+)\/|[/?#]))/
/** The text of a link. A link that starts like a comment gets a word in front. */
const MARKDOWN_LABEL = /\[[^[\]]*\]\((?=(#|\/\/)?)/g
const ITEM_NUMBER = /^[ \t]*\d{1,6}[.)](?=[ \t])/gm
/** An anchor or a hash, also inside a link. */
const MESSAGE_ID = /[\w-]{56}/

const COMMENT_LINE = /^[ \t\ufeff]*(?:#|\/\/).*/gm
/** The comments that do not start their line, or are in another style. */
const OTHER_COMMENT = new RegExp(
  [
    /(?<![\p{L}/][^\s,;|"']{0,16}|\d[\w-]{0,16})(?:[#＃]|\/\/).*/u, // at the start of a word, unlike in a link
    /(?:#|\/\/)[ \t].*/,
    /(?<=(?<!\S)(?:[\w-]{64}|\[x\]))#.*/,
    /^[ \t]*(?:;|--[ \t]).*/,
    /<!--[^]*?(?:-->|(?![^]))/,
    /(?<!\S)\/\*[^]*?(?:\*\/|(?![^]))/
  ]
    .map(({ source }) => source)
    .join('|'),
  'gmu'
)
/** The rest of a line from where Markdown, a chat app or HTML strikes it through. */
const STRUCK = /(?:~~|(?<![\w/:=.])~(?=.*~(?![\w/]))|<(?:s|del|strike)>)\s*.*/g

/**
 * Returns the entries of all lists, without their comments.
 *
 * @throws an {@link InvalidArgumentError} if it is unclear whether an entry is meant
 */
export function toEntries(lists: readonly unknown[]): Entry[] {
  const entries = lists.flatMap(split)
  if (entries.length === 0 && lists.length > 0) {
    throw new InvalidArgumentError('the list', 'has only comments, which start with # or //')
  }
  return entries
}

function split(given: unknown, index: number, lists: readonly unknown[]): Entry[] {
  if (typeof given !== 'string') {
    return [{ value: given, label: '' }]
  }
  const whole = unwrap(given)
  // If a shell has split the list into words, the end of the comment is unknown.
  if (/^(#|\/\/)\S*$|^\S+(#|\/\/)$/.test(whole) && index < lists.length - 1) {
    const problem = `may be part of a comment after ${quote(whole)}. Pass the list as one text, in quotes`
    throw new InvalidArgumentError(`the entry ${quote(String(lists[index + 1]))}`, problem)
  }
  const lines = whole.replace(COMMENT_LINE, '')
  assertNoEntry(lines.match(STRUCK), 'is struck through')
  const plain = lines
    .replace(MARKDOWN_LABEL, (_, marker) => (marker ? ' link' : ' '))
    .replace(ITEM_NUMBER, ' ')
  assertNoEntry(plain.match(OTHER_COMMENT), 'is in a comment')
  const values = toWords(plain.replace(OTHER_COMMENT, ' '))
  if (values.length === 0) {
    return lines === whole ? [{ value: given, label: '' }] : []
  }
  return values.map((value) => ({ value, label: values.length > 1 ? ` (${quote(value)})` : '' }))
}

function assertNoEntry(passages: readonly string[] | null, problem: string): void {
  const entry = passages?.flatMap(toWords).find((word) => MESSAGE_ID.test(word))
  if (entry !== undefined) {
    const cure = 'To keep its message, delete the entry, or put it on a line that starts with #'
    throw new InvalidArgumentError(`the entry ${quote(entry)}`, `${problem}. ${cure}`)
  }
}

function toWords(text: string): string[] {
  return text.split(SEPARATOR).filter((word) => /[\p{L}\d]/u.test(word))
}

function quote(entry: string): string {
  return JSON.stringify(entry.slice(0, 200))
}
