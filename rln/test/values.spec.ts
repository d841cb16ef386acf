import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js'
import { expect } from 'chai'
import { toLittleEndian } from '../src/field.ts'
import {
  encodeRateLimitProof,
  hashToField,
  IDENTIFIER,
  toCommitment,
  toEpoch,
  toExternalNullifier,
  toRoot,
  toSignal
} from '../src/values.ts'
import { MEMBER, toMessage } from './helpers/member.ts'
import vectors from './vectors/rln-proofs.json' with { type: 'json' }

describe('RLN values', () => {
  it('match the recorded member', () => {
    expect(String(hashToField(IDENTIFIER))).to.equal(vectors.rlnIdentifierHash)
    expect(toCommitment(MEMBER.secret)).to.equal(MEMBER.commitment)
    expect(String(toRoot(MEMBER.commitment, { ...MEMBER, path: [] }))).to.equal(vectors.member.leaf)
    expect(toRoot(MEMBER.commitment, MEMBER)).to.equal(MEMBER.root)
  })

  for (const recorded of vectors.cases) {
    it(`match the recorded proof ${recorded.id}`, () => {
      const message = toMessage(recorded.message)
      const epoch = toEpoch(message.timestamp, vectors.epochSeconds)
      const x = hashToField(toSignal(message))
      const proof = {
        proof: hexToBytes(recorded.proof),
        root: MEMBER.root,
        x,
        y: BigInt(recorded.y),
        nullifier: BigInt(recorded.nullifier)
      }
      expect(recorded).to.include({
        signal: bytesToHex(toSignal(message)),
        x: String(x),
        epoch: String(epoch),
        epochHash: String(hashToField(toLittleEndian(epoch))),
        externalNullifier: String(toExternalNullifier(epoch)),
        rateLimitProof: bytesToHex(encodeRateLimitProof(proof, epoch))
      })
    })
  }

  it('put the last nanosecond of an epoch into the next, as nodes do', () => {
    expect(toEpoch(1_798_178_999_999_999_999n, 600)).to.equal(2_996_965)
  })
})
