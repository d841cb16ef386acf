import { describe } from './call-rules.ts'
import { type Exchange, endOf, type Records, toSeconds, type Violation } from './records.ts'
import type { Run } from './simulation.ts'

/** A longer trace loses its middle. */
const MAX_LINES = 30

type Line = readonly [atMs: number, text: string]

/** Describes a violation, with all incidents up to its end and what happened during it. */
export function formatViolation({ scenario, records }: Run, violation: Violation): string {
  const { host, nodeCount, kbit, latencyMs, maxFrameBytes, skewMs = 0 } = scenario
  const { rule, text, fromMs, toMs } = violation
  const during = listEvents(records, fromMs).filter(([atMs]) => atMs <= toMs)
  const kept = during.toSpliced(MAX_LINES / 2, Math.max(0, during.length - MAX_LINES))
  const gap: Line[] =
    kept.length < during.length
      ? [[during[MAX_LINES / 2]![0], `… ${during.length - kept.length} more`]]
      : []
  const incidents = listIncidents(records).filter(([atMs]) => atMs <= toMs)
  return [
    `rule ${rule}: ${text}`,
    `  ${host} host, ${nodeCount} nodes, ${kbit} kbit/s, round trip ${2 * latencyMs} ms, frames up to ${maxFrameBytes} B, clock ${toSeconds(skewMs)} ahead`,
    formatLines(records, [...incidents, ...kept, ...gap])
  ].join('\n')
}

/** Describes a whole run. */
export function formatRun({ records }: Run): string {
  return formatLines(records, [...listIncidents(records), ...listEvents(records, 0)])
}

function formatLines({ startMs }: Records, lines: Line[]): string {
  return lines
    .sort(([a], [b]) => a - b)
    .map(([atMs, text]) => `${toSeconds(atMs - startMs).padStart(10)}  ${text}`)
    .join('\n')
}

function listIncidents({ incidents }: Records): Line[] {
  return incidents.map(({ atMs, text }) => [atMs, `** ${text}`])
}

function listEvents({ calls, sockets, exchanges, startMs }: Records, fromMs: number): Line[] {
  const events = [
    ...calls.flatMap((call) => [
      [call.startedAtMs, `${describe(call)} starts`] as const,
      [
        call.endedAtMs,
        `${describe(call)} ends: ${call.outcome?.kind} ${call.outcome?.text ?? ''}`
      ] as const
    ]),
    ...sockets.flatMap(({ id, node, establishedAtMs, closedAtMs, isTurnedAway }) => [
      [establishedAtMs, `socket ${id} to node ${node} is established`] as const,
      [
        closedAtMs,
        `socket ${id} to node ${node} is closed by the ${isTurnedAway ? 'node' : 'client'}`
      ] as const
    ])
  ].filter((event): event is Line & typeof event => (event[0] ?? -1) >= fromMs)
  const requests = exchanges
    .filter((exchange) => endOf(exchange) >= fromMs)
    .map((exchange): Line => [exchange.sentAtMs, formatExchange(exchange, startMs)])
  return [...events, ...requests].sort(([a], [b]) => a - b)
}

function formatExchange(exchange: Exchange, startMs: number): string {
  const { socket, service, app, message, requestBytes, answerBytes, status, answeredAtMs } =
    exchange
  const name = message?.tag.startsWith(`${app}.`) ? message.tag : (app ?? '-')
  const answer =
    answeredAtMs === undefined
      ? 'no answer'
      : `${answerBytes} B at ${toSeconds(answeredAtMs - startMs)}`
  const dropped = status === 200 && message?.isStored === false ? ', not stored' : ''
  const stamp = message ? `, stamped ${formatTimestamp(message.timestamp)}` : ''
  return `  socket ${socket.id}: ${service} ${name}${stamp}, ${requestBytes} B → ${status}${dropped}, ${answer}`
}

/** Returns the minutes and seconds, which are enough to compare the messages of a run. */
function formatTimestamp(timestamp: bigint): string {
  return new Date(Number(timestamp / 1_000_000n)).toISOString().slice(14, -1)
}
