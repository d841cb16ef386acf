// The limits of a session. Durations are in milliseconds. The timeouts start again whenever there is progress.

/** The timeout of a whole session, including its transfers. */
export const SESSION_TIMEOUT_MS = 120_000

/** How long to wait for a payload, or for the peer to read a transfer. */
export const REPLY_TIMEOUT_MS = 15_000

/** How long to wait for the next transferred message. After that, store nodes are asked for the missing ones. */
export const TRANSFER_IDLE_MS = 3_000

/** How long after its end a session still accepts the messages that it found missing. */
export const LATE_TRANSFER_MS = 60_000

/** The most messages that a session accepts. It also stops comparing once it has found this many differences. */
export const MAX_MESSAGES = 100_000

/** The total size of the messages that a session accepts. */
export const MAX_TOTAL_BYTES = 256 * 1024 * 1024
