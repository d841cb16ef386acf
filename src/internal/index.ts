// `waku-light/internal`: what the service node shares with the library. It is not for apps, and can change in any release.

export { assertKnownKeys } from '../base/lib/checks.ts'
export { unwrap } from '../base/lib/input.ts'
export { addRange, cutRanges, earlier, later, subtractRanges } from '../base/lib/ranges.ts'
export { parseAnchor } from '../base/message/anchor.ts'
export { parseAddress } from '../base/peers/model/addresses.ts'
export { parseTime } from '../cli/times.ts'
