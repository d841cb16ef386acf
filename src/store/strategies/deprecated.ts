import { type SourcesOptions, sources } from './sources.ts'

/** @deprecated Use {@link SourcesOptions}. */
export type MergeOptions = SourcesOptions

/**
 * @deprecated Use {@link sources} instead. `fillGaps` is now an alias for `sources`: it returns the
 * same messages as before, but downloads them from each node that it queries.
 */
export const fillGaps: typeof sources = sources
