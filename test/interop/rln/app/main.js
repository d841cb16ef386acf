// Opens a chat with the settings in the fragment of the URL. Without a node, it only makes a prover.
import { createProver } from 'waku-light-rln'

const {
  node,
  text,
  startedAgoMs = 0,
  ...options
} = JSON.parse(decodeURIComponent(location.hash.slice(1)))
const realNow = Date.now
Date.now = () => realNow() - startedAgoMs // A new counter looks that old.
window.proof = await createProver({ ...options, files: 'rln' })
Date.now = () => realNow() - Number(localStorage.getItem('behindMs'))

if (node !== undefined) {
  const { json, openChannel } = await import('waku-light/channel')
  const { createLightNode } = await import('waku-light/node')
  window.chat = await openChannel('/rln-test/1/chat/json', {
    codec: json(),
    storage: 'chat',
    connect: () => createLightNode({ serviceNodes: [node] }),
    proof: window.proof
  })
  if (text !== undefined) {
    await window.chat.send(text)
  }
}
