/** Errors whose classes only the package `libp2p` has. Callers tell them apart by name. */
type ErrorName = 'DuplicateProtocolHandlerError' | 'EncryptionFailedError' | 'MuxerUnavailableError'

export function createNamedError(name: ErrorName, message: string, options?: ErrorOptions): Error {
  return Object.assign(new Error(message, options), { name })
}
