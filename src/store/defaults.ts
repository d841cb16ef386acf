/** The default options for {@link StoreClient}. Durations are in milliseconds. */
export const STORE_DEFAULTS = {
  /**
   * The timeout for each page, including retries on other nodes. Like `requestTimeoutMs`, it is an
   * idle timeout that restarts on progress.
   */
  timeoutMs: 30_000,
  requestTimeoutMs: 15_000,
  pageLimit: 100,
  /** The default page size for {@link StoreClient.page}. */
  size: 20,
  intervalMs: 3_000,
  overlapMs: 30_000,
  maxBackoffMs: 30_000
} as const
