import type { Part } from './parts.cjs'

export type Run = 'quick' | 'long'

export const TIMEOUT_MS: number
export const QUICK_TITLES: string
export const LONG_TITLES: string
export function listSpecs(patterns: string | readonly string[]): string[]
export function listNodeSpecs(run?: Run): string[]
export function findPart(file: string): { part: Part; name: string }
export function isQuickSpec(file: string): boolean
export function isInRun(run: Run, file: string, title: string): boolean
