// Runs the prover as far as it gets without the crate: keystore, counter file and worker. test/interop makes real proofs.
import { rejects } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createProver } from 'waku-light-rln'

const { keystore, password } = JSON.parse(readFileSync('keystore.json', 'utf8'))
const membership = { getMembership: async () => undefined, getRoots: async () => [] }
const proof = await createProver({
  keystore,
  password,
  membership,
  messageIds: 'all',
  files: 'out/missing',
  counterFile: 'out/counters',
  lazy: true
})
await rejects(proof.prepare(), { code: 'ERR_RLN_FILES' })
console.log(process.env.NAME)
