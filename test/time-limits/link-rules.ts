// The rules about when the client gives a connection up, and how it gets a new one.
import {
  type Exchange,
  endOf,
  isLarge,
  LARGE_BYTES,
  MIN_BYTES_PER_MS,
  type Records,
  type SocketRecord,
  toSeconds,
  type Violation
} from './records.ts'

/** From this speed on, a link counts as fast, in kbit/s. */
const FAST_KBIT = 240

/** A client cannot tell whether a link died just before or just after something, if less than this lies between. */
const BLUR_MS = 1_000

/** Allows for the rounding of timers. */
const SLACK_MS = 50

/** A link counts as slow for five minutes after it has held up a transfer for this long. */
const SLOW_TRANSFER_MS = 3_000
const SLOW_MEMORY_MS = 300_000

/** A row of the guide's table, with its time from the death on. */
type Row = readonly [situation: string, limitMs: number]

const PAGE_ROW: Row = ['during a page of history', 60_000]

/** A dead link is noticed within the time that docs/reference/limits.md states. */
export function* findUnnoticedDeaths(records: Records): Generator<Violation> {
  for (const socket of records.sockets) {
    const { diedAtMs: fromMs, establishedAtMs, closedAtMs: toMs = records.endMs } = socket
    if (fromMs === undefined || establishedAtMs === undefined) {
      continue
    }
    const exchanges = records.exchanges.filter((one) => one.socket === socket)
    // After the comparison, a client cannot know whether the node is transferring messages, which are as large as a page.
    const isSyncing =
      exchanges.some(({ service, sentAtMs }) => service === 'sync' && sentAtMs < fromMs) &&
      records.calls.some(
        ({ name, endedAtMs = Infinity }) => name === 'syncNow' && endedAtMs > fromMs
      )
    const [situation, limitMs] = isSyncing ? PAGE_ROW : findRow(socket, fromMs, exchanges)
    if (toMs - fromMs > limitMs + SLACK_MS) {
      const text = `socket ${socket.id} died ${situation}, and was kept for ${toSeconds(toMs - fromMs)} instead of ${toSeconds(limitMs)}`
      yield { rule: `3 unnoticed death ${situation}`, text, fromMs, toMs }
    }
  }
}

function findRow(socket: SocketRecord, diedAtMs: number, exchanges: Exchange[]): Row {
  const running = exchanges.filter(
    ({ service, sentAtMs, answeredAtMs = Infinity }) =>
      service !== 'live' && sentAtMs < diedAtMs + BLUR_MS && answeredAtMs > diedAtMs - BLUR_MS
  )
  if (running.some(({ isPage }) => isPage)) {
    return PAGE_ROW
  }
  if (running.some(isUpload)) {
    const measured = exchanges.findLast((one) => isUpload(one) && one.answeredAtMs !== undefined)
    const kbit = measured && (8 * measured.requestBytes) / (endOf(measured) - measured.sentAtMs)
    return Math.min(kbit ?? 0, socket.kbitAtDeath ?? 0) >= FAST_KBIT
      ? ['during an upload on a fast link', 30_000]
      : ['during a first or slow upload', 60_000]
  }
  const isArriving = ({ sentAtMs, answeredAtMs = Infinity }: Exchange): boolean =>
    sentAtMs < diedAtMs && answeredAtMs > diedAtMs - BLUR_MS
  if (exchanges.some((one) => one.service === 'live' && isLarge(one) && isArriving(one))) {
    return ['during a large live message', 60_000]
  }
  const request = exchanges.find(
    ({ service, sentAtMs }) => service !== 'live' && sentAtMs >= diedAtMs
  )
  const requestMs = (request?.sentAtMs ?? Infinity) - diedAtMs + 7_000
  // The ping of an idle connection has to wait for a request that leaves just before it.
  const uploadMs =
    request && !isUpload(request) && requestMs >= 20_000
      ? request.requestBytes / MIN_BYTES_PER_MS
      : 0
  const wasSlow = exchanges.some(
    ({ sentAtMs, answeredAtMs = -Infinity }) =>
      answeredAtMs - sentAtMs >= SLOW_TRANSFER_MS && answeredAtMs > diedAtMs - SLOW_MEMORY_MS
  )
  return socket.movedAtMs < diedAtMs - BLUR_MS && requestMs < 20_000 && !wasSlow
    ? ['before a request', requestMs]
    : ['while idle or before a short answer', 20_000 + uploadMs]
}

/** A link that is alive is not taken for dead while requests run, however slow it becomes. */
export function* findNeedlessCloses({ sockets, exchanges }: Records): Generator<Violation> {
  for (const socket of sockets) {
    const { diedAtMs, closedAtMs: toMs, sharedAtMs = -Infinity } = socket
    if (toMs === undefined || diedAtMs !== undefined || socket.isTurnedAway) {
      continue
    }
    const running = exchanges.filter(
      (one) => one.socket === socket && one.answeredAtMs === undefined
    )
    const requests = running.filter(({ service }) => service !== 'live')
    const fromMs = Math.min(...requests.map(({ sentAtMs }) => sentAtMs))
    // The guide makes no promise for large live messages, or for a connection that gets less than 50 kbit/s, as when two share that.
    const isExcepted =
      running.some((one) => one.service === 'live' && isLarge(one)) || sharedAtMs >= fromMs
    if (requests.length > 0 && !isExcepted) {
      const text = `socket ${socket.id} was alive, and was closed with ${requests.length} requests running`
      yield { rule: '4 taken for dead', text, fromMs, toMs }
    }
  }
}

/** A node sees at most one further peer id for each connection that has died, and no push on a connection that it turns away. */
export function* findWrongRedials({
  sockets,
  exchanges,
  startMs: fromMs,
  endMs: toMs
}: Records): Generator<Violation> {
  for (const [node, own] of Map.groupBy(sockets, (socket) => socket.node)) {
    const peerIds = new Set(own.flatMap(({ peerId }) => peerId ?? [])).size
    const deaths = own.filter(({ diedAtMs }) => diedAtMs !== undefined).length
    if (peerIds > 1 + deaths) {
      const text = `node ${node} saw ${peerIds} peer ids, and ${deaths} connections died`
      yield { rule: '8 spare keys', text, fromMs, toMs }
    }
  }
  for (const { socket, service, sentAtMs } of exchanges) {
    if (socket.isTurnedAway && service === 'push') {
      const text = `a push was sent on socket ${socket.id}, which the node turned away`
      yield { rule: '8 turned away', text, fromMs: sentAtMs - 30_000, toMs: sentAtMs }
    }
  }
}

function isUpload({ requestBytes }: Exchange): boolean {
  return requestBytes >= LARGE_BYTES
}
