import { REFUSALS } from '../client-texts.ts'

/** Why the node refused a request. */
export type RefusalReason = keyof typeof REFUSALS

/** The node refuses a request. Each protocol turns this into its own response. The message is for the client. */
export class Refusal extends Error {
  override readonly name = 'Refusal'
  readonly reason: RefusalReason
  readonly statusCode: 400 | 403 | 429 | 503

  constructor(reason: RefusalReason, detail?: string) {
    const [statusCode, message] = REFUSALS[reason]
    super(detail === undefined ? message : `${message} (${detail})`)
    this.reason = reason
    this.statusCode = statusCode
  }
}
