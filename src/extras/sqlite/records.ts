// Converts between values and the records of a file. Every runtime writes the same version of V8's format. V8 does the work where it
// can, because it is faster than v8-format.ts and knows more types.
import { Deserializer, Serializer } from 'node:v8'
import { StorageError } from '../../errors.ts'
import { decodeV8, encodeV8, HEADER, READABLE_VERSIONS, VERSION } from './v8-format.ts'

let nativeVersion: number | undefined

/** Keeps what IndexedDB keeps. Unlike with `v8.serialize`, bytes come back in buffers of their own. */
export function encode(value: unknown): Uint8Array {
  return READABLE_VERSIONS.includes(findNativeVersion())
    ? relabel(encodeNatively(value))
    : encodeV8(value)
}

/**
 * Reads a record. Earlier releases wrote the version of their runtime, so one file may have several.
 *
 * @throws a {@link StorageError} with the reason `newer-schema` if neither this package nor the
 * runtime knows its version
 */
export function decode(bytes: Uint8Array): unknown {
  const [version, native] = [readVersion(bytes), findNativeVersion()]
  if (version > native && !READABLE_VERSIONS.includes(version)) {
    throw new StorageError(
      'newer-schema',
      `the SQLite file uses version ${version} of V8's serialisation format, which this runtime cannot read; open it with the runtime that wrote it, or a newer one`
    )
  }
  if (native === 0) {
    return decodeV8(bytes)
  }
  return decodeNatively(version > native ? relabel(new Uint8Array(bytes)) : bytes)
}

/** The readable versions differ only for buffers of 4 GB or more, which SQLite cannot store. */
function relabel(bytes: Uint8Array): Uint8Array {
  bytes[1] = VERSION
  return bytes
}

/** Returns 0 for bytes that are not in V8's format. */
function readVersion(bytes: Uint8Array): number {
  return bytes[0] === HEADER ? (bytes[1] ?? 0) : 0
}

/** Returns the version that `node:v8` writes, or 0 if it cannot read our files. Bun has another engine, and its classes throw. */
function findNativeVersion(): number {
  try {
    nativeVersion ??=
      decodeNatively(encodeV8(true)) === true ? readVersion(encodeNatively(true)) : 0
  } catch {
    nativeVersion = 0
  }
  return nativeVersion
}

function encodeNatively(value: unknown): Uint8Array {
  const serializer = new Serializer()
  serializer.writeHeader()
  serializer.writeValue(value)
  return serializer.releaseBuffer()
}

function decodeNatively(bytes: Uint8Array): unknown {
  const deserializer = new Deserializer(bytes)
  deserializer.readHeader()
  return deserializer.readValue()
}
