import { MIN_BYTES_PER_MS, type SocketRecord } from './records.ts'

/** A socket has the link for this long before the next one's turn, but at least for one TCP segment. */
const TURN_MS = 40
const SEGMENT_BYTES = 1_460

/** 50 kbit/s. */
const PAGE_BYTES_PER_MS = 6.25

/** The request that opens a websocket, and its answer. */
const UPGRADE_BYTES = 250

/** The node's end of a socket. */
export interface NodeEnd {
  /** Also gets the messages that never arrive, so that the rules know what the client has asked for. */
  receive(data: Uint8Array, sentAtMs: number): void
}

interface Parcel {
  restBytes: number
  readonly deliver: () => void
  readonly lose?: () => void
}

/** One direction of the link. Sockets take turns, and a message is delivered only when all of it has arrived. */
class Direction {
  readonly #link: Link
  readonly #queues = new Map<Socket, Parcel[]>()
  #isBusy = false

  constructor(link: Link) {
    this.#link = link
  }

  send(socket: Socket, parcel: Parcel): void {
    this.#queues.set(socket, [...(this.#queues.get(socket) ?? []), parcel])
    if (!this.#isBusy) {
      this.#isBusy = true
      setTimeout(() => this.#takeTurn(), 0)
    }
  }

  #takeTurn(): void {
    const [socket, queue] = this.#queues.entries().next().value ?? []
    if (socket === undefined || queue === undefined) {
      this.#isBusy = false
      return
    }
    const bytesPerMs = this.#link.kbit / 8
    const turnBytes = socket.isAlive ? Math.max(SEGMENT_BYTES, TURN_MS * bytesPerMs) : Infinity
    if (bytesPerMs / this.#queues.size < MIN_BYTES_PER_MS) {
      socket.record.crawledAtMs = performance.now()
    }
    if (bytesPerMs / this.#queues.size < PAGE_BYTES_PER_MS) {
      socket.record.sharedAtMs = performance.now()
    }
    let bytes = 0
    for (let parcel = queue[0]; parcel !== undefined && bytes < turnBytes; parcel = queue[0]) {
      const partBytes = Math.min(parcel.restBytes, turnBytes - bytes)
      bytes += partBytes
      parcel.restBytes -= partBytes
      if (parcel.restBytes === 0) {
        queue.shift()
        this.#arrive(socket, parcel, socket.isAlive ? bytes / bytesPerMs : 0)
      }
    }
    this.#queues.delete(socket)
    if (queue.length > 0) {
      this.#queues.set(socket, queue)
    }
    if (socket.isAlive) {
      socket.record.movedAtMs = performance.now()
    }
    setTimeout(() => this.#takeTurn(), socket.isAlive ? bytes / bytesPerMs : 0)
  }

  #arrive(socket: Socket, { deliver, lose }: Parcel, sendingMs: number): void {
    const stalledMs = Math.max(0, socket.stalledUntilMs - performance.now())
    const inMs = stalledMs + (stalledMs > 0 ? 0 : sendingMs) + socket.latencyMs
    setTimeout(() => (socket.isAlive ? deliver() : lose?.()), inMs)
  }
}

/** A `WebSocket` over the simulated link. */
export class Socket extends EventTarget {
  static readonly CONNECTING = 0
  static readonly OPEN = 1
  static readonly CLOSING = 2
  static readonly CLOSED = 3
  readonly url: string
  readonly record: SocketRecord
  /** The system's buffers hide the progress of an upload. */
  readonly bufferedAmount = 0
  readyState = Socket.CONNECTING
  /** Until then, its bytes are held up, as while TCP waits to send them again. */
  stalledUntilMs = 0
  readonly #link: Link
  #nodeEnd: NodeEnd | undefined

  constructor(link: Link, url: string) {
    super()
    this.#link = link
    this.url = url
    const node = Number(new URL(url).port) - Link.FIRST_PORT
    this.record = { id: link.sockets.length, node, movedAtMs: 0, crawledAtMs: -Infinity }
    link.sockets.push(this)
    this.#connect(1_000)
  }

  get isAlive(): boolean {
    return this.record.diedAtMs === undefined && this.record.closedAtMs === undefined
  }

  /** One way. */
  get latencyMs(): number {
    return this.#link.latencyMs + (this.#link.distancesMs.get(this.record.node) ?? 0)
  }

