// The order of the names in the API reference: the main ones come first.

/** The names that a reader of each overview looks for first. */
export const MAIN_NAMES = {
  archive: ['createIndexedDbArchive', 'createMemoryArchive', 'Archive'],
  channel: ['openChannel', 'Channel'],
  encryption: ['encrypted', 'encrypt', 'decrypt'],
  errors: ['hasErrorCode', 'isWakuLightError'],
  files: ['uploadFile', 'downloadFile'],
  filter: ['FilterClient', 'FilterSubscription'],
  index: ['LightPushClient', 'StoreClient'],
  'key-file': ['loadKeyFile', 'saveKeyFile'],
  'light-push': ['LightPushClient'],
  message: ['messageHash', 'toPubsubTopic'],
  networks: ['dnsList'],
  node: ['createLightNode', 'LightNode'],
  'node/mini': ['createLightNode'],
  outbox: ['createOutbox', 'Outbox'],
  post: ['createPoster', 'Poster'],
  react: ['useFeed', 'usePost', 'useChannel'],
  'react/lazy': ['useChannel'],
  resume: ['createResume', 'Resume', 'createReceiver', 'Receiver'],
  sqlite: ['sqliteStorage'],
  store: ['StoreClient'],
  'store/beta2': ['STORE_BETA2'],
  sync: ['createSync', 'Sync'],
  wire: ['encodeWakuMessage', 'decodeWakuMessage']
}
