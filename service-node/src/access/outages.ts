import { createHash } from 'node:crypto'

/** Failures that last longer are no outage: some servers refuse by throwing. */
const MAX_OUTAGE_MS = 60_000
/** A failure after a longer break starts a new outage. That of one request is shorter, because its peer's other requests may succeed. */
const PEER_BREAK_MS = 120_000
const REQUEST_BREAK_MS = 45_000
/** After a refusal, clients ask every five minutes. */
const REFUSAL_BREAK_MS = 600_000
/** The table takes about 10 MB at this size. */
const MAX_RUNS = 50_000

/** Failures in a row. */
interface Run {
  readonly firstMs: number
  readonly lastMs: number
  readonly breakMs: number
}

interface Request {
  readonly peerId: string
  readonly action: string
  readonly contentTopic: string | undefined
}

/** Tells an outage of `authorize` from a refusal, by how long it has been failing for a peer, or for one request of a peer. */
export class Outages {
  readonly #nowMs: () => number
  /** The least recently used comes first. */
  readonly #runs = new Map<string, Run>()

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** Notes that `authorize` has answered. */
  end(request: Request): void {
    for (const key of this.#runs.size > 0 ? toKeys(request) : []) {
      this.#runs.delete(key)
    }
  }

  /** Notes that it has failed. Returns whether that still counts as an outage. */
  add(request: Request): boolean {
    const lastMs = this.#nowMs()
    const runs = toKeys(request).map((key, index) => {
      const earlier = this.#runs.get(key)
      const run = {
        firstMs: earlier && !isOver(earlier, lastMs) ? earlier.firstMs : lastMs,
        lastMs,
        breakMs: index === 0 ? PEER_BREAK_MS : REQUEST_BREAK_MS
      }
      this.#runs.delete(key)
      this.#runs.set(key, run)
      return run
    })
    for (const [key, run] of this.#runs) {
      if (this.#runs.size <= MAX_RUNS && !isOver(run, lastMs)) {
        break
      }
      this.#runs.delete(key)
    }
    return runs.every(isOutage)
  }
}

/** The second is a hash, because a content topic may have 64 KiB. */
function toKeys({ peerId, action, contentTopic }: Request): string[] {
  const text = JSON.stringify([peerId, action, contentTopic])
  return [peerId, createHash('sha256').update(text).digest('base64')]
}

function isOutage({ firstMs, lastMs }: Run): boolean {
  return lastMs - firstMs < MAX_OUTAGE_MS
}

function isOver(run: Run, nowMs: number): boolean {
  return nowMs < run.lastMs || nowMs - run.lastMs > (isOutage(run) ? run.breakMs : REFUSAL_BREAK_MS)
}
