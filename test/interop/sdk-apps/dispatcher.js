import getDispatcher, { KeyType } from 'waku-dispatcher'

const dispatcher = await getDispatcher(undefined, '/app/1/room/plain', 'interop', false)
dispatcher.registerKey(new Uint8Array(32).fill(7), KeyType.Symmetric, true)
dispatcher.on('note', async (text, _, { encrypted, fromStore }) =>
  seen.push([text, encrypted, fromStore])
)
await dispatcher.dispatchQuery()
globalThis.dispatcher = dispatcher
