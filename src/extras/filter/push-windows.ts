import type { Connection, Stream } from '@libp2p/interface'
import { hooksOf, OUR_NODE } from '../../base/peers/transport/connection-hooks.ts'
import { hasSlowLink } from '../../base/peers/transport/link.ts'
import { setWindow, type WindowMode } from '../../base/peers/transport/receive-window.ts'

/** Streams whose window may reach 2 MiB. The others keep their first window, which bounds what a node can send ahead. */
const MAX_LARGE_WINDOWS = 32

/** New streams get only half of the large windows. A grant cannot be taken back, so the rest is kept for streams that the node reuses. */
const MAX_LARGE_NEW_WINDOWS = 16

/**
 * Chooses the receive windows of one connection's push streams.
 *
 * logos-delivery drops a burst that is much larger than the window before any update can reach it, so it needs a wide one in advance.
 * But responses wait behind everything that the window lets through. So a window only grows with the link's speed if the link has
 * proved slow, or if the node is ours, which queues a burst.
 */
export class PushWindows {
  readonly #connection: Connection
  readonly #large = new Map<Stream, WindowMode>()

  constructor(connection: Connection) {
    this.#connection = connection
  }

  add(stream: Stream): void {
    setWindow(stream, 'narrow')
    this.update(stream, false)
  }

  /** Call this after each message. `isReused` is true from the stream's second message on. */
  update(stream: Stream, isReused: boolean): void {
    const isOurNode = hooksOf(this.#connection).agentVersion === OUR_NODE
    const mode = isOurNode || hasSlowLink(this.#connection) ? 'growing' : 'wide'
    const current = this.#large.get(stream)
    const hasRoom = this.#large.size < (isReused ? MAX_LARGE_WINDOWS : MAX_LARGE_NEW_WINDOWS)
    if (current === undefined ? hasRoom : current !== mode) {
      this.#large.set(stream, mode)
      setWindow(stream, mode)
    }
  }

  delete(stream: Stream): void {
    this.#large.delete(stream)
  }
}
