// What a run records, and the rules read. All times are those of the device's monotonic clock, in milliseconds.

/** From this size on, a transfer counts as large. */
export const LARGE_BYTES = 16_384

/** The slowest transfer that counts as progress. */
export const MIN_BYTES_PER_MS = 3

/** `live`: the node pushes a message to a subscriber. */
export type Service = 'push' | 'store' | 'filter' | 'sync' | 'live'

/** One websocket, as the link saw it. */
export interface SocketRecord {
  readonly id: number
  readonly node: number
  /** When the node had agreed on a muxer. */
  establishedAtMs?: number
  diedAtMs?: number
  /** The speed of the link when the socket died. */
  kbitAtDeath?: number
  /** When the client closed it, or learnt that the node had turned it away. */
  closedAtMs?: number
  /** The client's peer id, once the handshake is over. */
  peerId?: string
  isTurnedAway?: boolean
  /** True once the client has got the name of the node's software. */
  isIdentified?: boolean

  /** When bytes last moved. */
  movedAtMs: number
  /** When its share of the link was last below {@link MIN_BYTES_PER_MS}. */
  crawledAtMs: number
  /** When its share of the link was last below 50 kbit/s. */
  sharedAtMs?: number
}

/** One request and its answer, as a node saw them. */
export interface Exchange {
  readonly socket: SocketRecord
  readonly service: Service
  /** The application of the content topic. Each call has its own. */
  readonly app: string | undefined
  readonly isPage: boolean
  readonly requestBytes: number
  readonly sentAtMs: number
  /** `lost`: the request never reached the node. */
  readonly status: 200 | 403 | 404 | 429 | 'lost'
  readonly refusedBy?: Refusal | undefined
  /** The message of a push. */
  readonly message?: PushedMessage | undefined
  readonly answerBytes: number
  /** When the last byte of the answer reached the client. */
  answeredAtMs?: number
}

export type Refusal = 'count' | 'bytes' | 'forbidden'

export interface PushedMessage {
  /** The start of the payload. */
  readonly tag: string
  readonly hash: string
  readonly timestamp: bigint
  /** False if the node refused it, or if its timestamp was more than 20 s off. */
  readonly isStored: boolean
}

/** One call of the public API, as the app saw it. */
export interface Call {
  readonly id: number
  readonly name: string
  readonly app: string
  readonly services: readonly Service[]
  /** The documented default. */
  readonly limitMs: number
  readonly startedAtMs: number
  /** Of a push. */
  readonly payload?: {
    readonly tag: string
    readonly bytes: number
    readonly burst: number
    /** When each attempt began. */
    readonly attemptsAtMs: readonly number[]
  }
  endedAtMs?: number
  outcome?: Outcome
}

export interface Outcome {
  /** `timeout`: the limit of the call ran out. `late`: the link is too slow for the message, or a node says that it is not stored. */
  readonly kind: 'ok' | 'timeout' | 'late' | 'failed'
  readonly text?: string
}

/** Something that happened to the link, the nodes or the clock. */
export interface Incident {
  readonly kind: 'death' | 'speed' | 'refusal' | 'sleep' | 'step'
  readonly text: string
  readonly atMs: number
  /** Until when it may make calls fail. Undefined if it never should. */
  readonly untilMs?: number | undefined
}

export interface Records {
  readonly startMs: number
  readonly nodeCount: number
  readonly skewMs: number
  readonly reportsClock: boolean
  readonly sockets: SocketRecord[]
  readonly exchanges: Exchange[]
  readonly calls: Call[]
  readonly incidents: Incident[]
  /** When the wall clock was set. */
  readonly steps: number[]
  /** What still did not work long after the last fault. */
  readonly broken: string[]
  /** The calls that went on after `close()`. */
  readonly unended: string[]
  endMs: number
}

/** A rule that a run has broken. */
export interface Violation {
  readonly rule: string
  readonly text: string
  /** The period that the trace shows. */
  readonly fromMs: number
  readonly toMs: number
}

/** When an exchange was answered, or could no longer be. */
export function endOf({ answeredAtMs, socket, sentAtMs }: Exchange): number {
  const lastMs = Math.min(socket.diedAtMs ?? Infinity, socket.closedAtMs ?? Infinity)
  return answeredAtMs ?? Math.max(sentAtMs, lastMs)
}

export function isLarge({ requestBytes, answerBytes }: Exchange): boolean {
  return Math.max(requestBytes, answerBytes) >= LARGE_BYTES
}

export function toSeconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}
