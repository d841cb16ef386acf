import type { Connection } from '@libp2p/interface'

/** The slowest transfer that counts as progress: 3 kB a second, or 24 kbit/s. */
export const MIN_BYTES_PER_MS = 3

/**
 * A page sees nothing of a websocket message until all of it has arrived, and a node may put the whole window of a stream into one.
 * Those 256 kB take this long at 50 kbit/s, in milliseconds.
 */
const LARGE_FRAME_MS = 45_000

/** The same for a request with a short answer, which may have to wait for a live message. */
const FRAME_MS = 15_000

/** From this size on, the link decides how long a transfer takes, and not the round trip. */
export const LARGE_BYTES = 16_384

/** How often a transfer is checked, and how much later it may cause another ping, in milliseconds. */
const CHECK_MS = 400
const PING_PAUSE_MS = 1_000

/** A transfer that has not moved itself for this long is no longer excused by other traffic, which a node could fake. */
const MAX_BACKLOG_MS = 300_000

/** A connection that was heard this recently needs no ping to show that it is alive, in milliseconds. */
const FLOWING_MS = 250

/** Round trips above this count as a busy link, in milliseconds. */
const MAX_ROUND_TRIP_MS = 1_500

/** What a transfer waits for. */
export interface Expectation {
  /** True if the node may send a large frame. */
  readonly isLarge?: boolean
  /** True if the node has just been heard. */
  readonly isAlive?: boolean
}

interface Pinging {
  ping?(): Promise<unknown>
}

/** A ping that has not been answered. All times in this file are those of `performance.now`. */
interface Ping {
  readonly atMs: number
  /** When the bytes that were sent before it have arrived. */
  readonly uploadedAtMs: number
  /** Until when the bytes that were received since explain its delay. */
  downloadedAtMs: number
}

/**
 * Knows whether a connection is silent because the link is carrying bytes. A page sees neither how far an upload has come nor a frame
 * that is partly there, so both get the time that they need at {@link MIN_BYTES_PER_MS}. A ping ends that time early: it waits in the
 * same queues, so its answer shows that they are empty.
 */
export class Link {
  /** When data last arrived, or 0 if the connection is not watched. */
  heardAtMs = 0
  /** False if transfers must not cause pings. */
  mayPing = true
  /** Called when a ping is sent or answered, or with the error that it has failed with. */
  onPing: ((error?: Error) => void) | undefined
  /** When the last ping was sent. */
  pingedAtMs = -Infinity
  readonly #muxer: Pinging | undefined
  readonly #transfers = new Set<Transfer>()
  #sentBytes = 0
  #arrivedBytes = 0
  #uploadedAtMs = 0
  /** When the answers have arrived that nobody waits for any more. */
  #abandonedAtMs = 0
  /** A transfer that was given up before the node was heard, as in a page that was frozen. Its answer may still come. */
  #unheard: Transfer | undefined
  #ping: Ping | undefined
  /** Of the fastest ping; 0 until one is answered. */
  #roundTripMs = 0

  constructor(muxer?: Pinging) {
    this.#muxer = muxer
  }

  /** True if data has only just arrived. */
  get isFlowing(): boolean {
    return performance.now() - this.heardAtMs < FLOWING_MS
  }

  get isPinging(): boolean {
    return this.#ping !== undefined
  }

