// A database remembers its network. With another cluster or shard count, clients would ask for other pubsub topics, and find nothing.
import { InvalidArgumentError } from 'waku-light/errors'
import { parsePubsubTopic, type Shard } from 'waku-light/internal'
import { toShard } from 'waku-light/message'
import type { ResolvedOptions } from '../options.ts'
import type { Marks, Tables } from './archive.ts'
import { encodeSetting, NETWORK_KEY, type Network, readSetting } from './settings.ts'

type Options = Pick<ResolvedOptions, 'network' | 'shards' | 'changeNetwork' | 'logger'>

interface Sample extends Shard {
  /** One content topic stands for all that have its application and version. */
  readonly contentTopic: string
}

const NEXT_TOPIC =
  'SELECT pubsub_topic AS topic FROM messages WHERE pubsub_topic > ? ORDER BY pubsub_topic LIMIT 1'
const SAMPLE = 'SELECT content_topic AS topic FROM messages WHERE pubsub_topic = ? ORDER BY'
const OLDEST = `${SAMPLE} timestamp, hash LIMIT 200`
const NEWEST = `${SAMPLE} timestamp DESC, hash DESC LIMIT 200`

/** The counts that are tried for a database without a record. With more, almost any shard would fit one of them by chance. */
const USUAL_COUNTS = [8, 1, 2, 4, 16, 32, 64, 128, 256, 512, 1024, 3, 5, 6, 7, 9, 10, 12]

/**
 * Checks that a node would serve the messages of a database, and returns the mark that records its network.
 *
 * @throws an {@link InvalidArgumentError} that names the right flags
 */
export async function checkNetwork(tables: Tables, options: Options): Promise<Marks> {
  const { network, shards, changeNetwork, logger } = options
  const record = new Map([[NETWORK_KEY, encodeSetting(network)]])
  const saved = await readSetting<Network>(tables, NETWORK_KEY)
  if (changeNetwork) {
    logger.warn(network, 'the database now belongs to this network. Remove --change-network')
    return record
  }
  // With only `shards`, a node serves a part of the network that it finds.
  const isWithin = ({ clusterId, shardCount }: Network): boolean =>
    clusterId === network.clusterId &&
    (network.shardCount === undefined
      ? shards.every((shard) => shard < (shardCount ?? Infinity))
      : network.shardCount === shardCount)
  if (saved !== undefined && isWithin(saved)) {
    return new Map()
  }
  const samples = await readSamples(tables)
  // A record without messages may be from a first start with the wrong flags.
  if (saved?.shardCount !== undefined && samples.some((sample) => isIn(saved, sample))) {
    throw refusal([saved])
  }
  const fitting = samples.filter((sample) => isIn(network, sample))
  if (fitting.length === samples.length) {
    return record
  }
  const whole = findNetworks(samples)
  if (whole.length > 0) {
    throw refusal(whole)
  }
  const parts = samples.flatMap((sample) => findNetworks([sample]).slice(0, 1))
  if (fitting.length === 0) {
    throw refusal(parts)
  }
  logger.warn(
    { networks: formatNetworks(parts) },
    'the database has messages of several networks, and clients only find those of this one. If it is the right one, start once with --change-network'
  )
  return new Map()
}

/** Reads the content topics of the oldest and the newest messages of each shard. */
async function readSamples(tables: Tables): Promise<Sample[]> {
  const read = async (sql: string, value: string): Promise<string[]> =>
    (await tables.select<{ topic: string }>(sql, [value])).map(({ topic }) => topic)
  const samples: Sample[] = []
  let [pubsubTopic] = await read(NEXT_TOPIC, '')
  while (pubsubTopic !== undefined) {
    const shard = parsePubsubTopic(pubsubTopic)
    const topics = [...(await read(OLDEST, pubsubTopic)), ...(await read(NEWEST, pubsubTopic))]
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

/** Returns the usual networks that have all these messages. */
function findNetworks(samples: readonly Sample[]): Network[] {
  return USUAL_COUNTS.map((shardCount) => ({
    clusterId: samples[0]?.clusterId ?? 0,
    shardCount
  })).filter((network) => samples.every((sample) => isIn(network, sample)))
}

/** A message whose shard follows from no usual count was put there by its app, and is found with any count that has this shard. */
function isIn({ clusterId, shardCount }: Network, sample: Sample): boolean {
  if (clusterId !== sample.clusterId || shardCount === undefined) {
    return clusterId === sample.clusterId
  }
  const isChosen = (): boolean => !USUAL_COUNTS.some((count) => followsFrom(count, sample))
  return followsFrom(shardCount, sample) || (sample.shard < shardCount && isChosen())
}

function followsFrom(shardCount: number, { contentTopic, shard }: Sample): boolean {
  try {
    return toShard(contentTopic, [...Array(shardCount).keys()]) === shard
  } catch {
    return false // Only an app that chooses its shard can use such a topic.
  }
}

function refusal(networks: readonly Network[]): InvalidArgumentError {
  return new InvalidArgumentError(
    'database',
    `has the messages of another network, which clients would not find. Start the node with ${formatNetworks(networks)} ` +
      '(in the API, `clusterId` and `shardCount`). To keep your flags on purpose, start it once with --change-network (`changeNetwork`)'
  )
}

function formatNetworks(networks: readonly Network[]): string {
  const flags = networks.map(
    (one) => `--cluster-id ${one.clusterId} --shard-count ${one.shardCount}`
  )
  return [...new Set(flags)].slice(0, 4).join(', or ')
}
