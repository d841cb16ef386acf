export const TIMEOUT_MS: number
export const QUICK_TITLES: string
export const LONG_TITLES: string
export function listSpecs(patterns: string | readonly string[]): string[]
