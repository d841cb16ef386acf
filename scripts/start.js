// `npm start`: pushes messages to one service node, reads them from another, then serves the example pages.
import { createServer } from 'node:http'
import { extname } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs, styleText } from 'node:util'
import { build } from 'vite'
import { LightPushClient } from 'waku-light/light-push'
import { toHex } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import { createServiceNode } from 'waku-light-service-node'
import { readNodes } from '../examples/chat/address.ts'

const USAGE = `npm start [-- OPTIONS]

  --once             exit after reading the messages back (code 0 if all arrived, otherwise 1)
  --node MULTIADDR   use this service node instead of two local ones; pass it twice to
                     push to the first and read from the second
  --fleet NUMBER     start this many nodes on one PostgreSQL database and kill one of them
                     halfway through. Downloads PostgreSQL (60 MB) if it is not installed`
const MESSAGE_COUNT = 30
/** The README's program reads this topic in pages of 25. */
const README_TOPIC = '/team-chat/1/lobby/plain'
const POLL_MS = 100
/** Waits are counted in polls, so that a busy machine gets more time. */
const MAX_RELAY_POLLS = 1_200
const MAX_ARRIVAL_POLLS = 100
/** Our own nodes are known to be up, so silence only means that the machine is busy. */
const LOCAL_TIMEOUT_MS = 300_000
const PUBSUB_TOPICS = Array.from({ length: 8 }, (_, shard) => `/waku/2/rs/66/${shard}`)
/** The samples in the guides, and the live chat on the website, connect to these. */
const WEBSITE_PORTS = [8100, 8101]
const CONTENT_TYPES = { '.html': 'text/html', '.js': 'text/javascript', '.css': 'text/css' }

const { once, node: remote, fleet: fleetSize, help } = parseOptions()
if (help) {
  console.log(USAGE)
  process.exit()
}
exitWithNpm()

const timeoutMs = fleetSize || remote.length === 0 ? LOCAL_TIMEOUT_MS : undefined
const portWarnings = []
const id = crypto.randomUUID().slice(0, 8)
const contentTopic = `/waku-light-start/1/${id}/text`
try {
  const fleet =
    fleetSize &&
    (await step(
      `start ${fleetSize} service nodes on one PostgreSQL database`,
      startNodesOnPostgres
    ))
  const nodes =
    fleet ?? (remote.length > 0 ? undefined : await step('start two service nodes', startNodes))
  if (nodes) await step('wait until the nodes relay to each other', () => waitForRelay(nodes))
  const addresses = nodes?.map(({ address }) => address) ?? remote
  const [pushAddress, readAddress] = [addresses[0], addresses.at(-1)]
  const sent = await step(`push ${MESSAGE_COUNT} messages`, (log) =>
    pushMessages(fleet ? addresses : [pushAddress], contentTopic, log, async () => {
      await fleet?.[0].kill()
      if (fleet) log(`killed ${pushAddress}`)
    })
  )
  await fleet?.[0].restart()
  await step('read them back, in order', (log) => readMessages(readAddress, sent, log))
  console.log(styleText('green', `\nAll ${MESSAGE_COUNT} messages arrived.`))
  if (once) process.exit()

  // At somebody else's node, that topic may have real readers. A fleet does not listen at the README's port.
  if (nodes && !fleet) {
    await step(`push ${MESSAGE_COUNT} messages to ${README_TOPIC} for the README example`, (log) =>
      pushMessages([pushAddress], README_TOPIC, log)
    )
  }
  const [chatUrl, textUrl, inboxUrl, historyUrl] = await step(
    'build and serve the example pages',
    () => Promise.all(['chat', 'shared-text', 'inbox', 'history'].map(servePage))
  )
  console.log(`\nOpen this link to page through the ${MESSAGE_COUNT} messages pushed above:\n`)
  printLink(historyUrl, { topic: contentTopic, node: readAddress })
  console.log('Or open both of these to chat with yourself, through different service nodes:\n')
  const name = `demo-${id}`
  printLink(chatUrl, { room: name, nick: 'Ada', node: pushAddress })
  printLink(chatUrl, { room: name, nick: 'Grace', node: readAddress })
  console.log('Or edit a shared document in two windows:\n')
  printLink(textUrl, { name, node: pushAddress })
  printLink(textUrl, { name, node: readAddress })
  console.log('Or open a support inbox, which shows a link to share with visitors:\n')
  printLink(inboxUrl, { node: pushAddress })
  console.log(
    `Or start a bot that replies in the "bots" room:\n\n  npx node examples/bot.ts ${readAddress}\n`
  )
  console.log(
    `Press Ctrl-C to stop.${nodes ? ' All messages stored on the service nodes will be lost.' : ''}\n`
  )
  for (const warning of portWarnings) console.warn(`${warning}\n`) // It has scrolled away by now.
} catch (error) {
  console.error(styleText('red', `\n${error.message}`))
  process.exit(1)
}

