import { LIGHT_PUSH_3_PROTOCOL } from 'waku-light/wire'
import type { Chain } from '../../../rln/test/helpers/chain.ts'
import { ReferenceNode } from '../../../service-node/test/reference-node/reference-node.ts'
import { RlnValidator } from '../../../service-node/test/reference-node/rln-validator.ts'
import type { Native } from './native.ts'

export interface Network {
  reference: ReferenceNode
  readonly validator: RlnValidator
  /** How many of the next answers to pushes are lost. */
  lostAnswers: number
  /** The payloads in the store, as text and each once. */
  stored(): string[]
  /** The nullifiers that came with two signals, which would reveal the secret. */
  reused(): string[]
}

/** Starts the model of the reference node, with the native crate as its verifier. */
export async function startNetwork(
  native: Native,
  chain: Chain,
  epochSeconds: number,
  now: () => number = Date.now
): Promise<Network> {
  const validator = new RlnValidator(native.verify, chain, epochSeconds)
  const network: Network = {
    validator,
    reference: await ReferenceNode.start({
      clusterId: 66,
      shards: [0],
      checkProof: async (message) => (await validator.judge(message, now())) === 'valid'
    }),
    lostAnswers: 0,
    stored: () => [
      ...new Set(
        network.reference.archive.rows.map(({ message }) => Buffer.from(message.payload).toString())
      )
    ],
    reused: () =>
      [...validator.signals].flatMap(([nullifier, { size }]) => (size > 1 ? [nullifier] : []))
  }
  network.reference.answer(LIGHT_PUSH_3_PROTOCOL, (usual) =>
    network.lostAnswers-- > 0 ? undefined : usual
  )
  return network
}
