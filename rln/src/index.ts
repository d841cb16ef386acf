/**
 * `waku-light-rln`: generates the rate limit proofs that The Waku Network requires for every
 * message.
 *
 * @packageDocumentation
 */
export type { MessageIdRange, Quota } from './counter.ts'
export { createProver } from './create-prover.ts'
export { isRlnError, RlnError, type RlnErrorCode } from './errors.ts'
export type { Membership, MembershipSource } from './membership.ts'
export type { ProverOptions, ProverProgress } from './options.ts'
export type { Prover } from './prover.ts'
export type { ProvedMessage } from './values.ts'
