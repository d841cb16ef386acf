/**
 * The error codes of {@link RlnError}. See `waku-light-rln/README.md#errors` for how to handle each
 * code.
 */
export type RlnErrorCode =
  | 'ERR_RLN_ARGUMENT'
  | 'ERR_RLN_KEYSTORE'
  | 'ERR_RLN_PASSWORD'
  | 'ERR_RLN_NOT_A_MEMBER'
  | 'ERR_RLN_WRONG_CHAIN'
  | 'ERR_RLN_RPC'
  | 'ERR_RLN_FILES'
  | 'ERR_RLN_COUNTER'
  | 'ERR_RLN_NO_QUOTA'
  | 'ERR_RLN_WORKER'
  | 'ERR_RLN_UNSUPPORTED'
  | 'ERR_RLN_CLOSED'

/** An error thrown by `waku-light-rln`. */
export class RlnError extends Error {
  override readonly name = 'RlnError'
  /** Identifies the kind of error. */
  readonly code: RlnErrorCode
  /**
   * When the quota resets, in milliseconds since the Unix epoch. Set when the code is
   * `ERR_RLN_NO_QUOTA`.
   */
  readonly waitUntilMs: number | undefined

  constructor(
    code: RlnErrorCode,
    message: string,
    options: { readonly cause?: unknown; readonly waitUntilMs?: number | undefined } = {}
  ) {
    super(message, options)
    this.code = code
    this.waitUntilMs = options.waitUntilMs
  }
}

/**
 * Checks whether an error was thrown by `waku-light-rln`. If you pass `code`, the error must also
 * have that code.
 */
export function isRlnError(error: unknown, code?: RlnErrorCode): error is RlnError {
  const found = error as Partial<RlnError> | undefined
  return found?.name === 'RlnError' && (code === undefined || found.code === code)
}

export function assertArgument(isValid: boolean, problem: string): asserts isValid {
  if (!isValid) {
    throw new RlnError('ERR_RLN_ARGUMENT', problem)
  }
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
