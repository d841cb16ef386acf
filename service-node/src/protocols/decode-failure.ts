import { findDefect } from 'waku-light/internal'

/**
 * Translates a decoding error into the text that the reference node sends, such as `(kind: MissingRequiredField, field: "payload")`. The
 * texts were recorded from nwaku 0.38.1.
 */
export function formatDecodeFailure(error: unknown): string {
  const defect = findDefect(error)
  switch (defect?.kind) {
    case 'missing':
      return `(kind: MissingRequiredField, field: "${defect.field}")`
    case 'too-long':
      return `(kind: InvalidLengthField, field: "${defect.field}")`
    case 'wire-type':
      return '(kind: DecodeFailure, error: BadWireType)'
    case 'truncated':
      return '(kind: DecodeFailure, error: MessageIncomplete)'
    default:
      return '(kind: DecodeFailure, error: VarintDecode)'
  }
}
