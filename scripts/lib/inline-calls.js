// Collects the calls that stand in the sentences and tables of a guide, so that scripts/docs.js compiles them like its samples.
import { readFileSync } from 'node:fs'

/** A call with arguments, such as `store.has(hashes)`. With empty parentheses, a guide only names a method. */
const CALL = /(?<=`)(?:await )?(?:store|lightPush|chat|outbox|resume|archive)\.\w+\(.+?\)(?=`)/g

/** These also show calls of earlier versions, or of `@waku/sdk`. */
const ABOUT_OTHER_APIS = ['CHANGELOG.md', 'docs/reference/upgrading.md', 'sdk/README.md']

/** What such a call may pass, besides the globals of doc-samples.d.ts. */
const PLACEHOLDERS = {
  before: 'string',
  chat: 'Channel<any>',
  data: 'any',
  entry: "import('waku-light/outbox').OutboxEntry",
  handler: '() => void',
  hashes: 'Uint8Array[]',
  id: 'string',
  listener: '() => void',
  name: 'string',
  page: "import('waku-light').HistoryPage",
  reaction: "import('waku-light/channel').ChannelMessage<unknown>",
  size: 'number'
}

/**
 * Returns a TypeScript module that has each call on the same line as the document.
 *
 * @param {string} document - its path
 * @returns {string}
 */
export function readInlineCalls(document) {
  const text = ABOUT_OTHER_APIS.includes(document) ? '' : readFileSync(document, 'utf8')
  const calls = text.split('\n').map((line) => (line.match(CALL) ?? []).join('; '))
  const declarations = Object.entries(PLACEHOLDERS).map(
    ([name, type]) => `declare const ${name}: ${type}`
  )
  return [...calls, ...declarations, 'export {}\n'].join('\n')
}
