import {
  AddressError,
  ClosedError,
  ClusterMismatchError,
  ConnectionError,
  DecryptionError,
  FileExpiredError,
  IncompleteHistoryError,
  InvalidArgumentError,
  InvalidMessageError,
  isWakuLightError,
  LimitExceededError,
  MessageTooLargeError,
  NotStoredError,
  NoUsablePeerError,
  ProtocolViolationError,
  RefusedError,
  RemoteStatusError,
  ShardMismatchError,
  StorageError,
  StorageFullError,
  TimeoutError,
  UnsupportedError,
  WakuLightError
} from '../../../errors.ts'

const CLASSES: Readonly<Record<string, new (...args: never[]) => Error>> = {
  AddressError,
  ClosedError,
  ClusterMismatchError,
  ConnectionError,
  DecryptionError,
  FileExpiredError,
  IncompleteHistoryError,
  InvalidArgumentError,
  InvalidMessageError,
  LimitExceededError,
  MessageTooLargeError,
  NotStoredError,
  NoUsablePeerError,
  ProtocolViolationError,
  RefusedError,
  RemoteStatusError,
  ShardMismatchError,
  StorageError,
  StorageFullError,
  TimeoutError,
  UnsupportedError,
  RangeError,
  TypeError
}
/** Ends cycles, such as an error that is its own cause. */
const MAX_DEPTH = 12

interface PackedError {
  /** Whether the error is one of this package. */
  readonly isOurError: boolean
  readonly name: string
  readonly message: string
}

/** Turns anything that was thrown into an error. */
export function toError(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error))
}

/** Prepares a value for `postMessage`, which drops the class and the fields of an error, and throws for a cause such as an event. */
export function pack(value: unknown, depth = 0): unknown {
  if (depth > MAX_DEPTH || typeof value === 'function' || typeof value === 'symbol') {
    return undefined
  }
  const fields = mapFields(value, (field) => pack(field, depth + 1))
  if (!(value instanceof Error)) {
    return fields
  }
  const { name, message, cause } = value
  return {
    ...(fields as object),
    ...(cause !== undefined && { cause: pack(cause, depth + 1) }),
    isOurError: isWakuLightError(value),
    name,
    message
  } satisfies PackedError
}

/** Reverses {@link pack}. */
export function unpack(value: unknown): unknown {
  const fields = mapFields(value, unpack)
  if ((fields as PackedError | undefined)?.isOurError === undefined) {
    return fields
  }
  const { isOurError, message, ...others } = fields as PackedError
  const base = isOurError ? WakuLightError : Error
  return Object.assign(Reflect.construct(base, [message], CLASSES[others.name] ?? base), others)
}

function mapFields(value: unknown, map: (field: unknown) => unknown): unknown {
  if (Array.isArray(value)) {
    return value.map((item) => map(item))
  }
  return typeof value === 'object' && value !== null && !ArrayBuffer.isView(value)
    ? Object.fromEntries(Object.entries(value).map(([name, field]) => [name, map(field)]))
    : value
}
