import { addAbortSignal, type Readable } from 'node:stream'

/** Reads a stream to its end. Stops and returns undefined as soon as it has more than `maxBytes`. */
export async function readStream(
  stream: Readable,
  maxBytes: number,
  signal: AbortSignal
): Promise<Buffer | undefined> {
  const chunks: Buffer[] = []
  let length = 0
  try {
    for await (const chunk of addAbortSignal(signal, stream) as AsyncIterable<Buffer>) {
      length += chunk.length
      if (length > maxBytes) {
        return undefined
      }
      chunks.push(chunk)
    }
  } catch (error) {
    signal.throwIfAborted()
    throw error
  }
  return Buffer.concat(chunks)
}
