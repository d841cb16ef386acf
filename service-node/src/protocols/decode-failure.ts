import { errorMessage } from '../errors.ts'

/**
 * Translates a decoding error into the text that the reference node sends, such as `(kind: MissingRequiredField, field: "payload")`. The
 * texts were recorded from nwaku 0.38.1.
 */
export function formatDecodeFailure(error: unknown): string {
  const text = errorMessage(error)
  const missing =
    / has no (request id|request|query|pubsub topic|content topic|message|payload)$/.exec(text)?.[1]
  if (missing !== undefined) {
    return `(kind: MissingRequiredField, field: "${missing.replace(' ', '_')}")`
  }
  if (text.startsWith('meta of ')) {
    return '(kind: InvalidLengthField, field: "meta")'
  }
  const kind = /wire type/.test(text)
    ? 'BadWireType'
    : /^field .* truncated$/.test(text)
      ? 'MessageIncomplete'
      : 'VarintDecode'
  return `(kind: DecodeFailure, error: ${kind})`
}
