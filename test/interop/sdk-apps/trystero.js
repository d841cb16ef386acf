import { joinRoom } from 'trystero/ipfs'

const room = joinRoom({ appId: 'interop', rtcConfig: { iceServers: [] } }, 'lobby')
const [greet, onGreeting] = room.makeAction('greet')
room.onPeerJoin((peer) => greet(`hello from ${nick}`, peer))
onGreeting((text) => seen.push(text))