function parseOptions() {
  try {
    const options = {
      once: { type: 'boolean' },
      node: { type: 'string', multiple: true, default: [] },
      fleet: { type: 'string' },
      help: { type: 'boolean', short: 'h' }
    }
    for (const name of ['once', 'node', 'fleet']) {
      if (process.env[`npm_config_${name}`] !== undefined) {
        throw new Error(
          `npm consumed --${name} instead of passing it on; run "npm start -- --${name}"`
        )
      }
    }
    const { values } = parseArgs({ options })
    const fleet = values.fleet === undefined ? undefined : Number(values.fleet)
    if (fleet !== undefined && !(Number.isInteger(fleet) && fleet >= 2)) {
      throw new Error('--fleet must be a whole number of at least 2')
    }
    const lists = values.node.map((node) => readNodes(new URLSearchParams({ node })))
    if (lists.some(({ length }) => length === 0)) {
      throw new Error('--node is empty; pass an address, or omit the flag to start local nodes')
    }
    if (fleet !== undefined && lists.length > 0) {
      console.warn('--node is ignored because --fleet starts its own nodes')
    }
    return { ...values, fleet, node: lists.flat() }
  } catch (error) {
    console.error(`${error.message}\n\n${USAGE}`)
    process.exit(2)
  }
}

/** Runs a step; prints its title, its duration, and the details that it logs. */
async function step(title, run) {
  console.log(title)
  const start = performance.now()
  const result = await run((detail) => console.log(`  ${detail}`))
  console.log(styleText('dim', `  done in ${Math.round(performance.now() - start)} ms`))
  return result
}

async function startNodes(log) {
  const first = await startNode(WEBSITE_PORTS[0])
  const second = await startNode(WEBSITE_PORTS[1], first.multiaddrs)
  const nodes = [first, second].map((node) => ({
    address: node.multiaddrs[0],
    relayPeerCount: (pubsubTopic) => node.relayPeerCount(pubsubTopic)
  }))
  nodes.forEach(({ address }) => log(address))
  return nodes
}

async function startNode(port, peers = []) {
  const start = (port) => {
    const listen = [`/ip4/127.0.0.1/tcp/${port}/ws`]
    return createServiceNode({
      listen,
      peers,
      clusterId: 66,
      shardCount: 8,
      handshakeTimeoutMs: timeoutMs
    })
  }
  return start(port).catch(async () => {
    const node = await start(0)
    const [, used] = /tcp\/(\d+)/.exec(node.multiaddrs[0])
    const warning = [
      `Port ${port} is in use, so one service node is using port ${used} instead. The links printed here will work,`,
      `but the samples in the README and the guides, and the website's live chat, connect to ${port}.`,
      `Either stop the other program (perhaps another \`npm start\`) and start again, or replace ${port} with ${used} in the samples.`
    ]
    portWarnings.push(styleText('yellow', warning.join('\n'), { stream: process.stderr }))
    console.warn(portWarnings.at(-1))
    return node
  })
}

async function startNodesOnPostgres(log) {
  const { installPostgres, startPostgres } = await import('./lib/postgres.ts')
  const { startFleet } = await import('./lib/fleet.ts')
  process.on('SIGINT', () => process.exit(130)) // Otherwise the files of the database would stay.
  const postgres = await startPostgres(installPostgres())
  log(postgres.url)
  const nodes = await startFleet(fleetSize, postgres)
  nodes.forEach(({ address }) => log(address))
  return nodes
}

