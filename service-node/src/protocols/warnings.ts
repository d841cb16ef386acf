// What the operator reads when a limit turns a request away.

const IF_USERS = 'If these are your users, raise'

export const TOO_LARGE = `refused a message that is too large. ${IF_USERS} --max-message-bytes`
export const TOO_MANY_UNREAD = `dropped a response, because too many are unread. ${IF_USERS} maxUnreadBytes`
export const TOO_MANY_TOPICS = `refused a subscription with too many topics. ${IF_USERS} --filter-max-content-topics`
export const TOO_MANY_CRITERIA = `refused a subscriber that has too many topics. ${IF_USERS} --filter-max-criteria`
export const TOO_MANY_SUBSCRIBERS =
  'refused a subscriber, because the node is full. Raise --filter-max-subscribers'
export const SLOW_SUBSCRIBER = `dropped a live message for a slow subscriber. ${IF_USERS} filter.maxBufferBytes`
export const OTHER_SHARD =
  'refused a pubsub topic that the node does not serve. If it is yours, check --cluster-id, --shard and --shard-count'
export const NOT_RELAYED =
  'did not acknowledge a message, because no peer relays it. Check --peer, or set --standalone if this is your only node'
export const CUT_OFF =
  'another node on this database does not relay with this one, so its users get the message late. Check --peer'

/** Returns the warning for a status of `waku_requests_total` that any protocol can have. */
export function findWarning(protocol: string, status: string): string | undefined {
  switch (status) {
    case 'too-large':
      return TOO_LARGE
    case 'too-many-streams':
      return `refused a request, because its connection has too many. ${IF_USERS} maxStreams`
    case 'rate-limited': {
      const service = /filter|store/.exec(protocol)?.[0] ?? 'light-push'
      return `refused a request above the rate limit. ${IF_USERS} --${service}-rate-limit`
    }
    default:
      return undefined
  }
}
