// The parts of the product, as `npm test` counts them. Each spec belongs to the first part with a path that its own begins with.
//
// `npm test` runs the specs of the two clients and of what they build on, except those under `long`. Of a part with `quick`, it
// runs only the specs that are listed there, which cover the part's main path and main failure. The long run has all others.

exports.PARTS = [
  { name: 'light push', paths: ['test/light-push/', 'test/conformance/light-push'] },
  { name: 'store', paths: ['test/store/', 'test/conformance/'] },
  { name: 'slow and failing nodes', paths: ['test/time-limits/'], long: ['simulation'] },
  { name: 'wire formats', paths: ['test/base/wire/', 'test/fuzz/'], long: ['fuzz'] },
  { name: 'messages and codecs', paths: ['test/base/message/', 'test/base/decoding/'] },
  {
    name: 'connections',
    paths: ['test/base/', 'test/node/'],
    long: ['browser-bundle', 'deployments', 'one-server', 'tcp']
  },
  {
    name: 'exports and errors',
    paths: ['test/api/', 'test/components', 'test/errors', 'test/first-mistakes', 'test/own-parts']
  },
  {
    name: 'filter',
    paths: ['test/extras/filter/'],
    quick: ['changes', 'clock', 'filter-client', 'own-libp2p']
  },
  {
    name: 'sync',
    paths: ['test/extras/sync/'],
    quick: [
      'deployed',
      'hostile',
      'incoming-messages',
      'local-index',
      'overlaps',
      'peers',
      'recorded',
      'reply',
      'scheduler',
      'sync',
      'sync.property'
    ]
  },
  {
    name: 'channels and React',
    paths: ['test/extras/channel/', 'test/extras/react/'],
    quick: [
      'consumer',
      'hidden-copies',
      'message-list',
      'needs',
      'reading',
      'replays',
      'sending',
      'server',
      'simulation',
      'use-channel'
    ]
  },
  {
    name: 'outbox and posters',
    paths: ['test/extras/outbox/', 'test/extras/post/'],
    quick: [
      'codec',
      'indexed-db',
      'input',
      'light-push',
      'migrate-entry',
      'no-locks',
      'outbox',
      'repeated-pushes',
      'storage',
      'tabs'
    ]
  },
  {
    name: 'resume',
    paths: ['test/extras/resume/'],
    quick: ['clock-skew', 'follow', 'migrate-mark', 'offline-receiver', 'resume', 'run', 'updater']
  },
  {
    name: 'archive and SQLite',
    paths: ['test/extras/archive/', 'test/extras/sqlite/', 'test/extras/lib/'],
    quick: [
      'chunk',
      'import',
      'indexed-db',

      'memory-archive',
      'records',
      'sqlite-storage'
    ]
  },
  {
    name: 'encryption',
    paths: ['test/extras/encryption/', 'test/extras/key-file/'],
    quick: ['arguments', 'binding', 'codec', 'encryption', 'key-file', 'keys']
  },
  { name: 'files', paths: ['test/extras/files/'], quick: ['real-nodes', 'reference'] },
  { name: 'discovery', paths: ['test/extras/networks/'], quick: ['dns-list', 'networks'] },
  { name: 'command line', paths: ['test/cli/'], quick: ['lines', 'messages', 'usage'] },
  {
    name: 'waku-light-service-node',
    paths: ['service-node/test/'],
    quick: [
      'archive',
      'backfill',
      'client-texts',
      'copy',
      'filter',
      'input',
      'late-arrivals',
      'light-push',
      'marks',
      'mesh',
      'office',
      'permissions',
      'rate-limiter',
      'retention',
      'retention-bytes',
      'store-query',
      'store-reference',
      'sync',
      'sync-reference'
    ]
  },
  {
    name: 'waku-light-rln',
    paths: ['rln/test/'],
    quick: ['counter', 'counter-store', 'prover', 'values']
  },
  {
    name: 'waku-light-sdk',
    paths: ['sdk/test/'],
    quick: ['options', 'switch/imports', 'switch/switch']
  },
  { name: 'README and guides', paths: ['test/samples/', 'test/e2e/'], quick: ['guides'] },
  { name: 'earlier releases', paths: ['test/releases/'], quick: ['data'] },
  {
    name: 'packaging and test tools',
    paths: ['test/browser/', 'test/build/', 'test/chaos/', 'test/helpers/', 'test/test-runner'],
    quick: ['declared-imports', 'fake-clock', 'find-browsers', 'notices', 'test-runner']
  }
]
