import type { PushOptions } from 'waku-light/light-push'
import { createProver, type ProverOptions } from 'waku-light-rln'

declare const options: ProverOptions
export const withProof: PushOptions = { proof: await createProver(options) }
