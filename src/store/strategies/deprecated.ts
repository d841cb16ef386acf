import { type SourcesOptions, sources } from './sources.ts'

/** @deprecated Use {@link SourcesOptions}. */
export type MergeOptions = SourcesOptions

/** @deprecated Use {@link sources}, which this now is: the same messages, but downloaded from each node. */
export const fillGaps: typeof sources = sources