  /** Until when the answer to the current ping may be stuck behind other bytes. */
  get busyUntilMs(): number {
    const { uploadedAtMs = 0, downloadedAtMs = 0 } = this.#ping ?? {}
    const frames = Array.from(this.#transfers, ({ frameAtMs }) => frameAtMs)
    return Math.max(uploadedAtMs, downloadedAtMs, this.#abandonedAtMs, ...frames)
  }

  /** Records data that has arrived on the wire. */
  hear(bytes: number): void {
    this.heardAtMs = performance.now()
    if (this.#ping !== undefined) {
      this.#ping.downloadedAtMs = allowFor(bytes, this.#ping.downloadedAtMs)
    }
    for (const transfer of this.#transfers) {
      if (transfer.frameAtMs === 0) {
        transfer.expectFrame() // The node is there, so it may be sending now.
      }
    }
    if (this.#unheard !== undefined) {
      this.#unheard.expectFrame()
      this.#abandon(this.#unheard)
    }
  }

  /** Pings the node unless a ping is on its way. */
  ping(isWanted = this.mayPing): void {
    if (!isWanted || this.#ping !== undefined || this.#muxer?.ping === undefined) {
      return
    }
    const atMs = performance.now()
    const sentBytes = this.#sentBytes
    const onAnswer = (): void => {
      this.#roundTripMs = Math.min(this.#roundTripMs || MAX_ROUND_TRIP_MS, performance.now() - atMs)
      this.#ping = undefined
      this.#abandonedAtMs = 0
      this.#confirm(sentBytes)
      this.onPing?.()
    }
    this.pingedAtMs = atMs
    this.#ping = { atMs, uploadedAtMs: this.#uploadedAtMs, downloadedAtMs: atMs }
    // Yamux gets no signal: it would take an answer that comes after an abort for an attack, and end the connection.
    this.#muxer.ping().then(onAnswer, (error: Error) => this.onPing?.(error))
    this.onPing?.()
  }

  /** Waits for the node, and calls `onProgress` while bytes arrive or the link is the reason for the wait. */
  async carry<T>(
    onProgress: () => void,
    run: (transfer: Transfer) => Promise<T>,
    { isLarge = false, isAlive = false }: Expectation
  ): Promise<T> {
    const transfer = new Transfer(onProgress, (bytes) => this.#send(bytes))
    transfer.isLarge = isLarge
    if (isAlive) {
      transfer.expectFrame()
    }
    const check = (): void => {
      timer = setTimeout(check, CHECK_MS)
      this.#check(transfer)
    }
    let timer = setTimeout(check, CHECK_MS)
    this.#transfers.add(transfer)
    try {
      return await run(transfer)
    } catch (error) {
      if (transfer.frameAtMs > 0) {
        this.#abandon(transfer)
      } else {
        this.#unheard = transfer
      }
      throw error
    } finally {
      clearTimeout(timer)
      this.#transfers.delete(transfer)
      if (transfer.receivedBytes > 0) {
        this.#confirm(transfer.position)
      }
    }
  }

  #abandon({ frameAtMs }: Transfer): void {
    this.#unheard = undefined
    this.#abandonedAtMs = Math.max(this.#abandonedAtMs, frameAtMs)
    this.ping() // Its answer ends that allowance.
  }

  /** Counts bytes that are about to be sent. Returns how many there have been. */
  #send(bytes: number): number {
    if (bytes >= LARGE_BYTES && !(this.#transfers.size > 1 && this.isFlowing)) {
      this.ping() // It goes first, so that a dead connection is not mistaken for a slow upload.
    }
    this.#uploadedAtMs = Math.max(this.#uploadedAtMs, performance.now()) + bytes / MIN_BYTES_PER_MS
    this.#sentBytes += bytes
    return this.#sentBytes
  }

  /** Records that the node has received everything up to a position. */
  #confirm(position: number): void {
    const nowMs = performance.now()
    for (const transfer of this.#transfers) {
      if (transfer.position > this.#arrivedBytes && transfer.position <= position) {
        transfer.expectFrame() // The node may push a message back before it answers.
      }
    }
    this.#arrivedBytes = Math.max(this.#arrivedBytes, position)
    const restMs = (this.#sentBytes - this.#arrivedBytes) / MIN_BYTES_PER_MS
    this.#uploadedAtMs = Math.min(this.#uploadedAtMs, nowMs + restMs)
  }

  #check(transfer: Transfer): void {
    const nowMs = performance.now()
    const ping = this.#ping
    const isUploading =
      transfer.position > this.#arrivedBytes && nowMs < (ping?.uploadedAtMs ?? this.#uploadedAtMs)
    const isOverdue =
      nowMs - (ping?.atMs ?? nowMs) > Math.max(0.9 * CHECK_MS, 2 * this.#roundTripMs)
    const isBacklogged = isOverdue && nowMs < this.busyUntilMs
    if (isUploading || isBacklogged) {
      transfer.excuse()
    }
    if (nowMs - this.pingedAtMs >= PING_PAUSE_MS) {
      this.ping()
    }
  }
}

/** The bytes of one request and its response, or of one step of a longer exchange. */
export class Transfer {
  /** The number of bytes that the link had sent after the last of this transfer. */
  position = 0
  /** When the node's next frame has arrived at the latest; 0 while nothing shows that the node is there. */
  frameAtMs = 0
  /** True if the node may send a large frame. */
  isLarge = false
  receivedBytes = 0
  /** True once the link has held the transfer up, as opposed to the node. */
  isSlow = false
  /** How long the response has been arriving, in milliseconds. */
  receivingMs = 0
  readonly #onProgress: () => void
  readonly #send: (bytes: number) => number
  #sentBytes = 0
  #movedAtMs = performance.now()
  #receivedAtMs: number | undefined
  /** Until when the received bytes are ahead of the lowest rate. */
  #downloadedAtMs: number | undefined

  constructor(onProgress: () => void, send: (bytes: number) => number) {
    this.#onProgress = onProgress
    this.#send = send
  }

  /** Call this before bytes are written. */
  send(bytes: number): void {
    this.#movedAtMs = performance.now()
    this.#sentBytes += bytes
    this.isLarge ||= this.#sentBytes >= LARGE_BYTES
    this.position = this.#send(bytes)
  }

  /** Counts as progress unless the bytes only trickle. */
  receive(bytes: number): void {
    const nowMs = performance.now()
    this.#receivedAtMs ??= nowMs
    this.#downloadedAtMs = allowFor(bytes, this.#downloadedAtMs ?? nowMs)
    this.receivedBytes += bytes
    this.receivingMs = nowMs - this.#receivedAtMs
    if (this.#downloadedAtMs > nowMs + PING_PAUSE_MS) {
      this.#movedAtMs = nowMs
      this.expectFrame()
      this.isSlow ||= this.receivingMs > PING_PAUSE_MS
      this.#onProgress()
    }
  }

  /** Allows for a frame that the node may begin to send now. */
  expectFrame(): void {
    this.frameAtMs = performance.now() + (this.isLarge ? LARGE_FRAME_MS : FRAME_MS)
  }

  /** Counts the wait as progress, because the link is busy. */
  excuse(): void {
    const waitedMs = performance.now() - this.#movedAtMs
    if (waitedMs < MAX_BACKLOG_MS) {
      this.isSlow ||= waitedMs > PING_PAUSE_MS
      this.#onProgress()
    }
  }
}

/** Adds the time for received bytes. A fast start buys no more than the time for the next frame. */
function allowFor(bytes: number, untilMs: number): number {
  return Math.min(untilMs + bytes / MIN_BYTES_PER_MS, performance.now() + LARGE_FRAME_MS)
}

const LINKS = /* @__PURE__ */ new WeakMap<Connection, Link>()

/** The muxer that libp2p hides in a connection. Its ping takes a fifth of the bytes of libp2p's. Mplex has none. */
interface MuxedConnection {
  readonly muxer?: Pinging
}

/** Returns the link of a connection. */
export function linkOf(connection: Connection): Link {
  const link = LINKS.get(connection) ?? new Link((connection as MuxedConnection).muxer)
  LINKS.set(connection, link)
  return link
}
