import { UnsupportedError } from '../../errors.ts'

/** The functions that we need and that browsers from before 2024 may lack. docs/reference/platforms.md has their polyfills. */
export type Feature = 'Promise.withResolvers' | 'AbortSignal.any'

/**
 * Checks that the platform has `Promise.withResolvers`, which nearly everything needs, even libp2p. The error names all that is
 * missing, so that an app can add it in one go.
 *
 * @param further - what the caller needs besides
 * @throws an {@link UnsupportedError}
 */
export function assertPlatform(further?: Feature): void {
  const found: Readonly<Record<Feature, unknown>> = {
    'Promise.withResolvers': Promise.withResolvers,
    'AbortSignal.any': AbortSignal.any
  }
  const missing = Object.keys(found).filter((name) => !found[name as Feature])
  if (missing.some((name) => name === 'Promise.withResolvers' || name === further)) {
    throw createLackError(missing)
  }
}

/**
 * Checks for the class that libp2p dispatches its events with. Some edge runtimes lack it.
 *
 * @throws an {@link UnsupportedError}
 */
export function assertCustomEvent(): void {
  if (typeof CustomEvent === 'undefined') {
    throw createLackError(['CustomEvent'])
  }
}

function createLackError(missing: readonly string[]): UnsupportedError {
  return new UnsupportedError(
    `this browser or runtime lacks ${missing.join(' and ')}; update it, or load the polyfills listed in waku-light/docs/reference/platforms.md`
  )
}
