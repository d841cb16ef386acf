/** Defaults of {@link StoreClient}; times in milliseconds. */
export const STORE_DEFAULTS = {
  /** For each page, including retries at other nodes. Both limits start again with progress. */
  timeoutMs: 30_000,
  requestTimeoutMs: 15_000,
  pageLimit: 100,
  /** Of {@link StoreClient.page}. */
  size: 20,
  intervalMs: 3_000,
  overlapMs: 30_000,
  maxBackoffMs: 30_000
} as const
