// What the operator reads when a limit turns a request away.

const IF_USERS = 'If the traffic is legitimate, raise'

export const TOO_LARGE = `rejected a message that is too large. ${IF_USERS} --max-message-bytes`
export const TOO_MANY_UNREAD = `dropped a response because clients have left too much response data unread. ${IF_USERS} the maxUnreadBytes option of createServiceNode()`
export const TOO_MANY_TOPICS = `rejected a subscription request with too many content topics. ${IF_USERS} --filter-max-content-topics`
export const TOO_MANY_CRITERIA = `rejected a subscription because the client would exceed its content topic limit. ${IF_USERS} --filter-max-criteria`
export const TOO_MANY_SUBSCRIBERS =
  'rejected a subscription because the node has reached its subscriber limit. Raise --filter-max-subscribers'
export const SLOW_SUBSCRIBER = `dropped a live message for a slow subscriber. ${IF_USERS} the filter.maxBufferBytes option of createServiceNode()`
export const OTHER_SHARD =
  'rejected a request for a pubsub topic that this node does not serve. If the topic is yours, check --cluster-id, --shard and --shard-count'
export const NOT_RELAYED =
  'a light push failed because no peer is available to relay the message. Check --peer, or pass --standalone if this is your only node'
export const CUT_OFF =
  "could not relay a message to another node that shares this database, so that node's clients will receive it late. Check --peer"

/** Returns the warning for a status of `waku_requests_total` that any protocol can have. */
export function findWarning(protocol: string, status: string): string | undefined {
  switch (status) {
    case 'too-large':
      return TOO_LARGE
    case 'too-many-streams':
      return `rejected a request because its connection has too many open streams. ${IF_USERS} the maxStreams option of createServiceNode()`
    case 'rate-limited': {
      const service = /filter|store/.exec(protocol)?.[0] ?? 'light-push'
      return `rejected a request that exceeded the rate limit. ${IF_USERS} --${service}-rate-limit`
    }
    default:
      return undefined
  }
}
