// A strict app with its own @libp2p/crypto. It must compile before and after `npm run switch`.
import { generateKeyPair } from '@libp2p/crypto/keys'
import { createLightNode } from '@waku/sdk'
import { utf8ToBytes } from '@waku/utils/bytes' // not declared: it came with the SDK

const node = await createLightNode({ libp2p: { privateKey: await generateKeyPair('Ed25519') } })
node.libp2p.addEventListener('peer:connect', (event) => utf8ToBytes(event.detail.toString()))
