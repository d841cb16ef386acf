/** Browsers cannot dial TCP, see `tcp.ts`. */
export const tcpSupport = undefined
