// What some tests need, and a developer's machine may lack. They are skipped there, but in CI they fail.
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { GET_CHROMIUM, lookForChromium } from './browsers.ts'

export interface Need {
  readonly name: string
  readonly isMet: () => boolean
  /** How to get it. */
  readonly advice: string
}

export const CHROMIUM: Need = {
  name: 'Chrome or Chromium',
  isMet: () => lookForChromium() !== undefined,
  advice: GET_CHROMIUM
}

export const SYMBOLIC_LINKS: Need = {
  name: 'symbolic links',
  isMet: canLink,
  advice: 'This account may not create them. On Windows, turn on Developer Mode.'
}

export const isCi = !['', '0', 'false'].includes(process.env['CI'] ?? '')

const explained = new Set<Need>()

/** Skips a test, or the suite of a `before` hook, and says why. */
export function skipWithout(need: Need, test: Pick<Mocha.Context, 'skip'>): void {
  if (need.isMet()) {
    return
  }
  if (isCi) {
    throw new Error(describeFailure(need))
  }
  if (!explained.has(need)) {
    explained.add(need)
    console.log(`\n${describeSkip(need)}`)
  }
  test.skip()
}

export function describeSkip({ name, advice }: Need): string {
  return `The tests that need ${name} were skipped.\n${advice}`
}

export function describeFailure({ name, advice }: Need): string {
  return `This run needs ${name}.\n${advice}`
}

function canLink(): boolean {
  const folder = mkdtempSync(join(tmpdir(), 'waku-light-link-'))
  try {
    symlinkSync('target', join(folder, 'link'))
    return true
  } catch {
    return false
  } finally {
    rmSync(folder, { recursive: true })
  }
}
