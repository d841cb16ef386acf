import { pathToFileURL } from 'node:url'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { expect } from 'chai'
import * as sdk from 'waku-light-sdk'
import { Rig } from '../../sdk/test/rig.ts'

/** A release of `@libp2p/crypto` for `@libp2p/interface` 2, which apps of the original SDK have. */
const OLD_KEYS =
  'test/interop/js-waku/node_modules/@waku/enr/node_modules/@libp2p/crypto/dist/src/keys/index.js'

describe("waku-light-sdk with the app's own key", () => {
  const rig = new Rig(sdk)
  afterEach(() => rig.close())

  it('sends with keys of the old and the new @libp2p/crypto', async () => {
    const old = (await import(pathToFileURL(OLD_KEYS).href)) as {
      generateKeyPair: typeof generateKeyPair
    }
    const service = await rig.service()
    for (const generate of [old.generateKeyPair, generateKeyPair]) {
      for (const privateKey of [await generate('Ed25519'), await generate('secp256k1')]) {
        const { node, send } = await rig.user([service], { libp2p: { privateKey } })
        expect(String(node.peerId)).to.equal(String(peerIdFromPrivateKey(privateKey)))
        expect((await send('a')).successes.join()).to.equal(service.peerId)
      }
    }
  })
})
