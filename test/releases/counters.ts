// Reads the counters that `useMessageIds` of write-data.js has left, in a page or in Node.
import { createProver, type MembershipSource } from 'waku-light-rln'
import { toRoot } from '../../rln/src/values.ts'
import vectors from '../../rln/test/vectors/rln-keystore.json' with { type: 'json' }

const { keystore, password, member } = vectors
const MEMBERSHIP = { limit: 20, index: member.index, path: member.path.map(BigInt) }
const membership: MembershipSource = {
  getMembership: async () => MEMBERSHIP,
  getRoots: async () => [toRoot(BigInt(member.commitment), MEMBERSHIP)]
}

/** Returns what is left of the first and the last epoch: of all ids, and of the range. */
export async function readQuotas(
  { firstEpochMs, lastEpochMs }: { readonly firstEpochMs: number; readonly lastEpochMs: number },
  counterFile?: string
): Promise<object[]> {
  const quotas = []
  for (const messageIds of ['all', { first: 10, last: 14 }] as const) {
    const options = { keystore, password, membership, messageIds, counterFile }
    const proof = await createProver({ ...options, files: 'unused', lazy: true })
    quotas.push({ first: await proof.quota(firstEpochMs), last: await proof.quota(lastEpochMs) })
    proof.close()
  }
  return quotas
}
