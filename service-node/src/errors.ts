/** Codes of {@link ServiceNodeError}. */
export type ServiceNodeErrorCode =
  | 'ERR_DATABASE_IN_USE'
  | 'ERR_DATABASE'
  | 'ERR_KEY_FILE'
  | 'ERR_LISTEN'

/** The service node could not start, or its archive failed. */
export class ServiceNodeError extends Error {
  override readonly name = 'ServiceNodeError'
  /** Identifies the kind of error. Does not change between releases. */
  readonly code: ServiceNodeErrorCode

  constructor(code: ServiceNodeErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.code = code
  }
}

/** The message of a thrown value. libp2p sometimes rejects with values that are not an `Error`. */
export function errorMessage(error: unknown): string {
  return error instanceof Error && error.message !== '' ? error.message : String(error)
}
