// Frames recorded from running reference nodes.
import goWaku from '../../vectors/go-waku-0.10.1.json' with { type: 'json' }
import logosDelivery from '../../vectors/logos-delivery-filter-2026-08.json' with { type: 'json' }
import nwaku from '../../vectors/nwaku-0.38.1.json' with { type: 'json' }

export interface Recorded {
  readonly id: string
  readonly note: string
  /** All bytes that the client sent. */
  readonly request?: string
  /** All bytes that the node sent. */
  readonly response?: string
  readonly end?: string
  /** A summary of the response. */
  // eslint-disable-next-line @typescript-eslint/no-explicit-any -- each protocol has its own
  readonly decoded?: any
}

/** The recorded exchanges of a protocol (`lightpush3`, `store2`, …) with every node that supports it. */
export function recorded(protocol: string): Recorded[] {
  return [
    ...(nwaku as Recorded[]).map((entry) => ({ ...entry, id: `nwaku ${entry.id}` })),
    ...(goWaku as Recorded[]).map((entry) => ({ ...entry, id: `go-waku ${entry.id}` })),
    ...(logosDelivery as Recorded[]).map((entry) => ({
      ...entry,
      id: `logos-delivery ${entry.id}`
    }))
  ].filter(({ id }) => id.includes(` ${protocol}.`))
}