/** A node listens before it has met its peers, and cannot relay a message until then. */
async function waitForRelay(nodes) {
  let polls = 0
  for (const node of nodes) {
    for (const pubsubTopic of PUBSUB_TOPICS) {
      while ((await node.relayPeerCount(pubsubTopic)) < nodes.length - 1) {
        if (++polls > MAX_RELAY_POLLS) {
          throw new Error(
            `${node.address} did not establish relay connections to all the other nodes; try again`
          )
        }
        await sleep(POLL_MS)
      }
    }
  }
}

function connect(serviceNodes) {
  return createLightNode({
    serviceNodes,
    allowPrivateAddresses: true,
    dialTimeoutMs: timeoutMs,
    metadataTimeoutMs: timeoutMs,
    pingTimeoutMs: timeoutMs
  })
}

/** @param onHalf - called after half of the messages */
async function pushMessages(addresses, contentTopic, log, onHalf) {
  const node = await connect(addresses)
  const lightPush = new LightPushClient(node, { timeoutMs, attemptTimeoutMs: timeoutMs })
  const sent = []
  for (let number = 1; number <= MESSAGE_COUNT; number++) {
    const payload = new TextEncoder().encode(`message ${number}`)
    // The client sets each timestamp just before it sends. They increase strictly, so the order can be checked.
    const { status, messageHash, timestamp, attempts, error } = await lightPush.push({
      contentTopic,
      payload
    })
    const { protocol, statusDesc, relayPeerCount } = attempts.at(-1) ?? {}
    if (status !== 'published') {
      const reason = error?.message ?? statusDesc ?? `${relayPeerCount} relay peers`
      throw new Error(`${addresses[0]} did not publish message ${number} (${status}): ${reason}`)
    }
    if (number === 1) log(`${protocol}, relay peers: ${relayPeerCount}`)
    sent.push({ hash: toHex(messageHash), timestamp })
    if (number === MESSAGE_COUNT / 2) await onHalf?.()
  }
  await node.close()
  return sent
}

async function readMessages(address, sent, log) {
  const node = await connect([address])
  const store = new StoreClient(node)
  const expected = sent.map(({ hash }) => hash).join()
  for (let polls = 1; ; polls++) {
    const found = []
    const criteria = { contentTopics: [contentTopic], timeStart: sent[0].timestamp }
    for await (const { messages, protocol, completeness } of store.queryPages(criteria)) {
      log(
        `${protocol}: ${messages.length} message${messages.length === 1 ? '' : 's'}, ${completeness}`
      )
      found.push(...messages.map(({ messageHash }) => toHex(messageHash)))
    }
    if (found.join() === expected) break
    if (found.length >= sent.length || polls === MAX_ARRIVAL_POLLS) {
      throw new Error(
        `${address} did not return the expected messages (sent ${sent.length}, got ${found.length})`
      )
    }
    await sleep(POLL_MS) // relay takes a moment
  }
  await node.close()
}

/** Serves from memory, because other commands and a second `npm start` would delete or overwrite files. */
async function servePage(name) {
  const { output } = await build({
    root: `examples/${name}`,
    configFile: false,
    logLevel: 'error',
    build: { write: false }
  })
  const files = new Map(output.map((file) => [`/${file.fileName}`, file.code ?? file.source]))
  const server = createServer(({ url }, response) => {
    const path = url.replace(/\?.*/, '').replace(/\/$/, '/index.html')
    const type = CONTENT_TYPES[extname(path)] ?? 'application/octet-stream'
    response.writeHead(files.has(path) ? 200 : 404, { 'content-type': `${type}; charset=utf-8` })
    response.end(files.get(path))
  })
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
  return `http://127.0.0.1:${server.address().port}/`
}

function printLink(page, parameters) {
  console.log(`  ${page}?${String(new URLSearchParams(parameters)).replaceAll('%2F', '/')}\n`)
}

/** npm passes SIGTERM only to its shell, so exit when the parent process changes. */
function exitWithNpm() {
  const parent = process.ppid
  setInterval(() => process.ppid === parent || process.exit(143), 1000).unref()
}
