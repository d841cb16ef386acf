import { InvalidMessageError } from '../../errors.ts'

/** Creates a decoding error that the service node can translate into the reference node's text. */
export function createDefectError(
  message: string,
  defect: NonNullable<InvalidMessageError['defect']>
): InvalidMessageError {
  return Object.defineProperty(new InvalidMessageError(message), 'defect', { value: defect })
}

/** @param field - the field's name in the `.proto` file */
export function createMissingFieldError(what: string, field: string): InvalidMessageError {
  return createDefectError(`${what} has no ${field} field`, { kind: 'missing', field })
}
