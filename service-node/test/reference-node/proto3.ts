/** The fields that contain nested messages, by field number. */
export interface Nested {
  readonly [fieldNumber: number]: Nested
}

const VARINT = 0
const DELIMITED = 2

/** Removes the fields that have their default value from an encoded message, since proto3 encoders do not write them. */
export function omitDefaults(bytes: Uint8Array, nested: Nested = {}): Uint8Array<ArrayBuffer> {
  const kept: Uint8Array[] = []
  for (let end = 0; end < bytes.length;) {
    const start = end
    const [tag, tagEnd] = readVarint(bytes, start)
    const [value, valueEnd] = readVarint(bytes, tagEnd)
    const wireType = tag % 8
    if (wireType !== VARINT && wireType !== DELIMITED) {
      throw new Error(`wire type ${wireType} is not in use here`)
    }
    end = wireType === DELIMITED ? valueEnd + value : valueEnd
    const inner = nested[Math.floor(tag / 8)]
    if (inner !== undefined) {
      const message = omitDefaults(bytes.subarray(valueEnd, end), inner)
      kept.push(bytes.subarray(start, tagEnd), encodeVarint(message.length), message)
    } else if (value > 0) {
      kept.push(bytes.subarray(start, end))
    }
  }
  return Uint8Array.from(Buffer.concat(kept))
}

function readVarint(bytes: Uint8Array, start: number): [value: number, end: number] {
  let value = 0
  for (let index = start; ; index++) {
    const byte = bytes[index] ?? 0
    value += (byte % 128) * 128 ** (index - start)
    if (byte < 128) {
      return [value, index + 1]
    }
  }
}

export function encodeVarint(value: number): Uint8Array {
  const bytes: number[] = []
  for (let rest = value; bytes.length === 0 || rest > 0; rest = Math.floor(rest / 128)) {
    bytes.push((rest % 128) + (rest < 128 ? 0 : 128))
  }
  return Uint8Array.from(bytes)
}
