import { Serializer } from 'node:v8'

/** Runs a task while V8 labels what it serialises with another version of its format, as a newer runtime does. */
export function withV8Version<T>(version: number, task: () => T): T {
  const { releaseBuffer } = Serializer.prototype
  Serializer.prototype.releaseBuffer = function (this: Serializer) {
    return releaseBuffer.call(this).fill(version, 1, 2)
  }
  try {
    return task()
  } finally {
    Serializer.prototype.releaseBuffer = releaseBuffer
  }
}
