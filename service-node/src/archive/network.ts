// A database remembers its network. With another cluster or shard count, clients would ask for other pubsub topics, and find nothing.
import { InvalidArgumentError } from 'waku-light/errors'
import { parsePubsubTopic, type Shard } from 'waku-light/internal'
import { toShard } from 'waku-light/message'
import type { ResolvedOptions } from '../options.ts'
import { type Marks, NO_MARKS, type Tables } from './archive.ts'
import {
  encodeSetting,
  formatNetwork,
  isCounted,
  isPartOf,
  isSameNetwork,
  NETWORK_KEY,
  type Network,
  readSetting
} from './settings.ts'

type Options = Pick<ResolvedOptions, 'network' | 'changeNetwork' | 'logger'>

interface Sample extends Shard {
  /** One content topic stands for all that have its application and version. */
  readonly contentTopic: string
}

const NEXT_TOPIC =
  'SELECT pubsub_topic AS topic FROM messages WHERE pubsub_topic > ? ORDER BY pubsub_topic LIMIT 1'
// With an equality instead of a range, PostgreSQL might search the whole table by time.
const SAMPLE = 'SELECT content_topic AS topic FROM messages WHERE pubsub_topic BETWEEN ? AND ?'
const OLDEST = `${SAMPLE} ORDER BY pubsub_topic, timestamp, hash LIMIT 200`
const NEWEST = `${SAMPLE} ORDER BY pubsub_topic DESC, timestamp DESC, hash DESC LIMIT 200`

/** The first content topics in their index, each with the pubsub topic of its oldest message. */
const TOPICS = `WITH RECURSIVE found (topic, number) AS (
    SELECT min(content_topic), 1 FROM messages UNION ALL
    SELECT (SELECT min(content_topic) FROM messages WHERE content_topic > topic), number + 1 FROM found
    WHERE topic IS NOT NULL AND number < 1000)
  SELECT topic, (
    SELECT pubsub_topic FROM messages WHERE content_topic >= topic ORDER BY content_topic, timestamp, hash LIMIT 1
  ) AS pubsub FROM found`

/** The counts that are tried for a database without a record. With more, almost any shard would fit one of them by chance. */
const USUAL_COUNTS = [8, 1, 2, 4, 16, 32, 64, 128, 256, 512, 1024, 3, 5, 6, 7, 9, 10, 12]
const USUAL_SHARDS = USUAL_COUNTS.map((count) => [...Array(count).keys()])

/**
 * Checks that a node would serve the messages of a database, and returns the mark that records its network.
 *
 * @throws an {@link InvalidArgumentError} that names the right flags
 */
export async function checkNetwork(tables: Tables, options: Options): Promise<Marks> {
  const { network, changeNetwork, logger } = options
  const record = (isGuess: boolean): Marks =>
    new Map([[NETWORK_KEY, encodeSetting({ isGuess, ...network })]])
  if (changeNetwork) {
    const data = { network: formatNetwork(network) }
    logger.warn(data, 'the database now belongs to this network. Remove --change-network')
    return record(false)
  }
  const saved = await readSetting<Network>(tables, NETWORK_KEY)
  if (saved !== undefined && isSameNetwork(saved, network)) {
    return NO_MARKS
  }
  const samples = await readSamples(tables)
  const served = samples.filter((sample) => hasShard(network, sample))
  const fitting = served.filter((sample) => finds(network, sample))
  const servesPart = !!network.isListed && served.length > 0 && fitting.length === served.length
  // A record without messages may be from a first start with the wrong flags.
  if (saved !== undefined && samples.some((sample) => hasShard(saved, sample))) {
    if (servesPart && isPartOf(network, saved)) {
      return NO_MARKS
    }
    const movesNone = samples.every(
      (one) => hasShard(network, one) && followsFrom(network.shards, one)
    )
    if (!(movesNone && (saved.isGuess || saved.isListed))) {
      throw refusal(`Start the node with ${formatNetwork(saved)}`)
    }
  }
  if (fitting.length === samples.length) {
    return record(samples.length > 0)
  }
  // If one network has all the messages, these flags are wrong. Otherwise it is enough that they fit some.
  const whole = guessNetworks(samples)
  const guesses =
    whole.length > 0 ? whole : samples.flatMap((one) => guessNetworks([one]).slice(0, 1))
  const flags = [...new Set(guesses.map(formatNetwork))].slice(0, 4).join(', or ')
  if (fitting.length === 0 || (whole.length > 0 && !servesPart)) {
    throw refusal(`Start the node with its earlier flags, which may be ${flags}`)
  }
  if (whole.length === 0) {
    logger.warn(
      { networks: flags },
      'the database has messages of several networks, and clients only find those of this one. If it is the right one, start once with --change-network'
    )
  }
  return NO_MARKS
}

/** Reads up to a thousand content topics, and those of the oldest and the newest messages of each shard. */
async function readSamples(tables: Tables): Promise<Sample[]> {
  const read = async (sql: string, ...values: string[]): Promise<string[]> =>
    (await tables.select<{ topic: string }>(sql, values)).map(({ topic }) => topic)
  const listed = await tables.select<{ topic: string; pubsub: string | null }>(TOPICS, [])
  const samples: Sample[] = []
  let [pubsubTopic] = await read(NEXT_TOPIC, '')
  while (pubsubTopic !== undefined) {
    const shard = parsePubsubTopic(pubsubTopic)
    const topics = [
      ...listed.filter(({ pubsub }) => pubsub === pubsubTopic).map(({ topic }) => topic),
      ...(await read(OLDEST, pubsubTopic, pubsubTopic)),
      ...(await read(NEWEST, pubsubTopic, pubsubTopic))
    ]
    const byApplication = new Map(
      topics.map((topic) => [topic.replace(/(\/[^/]+){2}$/, ''), topic])
    )
    for (const contentTopic of byApplication.values()) {
      samples.push(...(shard ? [{ ...shard, contentTopic }] : []))
    }
    ;[pubsubTopic] = await read(NEXT_TOPIC, pubsubTopic)
  }
  return samples
}

/** Returns the usual networks in which clients find all these messages. */
function guessNetworks(samples: readonly Sample[]): Network[] {
  const clusterId = samples[0]?.clusterId ?? 0
  return USUAL_SHARDS.map((shards) => ({ clusterId, shards })).filter((network) =>
    samples.every((sample) => finds(network, sample))
  )
}

/**
 * Whether clients find a message in a network. Its app has chosen the shard if that follows from no usual count, and may have done so
 * on a node with a list such as 32 and 64.
 */
function finds(network: Network, sample: Sample): boolean {
  const isChosen = (): boolean =>
    !isCounted(network) || !USUAL_SHARDS.some((shards) => followsFrom(shards, sample))
  return hasShard(network, sample) && (followsFrom(network.shards, sample) || isChosen())
}

function hasShard({ clusterId, shards }: Network, other: Shard): boolean {
  return clusterId === other.clusterId && shards.includes(other.shard)
}

function followsFrom(shards: readonly number[], { contentTopic, shard }: Sample): boolean {
  try {
    return toShard(contentTopic, shards) === shard
  } catch {
    return false // Only an app that chooses its shard can use such a topic.
  }
}

function refusal(cure: string): InvalidArgumentError {
  return new InvalidArgumentError(
    'database',
    `has the messages of another network, which clients would not find. ${cure} (in the API, \`clusterId\` and \`shardCount\`). ` +
      'If you mean to change networks, if your app chooses its pubsub topics, or if nodes with other shards share the database, ' +
      'start once with --change-network (`changeNetwork`). See waku-light-service-node/docs/database.md'
  )
}
