const UNIT_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  sec: 1000,
  second: 1000,
  m: 60_000,
  min: 60_000,
  minute: 60_000,
  h: 3_600_000,
  hour: 3_600_000,
  d: 86_400_000,
  day: 86_400_000
}

/** Reads a size with a unit, such as `150KiB`, `1.5 GB` or `10G`. Returns undefined for other text, also for `10.000MB`, which many read as ten thousand. */
export function parseBytes(text: string): number | undefined {
  const [, count, prefix = '', binary] =
    /^(\d{1,15}(?:\.\d{1,2})?) ?(?:b|([kmgt])(i)?b?)$/.exec(text.toLowerCase()) ?? []
  const unit = (binary ? 1024 : 1000) ** ['', 'k', 'm', 'g', 't'].indexOf(prefix)
  return count === undefined ? undefined : Math.round(Number(count) * unit)
}

/** Reads a time such as `1h`, `10min` or `day`, in milliseconds. Returns undefined for other text, and for 0. */
export function parsePeriod(text: string): number | undefined {
  const [, count = '1', unit = ''] =
    /^(\d{1,9})? ?(ms|[smhd]|sec|second|min|minute|hour|day)(?:(?<=\w{3})s)?$/.exec(
      text.toLowerCase()
    ) ?? []
  return Number(count) * (UNIT_MS[unit] ?? 0) || undefined
}
