import { Deadline } from '../../base/lib/async/deadline.ts'
import { createFrames, type FrameStream, type Frames } from '../../base/peers/transport/frames.ts'
import type { Link, Transfer } from '../../base/peers/transport/link.ts'

/**
 * Like {@link createFrames}, but reads and writes hold off the time limit while the link is busy with them.
 *
 * @param link - leave it out if the peer may be silent for long, because it would be pinged all that time
 */
export function watchFrames(stream: FrameStream, maxBytes: number, link: Link | undefined): Frames {
  const frames = createFrames(stream, maxBytes)
  if (link === undefined) {
    return frames
  }
  const { read, write } = frames
  let last: Transfer | undefined
  const carry = <T>(signal: AbortSignal, run: (transfer: Transfer) => Promise<T>): Promise<T> => {
    const begin = (transfer: Transfer): Promise<T> => {
      transfer.position = last?.position ?? 0 // An answer has to wait for the last write.
      last = transfer
      return run(transfer)
    }
    return new Deadline([signal]).run(async (deadline) => {
      const isAlive = frames.receivedBytes > 0 || link.isFlowing
      const result = await link.carry(deadline, begin, { isLarge: true, isAlive })
      deadline.judge(true)
      return result
    })
  }
  frames.read = (signal) =>
    carry(signal, async (transfer) => {
      const onMessage = ({ data }: { readonly data: { readonly byteLength: number } }): void =>
        transfer.receive(data.byteLength)
      stream.addEventListener('message', onMessage)
      return await read(signal).finally(() => stream.removeEventListener('message', onMessage))
    })
  frames.write = (body, signal) =>
    carry(signal, (transfer) => {
      transfer.send(body.length)
      return write(body, signal)
    })
  return frames
}
