import { type SourcesOptions, sources } from './sources.ts'

/** @deprecated Use {@link SourcesOptions}. */
export type MergeOptions = SourcesOptions

/**
 * @deprecated Use {@link sources} instead. This is now an alias for it, which returns the same
 * messages but downloads them from each of the nodes that it reads.
 */
export const fillGaps: typeof sources = sources
