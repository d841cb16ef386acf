// The order of the names on a page of the API reference: the main ones first, deprecated ones last.

/** The names that a reader of each page looks for first. */
export const MAIN_NAMES = {
  archive: ['createIndexedDbArchive', 'createMemoryArchive'],
  channel: ['openChannel'],
  encryption: ['encrypted', 'encrypt', 'decrypt'],
  errors: ['hasErrorCode', 'isWakuLightError'],
  files: ['uploadFile', 'downloadFile'],
  filter: ['FilterClient'],
  index: ['LightPushClient', 'StoreClient'],
  'key-file': ['loadKeyFile', 'saveKeyFile'],
  'light-push': ['LightPushClient'],
  message: ['messageHash', 'toPubsubTopic'],
  networks: ['dnsList'],
  node: ['createLightNode'],
  'node/mini': ['createLightNode'],
  outbox: ['createOutbox'],
  react: ['useChannel'],
  resume: ['createResume', 'createReceiver'],
  sqlite: ['sqliteStorage'],
  store: ['StoreClient'],
  'store/beta2': ['STORE_BETA2'],
  sync: ['createSync'],
  wire: ['encodeWakuMessage', 'decodeWakuMessage']
}

/** Checks the order in the Markdown of a page, where typedoc strikes deprecated names through. Returns the problems. */
export function checkOrder(page, markdown) {
  const first = /^### (.+)/m.exec(markdown)?.[1].replace(/[\\()]/g, '')
  const [main] = MAIN_NAMES[page]
  const [current, deprecated = ''] = markdown.split(/^## Deprecated$/m)
  const isMixed = /^### ~~/m.test(current) || /^## /m.test(deprecated)
  return [
    ...(first === main ? [] : [`api/${page} starts with ${first} instead of ${main}`]),
    ...(isMixed ? [`api/${page} has deprecated names before others`] : [])
  ]
}