  send(bytes: Uint8Array): void {
    const data = new Uint8Array(bytes)
    const sentAtMs = performance.now()
    const receive = (): void => this.#nodeEnd?.receive(data, sentAtMs)

    this.#link.up.send(this, { restBytes: data.length, deliver: receive, lose: receive })
  }

  close(): void {
    if (this.readyState < Socket.CLOSING) {
      this.readyState = Socket.CLOSING
      this.record.closedAtMs = performance.now()
      if (this.record.diedAtMs === undefined) {
        setTimeout(() => this.#confirmClose(), 2 * this.latencyMs)
      }
    }
  }

  /** Sends a message from the node to the client. */
  answer(bytes: Uint8Array): void {
    const data = new Uint8Array(bytes).buffer
    this.afterAnswers(() => this.dispatchEvent(new MessageEvent('message', { data })), bytes.length)
  }

  /** Closes the socket from the node's side. */
  end(): void {
    this.afterAnswers(() => {
      this.record.closedAtMs = performance.now()
      this.#confirmClose()
    })
  }

  /** Calls back when everything that the node has sent so far, and `extraBytes`, has reached the client. */
  afterAnswers(deliver: () => void, extraBytes = 0): void {
    this.#link.down.send(this, { restBytes: extraBytes, deliver })
  }

  /** Like TCP, tries again with growing pauses while the node is out of reach. */
  #connect(pauseMs: number): void {
    const link = this.#link
    const open = (): void => {
      this.#nodeEnd = link.accept(this)
      this.readyState = Socket.OPEN
      this.dispatchEvent(new Event('open'))
    }
    const deliver = (): void => this.afterAnswers(open, UPGRADE_BYTES)
    if (link.refusing.has(this.record.node)) {
      this.end()
    } else if (link.isReachable(this.record.node)) {
      setTimeout(
        () => link.up.send(this, { restBytes: UPGRADE_BYTES, deliver }),
        2 * this.latencyMs + link.openingMs
      )
    } else if (this.isAlive) {
      setTimeout(() => this.#connect(2 * pauseMs), pauseMs)
    }
  }

  #confirmClose(): void {
    this.readyState = Socket.CLOSED
    this.dispatchEvent(Object.assign(new Event('close'), { code: 1000, wasClean: true }))
  }
}

export interface LinkInit {
  readonly kbit: number
  /** One way. */
  readonly latencyMs: number
  readonly accept: (socket: Socket) => NodeEnd
}

/** The device's link to the internet, which its sockets to all nodes share. */
export class Link {
  /** A node's port is this plus its number. */
  static readonly FIRST_PORT = 8000
  /** The speed in each direction, in kbit/s. */
  kbit: number
  readonly latencyMs: number
  /** How much longer the way to some nodes takes, in each direction. */
  readonly distancesMs = new Map<number, number>()
  /** How much longer each socket takes to open, as with a slow DNS server. */
  openingMs = 0
  readonly accept: (socket: Socket) => NodeEnd
  readonly sockets: Socket[] = []
  /** The nodes whose machines refuse connections. */
  readonly refusing = new Set<number>()
  readonly up = new Direction(this)
  readonly down = new Direction(this)
  /** Replaces the global class. */
  readonly WebSocket: unknown
  readonly #unreachableUntilMs = new Map<number, number>()

  constructor({ kbit, latencyMs, accept }: LinkInit) {
    this.kbit = kbit
    this.latencyMs = latencyMs
    this.accept = accept
    this.WebSocket = Socket.bind(undefined, this)
    Object.assign(this.WebSocket as object, Socket)
  }

  isReachable(node: number): boolean {
    return performance.now() >= (this.#unreachableUntilMs.get(node) ?? 0)
  }

  /** Silences the sockets to a node for good. New ones open only after the outage. */
  kill(node: number, outageMs: number): void {
    const nowMs = performance.now()
    const untilMs = Math.max(nowMs + outageMs, this.#unreachableUntilMs.get(node) ?? 0)
    this.#unreachableUntilMs.set(node, untilMs)
    for (const { record, isAlive } of this.sockets) {
      if (record.node === node && isAlive) {
        record.diedAtMs = nowMs
        record.kbitAtDeath = this.kbit
      }
    }
  }
}
