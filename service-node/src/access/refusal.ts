const REFUSALS = {
  application: [403, 'this node does not serve the application of the content topic'],
  'no-content-topics': [403, 'this node answers only queries with content topics or hashes'],
  'long-search': [403, 'the query passes too many messages of others; name content topics'],
  authorize: [403, 'this client is not allowed to do that'],
  // Channels know this text, and take it as a reason to register their peer id again.
  'authorize-down': [503, 'the node cannot check permissions just now; try again later'],
  'authorize-failed': [403, 'the node could not check whether this client is allowed to do that'],
  validate: [400, 'this node does not accept the content of the message'],
  'validate-down': [503, 'the node cannot check messages just now; try again later'],
  removed: [400, 'the operator of this node has removed the message'],
  budget: [429, 'this address has used up its budget; try again later'],
  busy: [429, 'the node is checking too many requests; try again later']
} as const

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
