// What is saved for each member, as JSON. A change to this format needs a new version.

export interface CounterRecord {
  readonly version: 1
  /** For each range of ids, since when we know its use, on the clock of the device. */
  readonly startedAtMs: Record<string, number>
  /** For each length of epoch, in seconds. */
  readonly ledgers: Record<number, Ledger>
}

export interface Ledger {
  /** For each recent epoch, a bit for each used id, in hex. */
  used: Record<number, string>
  /** The first and the last epoch that had messages and are no longer in `used`. */
  forgotten?: readonly [number, number]
}

export const KEPT_EPOCHS = 144

export function parseRecord(saved: string | undefined): CounterRecord {
  if (saved === undefined) {
    return { version: 1, startedAtMs: {}, ledgers: {} }
  }
  const record = JSON.parse(saved) as Partial<CounterRecord> | null
  if (
    record?.version !== 1 ||
    !isMapOf(record.startedAtMs, Number.isFinite) ||
    !isMapOf(record.ledgers, isLedger)
  ) {
    throw new Error('the saved record is corrupt or was written by a newer version')
  }
  return record as CounterRecord
}

function isLedger(value: unknown): boolean {
  const { used, forgotten = [0, 0] } = value as Record<string, unknown>
  return (
    isMapOf(used, (bits) => typeof bits === 'string' && /^[\da-f]+$/.test(bits)) &&
    Array.isArray(forgotten) &&
    forgotten.length === 2 &&
    forgotten.every(Number.isSafeInteger)
  )
}

function isMapOf(value: unknown, isValid: (item: unknown) => boolean): boolean {
  return (
    typeof value === 'object' &&
    value !== null &&
    !Array.isArray(value) &&
    Object.values(value).every(isValid)
  )
}

/** Finds the first epoch, from the given one on, in which some of the ids are unused in all ledgers. */
export function findUnused(
  ledgers: readonly Ledger[],
  fromEpoch: number,
  ids: readonly number[]
): { epoch: number; unused: number[] } {
  for (let epoch = fromEpoch; ; epoch++) {
    const unknown = ledgers.find(
      ({ forgotten }) => forgotten && forgotten[0] <= epoch && epoch <= forgotten[1]
    )
    if (unknown?.forgotten) {
      epoch = unknown.forgotten[1]
      continue
    }
    const bits = ledgers.reduce((all, ledger) => all | usedBits(ledger, epoch), 0n)
    const unused = ids.filter((id) => ((bits >> BigInt(id)) & 1n) === 0n)
    if (unused.length > 0) {
      return { epoch, unused }
    }
  }
}

/** Forgets epochs by their count and not their age, so that one message with a date far ahead does not lock out the present. */
export function markUsed(ledger: Ledger, epoch: number, id: number): void {
  ledger.used[epoch] = (usedBits(ledger, epoch) | (1n << BigInt(id))).toString(16)
  const epochs = Object.keys(ledger.used).map(Number)
  if (epochs.length > KEPT_EPOCHS) {
    const oldest = Math.min(...epochs)
    const bounds = [oldest, ...(ledger.forgotten ?? [])]
    ledger.forgotten = [Math.min(...bounds), Math.max(...bounds)]
    ledger.used = Object.fromEntries(
      Object.entries(ledger.used).filter(([kept]) => Number(kept) !== oldest)
    )
  }
}

function usedBits(ledger: Ledger, epoch: number): bigint {
  return BigInt(`0x${ledger.used[epoch] ?? 0}`)
}
