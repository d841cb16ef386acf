// Globals that the code samples in README.md and docs/ use; scripts/docs.js compiles the samples.
declare global {
  const createLibp2p: typeof import('libp2p').createLibp2p
  const webSockets: typeof import('@libp2p/websockets').webSockets
  const noise: typeof import('@chainsafe/libp2p-noise').noise
  const yamux: typeof import('@chainsafe/libp2p-yamux').yamux
  const identify: typeof import('@libp2p/identify').identify
  const others: import('libp2p').Libp2pOptions

  const StoreClient: typeof import('waku-light/store').StoreClient
  const LightPushClient: typeof import('waku-light/light-push').LightPushClient
  const FilterClient: typeof import('waku-light/filter').FilterClient
  const createOutbox: typeof import('waku-light/outbox').createOutbox
  const indexedDbStorage: typeof import('waku-light/outbox').indexedDbStorage
  const createResume: typeof import('waku-light/resume').createResume
  const createSync: typeof import('waku-light/sync').createSync
  const hasErrorCode: typeof import('waku-light/errors').hasErrorCode

  type Chat = { nick: string; text: string }
  type Channel<T> = import('waku-light/channel').Channel<T>
  type Codec<T> = import('waku-light/channel').Codec<T>
  const json: typeof import('waku-light/channel').json
  const openChannel: typeof import('waku-light/channel').openChannel
  const connect: () => ReturnType<typeof createLightNode>
  const chat: Channel<Chat>
  const key: Uint8Array
  const privateKey: Uint8Array
  const friend: { publicKey: Uint8Array }
  const encrypted: typeof import('waku-light/encryption').encrypted
  const encrypt: typeof import('waku-light/encryption').encrypt
  const decrypt: typeof import('waku-light/encryption').decrypt
  const createLightNode: typeof import('waku-light/node').createLightNode
  const useSyncExternalStore: typeof import('react').useSyncExternalStore

  const node: import('waku-light/node').LightNode
  const store: import('waku-light/store').StoreClient
  const lightPush: import('waku-light/light-push').LightPushClient
  const archive: Awaited<ReturnType<typeof import('waku-light/archive').createIndexedDbArchive>>
  const outbox: import('waku-light/outbox').Outbox
  const resume: import('waku-light/resume').Resume
  const storage: import('waku-light/outbox').OutboxStorage
  const serviceNodes: string[]
  const criteria: import('waku-light/store').StoreCriteria
  const codec: Codec<string>
  const contentTopics: string[]
  const contentTopic: string
  const message: import('waku-light/light-push').OutgoingMessage
  const payload: Uint8Array
  const sent: import('waku-light/light-push').PushResult
  const page: import('waku-light/store').MessagePage
  const keystore: string
  const password: string
  const rpcUrl: string
  const draftId: string
  const signal: AbortSignal
  const retryButton: HTMLButtonElement
  let position: string | undefined
  function show(...what: unknown[]): void
  function onSend(send: (text: string) => Promise<unknown>): void
  function render(...what: unknown[]): void
  function prepend(what: unknown): void
}

export {}
