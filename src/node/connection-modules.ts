// For browsers, the build replaces this file by one that contains these packages (scripts/lib/connection-modules.js).
export { noise, pureJsCrypto } from '@chainsafe/libp2p-noise'
export { yamux } from '@chainsafe/libp2p-yamux'
export { webSockets } from '@libp2p/websockets'
