import { createLightNode } from 'waku-light/node'
import { run } from './app.js'
import { transfer } from './transfer.js'

globalThis.onmessage = answer
globalThis.onconnect = ({ ports: [port] }) => {
  port.onmessage = answer
}

function answer(event) {
  const [port] = event.ports
  const answered = transfer(createLightNode, ...event.data)
    .then(() => run(...event.data))
    .catch(String)
    .then((text) => port.postMessage(text))
  event.waitUntil?.(answered) // browsers end a service worker that seems to have nothing to do
}
