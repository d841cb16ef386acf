/** The error codes of {@link ServiceNodeError}. */
export type ServiceNodeErrorCode =
  'ERR_DATABASE_IN_USE' | 'ERR_DATABASE' | 'ERR_KEY_FILE' | 'ERR_LISTEN'

/** Thrown when the service node can't start or its database fails. */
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
  if (error instanceof AggregateError && error.message === '') {
    return error.errors.map(errorMessage).join(', ') // one for each address of a host
  }
  return error instanceof Error && error.message !== '' ? error.message : String(error)
}

const LISTEN_ADVICE: Readonly<Record<string, string>> = {
  EADDRINUSE: 'Stop the program that is using the port, or choose another port',
  EACCES: 'Ports below 1024 need root or CAP_NET_BIND_SERVICE',
  EADDRNOTAVAIL: 'Use an IP address that belongs to this machine, or 0.0.0.0 for all interfaces'
}

/** libp2p reports a paragraph of advice and a stack trace for each address that fails. This keeps the cause. */
export function describeListenError(error: unknown): string {
  const text = errorMessage(error)
  const [cause = text] = /(?<=^\s+)\/\S+: .*/m.exec(text) ?? []
  const advice = LISTEN_ADVICE[/\bE[A-Z]+\b/.exec(cause)?.[0] ?? '']
  return advice === undefined ? cause : `${cause}. ${advice}`
}
