// Separate from the reader, because an app that only decodes should not contain protons-runtime.
import { writer as createWriter, type Writer } from 'protons-runtime'
import { type Fields, toWireType } from './protobuf.ts'

/** Accepts read-only lists for repeated fields. */
type Written<T> = {
  readonly [Name in keyof T]?: T[Name] extends (infer Item)[] ? readonly Item[] : T[Name]
}

/**
 * Encodes a message. Writes the fields in the order of their numbers and leaves out undefined ones. Defaults are written.
 */
export function writeFields<T extends object>(
  message: Written<T>,
  fields: Fields
): Uint8Array<ArrayBuffer> {
  const writer = createWriter()
  append(writer, message, fields)
  // The writer's bytes are part of a pool of 64 KiB, which would be stored or transferred along with them.
  return writer.finish().slice()
}

function append(writer: Writer, message: object, fields: Fields): void {
  for (const [fieldNumber, [name, kind]] of Object.entries(fields)) {
    const given = (message as Record<string, unknown>)[name] ?? []
    for (const value of (Array.isArray(given) ? given : [given]) as unknown[]) {
      writer.uint32(Number(fieldNumber) * 8 + toWireType(kind))
      if (typeof kind === 'function') {
        append(writer.fork(), value as object, kind())
        writer.ldelim()
      } else {
        // protons-runtime 7.1.2 encodes some negative bigints wrongly (multiples of 2^32 from -2^53 on), unsigned ones never.
        writer[kind]((typeof value === 'bigint' ? BigInt.asUintN(64, value) : value) as never)
      }
    }
  }
}
