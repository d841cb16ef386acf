// @waku/message-encryption, for the peer.
import * as ecies from '@waku/message-encryption/ecies'
import * as symmetric from '@waku/message-encryption/symmetric'

const contentTopic = '/waku-light-interop/1/encryption/proto'
const routingInfo = { pubsubTopic: '/waku/2/rs/66/0' }

/** Encrypts with `key`, or to `publicKey`; signs if there is a `signingKey`. */
export async function encrypt(payload, { key, publicKey, signingKey }) {
  const options = { contentTopic, routingInfo, sigPrivKey: signingKey }
  const encoder =
    key === undefined
      ? ecies.createEncoder({ ...options, publicKey })
      : symmetric.createEncoder({ ...options, symKey: key })
  return (await encoder.toProtoObj({ payload })).payload
}

/** Returns a function that decrypts payloads with `key` or `privateKey`. */
export function createDecrypter({ key, privateKey }) {
  const decoder =
    key === undefined
      ? ecies.createDecoder(contentTopic, routingInfo, privateKey)
      : symmetric.createDecoder(contentTopic, routingInfo, key)
  return async (payload) => {
    const message = { payload, contentTopic, version: 1, timestamp: 0n }
    const decrypted = await decoder.fromProtoObj(routingInfo.pubsubTopic, message)
    return { payload: decrypted.payload, signer: decrypted.signaturePublicKey }
  }
}
