// Turns bench/results into the tables of docs/reference/sizes-and-speed.md, and the README's comparison.
import { readFileSync } from 'node:fs'

/**
 * The figures that each table shows, with their headings. A table that `isTurned` has a row for each figure. Its results
 * are in `files`, which default to the name of the table. `shows` chooses among their rows, and `joins` merges those.
 * In a heading, `RELEASE` stands for the release that was measured beside this version.
 *
 * @type {Record<string, { files?: string[], isTurned?: boolean, shows?: (row: object) => boolean, joins?: (rows: object[]) => object[], columns: Record<string, string> }>}
 */
const TABLES = {
  download: {
    columns: { bundler: 'bundler', client: 'client', brotliKB: 'brotli (kB)', gzipKB: 'gzip (kB)' }
  },
  'first-page': {
    columns: {
      client: '`createLightNode` of',
      options: 'options',
      kB: 'download (kB)',
      firstPageMs: 'first page (ms)',
      timesSdk: 'ratio',
      range: 'range of the ratio'
    }
  },
  visits: {
    columns: {
      client: '`createLightNode` of',
      import: 'import',
      kB: 'download (kB)',
      firstMs: 'first visit (ms)',
      secondMs: 'second visit (ms)',
      missedMs: 'second visit, a new message (ms)'
    }
  },
  weight: {
    shows: (row) => !/100,000|5,000|requests|transactions|of the browser/.test(row.case),
    columns: { case: '', ours: 'waku-light', sdk: '@waku/sdk' }
  },
  'round-trips': {
    shows: ({ node, client }) => node === 'ours' && client !== 'libp2p',
    columns: {
      client: 'client',
      coldPush: 'connect and push (ms)',
      warmPush: 'a later push (ms)',
      nextPage: 'the next page of a query (ms)',
      olderPage: 'an older page (ms)'
    }
  },
  failover: {
    columns: {
      client: 'client',
      nodes: 'service nodes',
      firstPush: 'connect and push (ms)',
      tenthPush: 'the tenth push (ms)',
      firstPage: 'connect and read a page (ms)',
      tenthPage: 'the tenth page (ms)'
    }
  },
  rooms: {
    shows: ({ messages, nodes }) => messages === 10_000 && nodes === 2,
    columns: {
      task: '',
      ms: 'time (ms)',
      releaseMs: 'in RELEASE',
      kB: 'data (kB)',
      releaseKB: 'in RELEASE',
      cpuMs: 'CPU (ms)',
      releaseCpuMs: 'in RELEASE'
    }
  },
  core: {
    columns: {
      task: '',
      size: 'payload',
      ours: 'waku-light (µs)',
      sdk: '@waku/sdk (µs)',
      ratio: 'ratio',
      range: 'range of the ratio'
    }
  },
  follow: {
    columns: {
      node: 'service node',
      topic: 'topic',
      way: '',
      megabytesPerHour: 'download (MB per hour)',
      timesOneQuery: 'as a multiple of one `query`',
      requestsPerMinute: 'store requests per minute'
    }
  },
  throughput: {
    columns: {
      client: 'client',
      pushCpuUs: 'CPU time of a push (µs)',
      fastestMessagesPerSecond: 'messages read per second'
    }
  },
  history: {
    files: ['history-far'],
    columns: { way: 'strategy', seconds: 'time (s)', requests: 'requests' }
  },
  idle: {
    columns: { topics: '`createResume` calls', megabytesPerDay: 'data (MB per day)' }
  },
  sync: {
    shows: ({ side, entries }) => side === 'waku-light' && entries === 100_000,
    columns: { differences: 'messages that differ', rounds: 'round trips', bytes: 'data (bytes)' }
  },
  links: {
    shows: (row) => ['50', '1,600'].includes(row.kbitPerSecond) && !row.case.includes('channel'),
    joins: joinClients,
    columns: {
      case: 'case',
      kbitPerSecond: 'bandwidth (kbit/s)',
      limitSeconds: 'limit (s)',
      'waku-light': 'waku-light (s)',
      '@waku/sdk': '@waku/sdk (s)'
    }
  },
  files: {
    shows: ({ sizeMB }) => sizeMB === 25,
    columns: {
      task: '',
      sizeMB: 'file (MB)',
      limitSeconds: 'limit (s)',
      seconds: 'time (s)',
      addedMB: 'added memory (MB)',
      heldMB: 'without garbage (MB)'
    }
  },
  load: {
    files: ['load-nodes-1', 'load-nodes-3'],
    isTurned: true,
    columns: {
      nodes: 'service nodes',
      connectedPerSecond: 'new clients per second',
      nodeMemoryPerClientKiB: "the nodes' memory per client (KiB)",
      delivered: 'live messages that reached their subscribers (%)',
      delayMedianMs: 'their delay, median (ms)',
      delayP99Ms: 'their delay, 99th percentile (ms)',
      pushesPerSecond: 'pushes per second',
      pagesPerSecond: 'history pages per second'
    }
  },
  backfill: {
    isTurned: true,
    columns: {
      database: "the new node's database",
      seconds: 'time to fetch everything (s)',
      failed: 'failed pushes',
      newMedian: 'a push to the new node, median (ms)',
      newP99: 'the same, 99th percentile (ms)',
      oldMedian: 'a push to its peer, median (ms)',
      oldP99: 'the same, 99th percentile (ms)',
      newMemory: "the new node's memory after a fifth and at the end (MB)",
      oldMemory: "its peer's memory (MB)"
    }
  },
  import: {
    columns: {
      database: 'database',
      lines: 'lines',
      seconds: 'time (s)',
      memoryMb: "the command's peak memory (MB)",
      failed: 'failed pushes',
      median: 'a push, median (ms)',
      p99: '99th percentile (ms)'
    }
  },
  outages: {
    columns: {
      peer: 'peer',
      seconds: 'outage (s)',
      to: 'lost on the way to the peer',
      from: 'lost on the way from the peer'
    }
  },
  rln: {
    isTurned: true,
    columns: {
      prover: '',
      warmUpCpuMs: 'CPU time to load the key and warm up (ms)',
      proofCpuMs: 'CPU time for each further proof (ms)',
      addedMB: 'added memory (MB)'
    }
  }
}

/** Returns one row for each case and link, with each client's time or failure. */
function joinClients(rows) {
  const cases = Map.groupBy(rows, (row) => `${row.case} ${row.kbitPerSecond}`)
  return [...cases.values()].map((runs) => ({
    ...runs[0],
    ...Object.fromEntries(runs.map(({ client, seconds, result }) => [client, seconds ?? result]))
  }))
}

/**
 * Returns each table as rows of cells, with the command, versions, date and machine of its measurement.
 *
 * @returns {{ name: string, cells: string[][], source: string }[]}
 */
export function readBenchTables() {
  return Object.entries(TABLES).map(([name, table]) => {
    const { files = [name], isTurned, shows, joins, columns } = table
    const results = readResults(files)
    const [{ date, machine, versions }] = results
    const measured = ['waku-light', '@waku/sdk']
      .filter((client) => client in versions)
      .map((client) => `${client} ${versions[client]}`)
      .join(' and ')
    const shown = results.flatMap((result) => result.rows).filter(shows ?? Boolean)
    const rows = joins?.(shown) ?? shown
    const turned = Object.entries(columns).map(([key, heading]) => {
      if (!rows.some((row) => key in row)) throw new Error(`the results of ${name} have no ${key}`)
      const values = rows.map((row) => (heading.endsWith('(%)') ? row[key] * 100 : row[key]))
      const label = heading.replace('RELEASE', versions.release)
      return [label, ...values.map((value) => value?.toLocaleString('en') ?? '')]
    })
    return {
      name,
      cells: isTurned ? turned : turned[0].map((_, index) => turned.map((column) => column[index])),
      source: `\`npm run bench -- ${name}\`, ${measured}, ${date}, ${machine.cores} cores of ${machine.cpu}.`
    }
  })
}

/**
 * Returns the README's comparison with `@waku/sdk`, as rows of cells.
 *
 * @returns {string[][]}
 */
export function readComparison() {
  const clients = ['waku-light', '@waku/sdk']
  const names = ['download', 'round-trips', 'failover', 'core']
  const [download, roundTrips, failover, core] = readResults(names)
  const sizes = clients.map((client) => findRow(download, { client, bundler: 'Vite' }))
  const calls = clients.map((client) => findRow(roundTrips, { client, node: 'ours' }))
  const hung = clients.map((client) => findRow(failover, { client, nodes: 'hung, healthy' }))
  const times = (call) => calls.map((row) => formatTime(row[call]))
  const cpuTimes = (task, size) => {
    const { ours, sdk } = findRow(core, { task, size })
    return [ours, sdk].map((time) => `${round(time)} µs`)
  }
  return [
    ['', ...clients.map((client) => `${client} ${core.versions[client]}`)],
    ['download (Vite, brotli)', ...sizes.map((row) => `${row.brotliKB} kB`)],
    ['connect and publish', ...times('coldPush')],
    ['publish again', ...times('warmPush')],
    ['read an older page', ...times('olderPage')],
    [
      'connect and read if the first of two nodes hangs',
      ...hung.map((row) => formatTime(row.firstPage))
    ],
    ['CPU to read 200 bytes', ...cpuTimes('`page`, scrolling back', '200 bytes')],
    ['CPU to read 10 kB', ...cpuTimes('`page`, scrolling back', '10 kB')]
  ]
}

/**
 * Reads the results of one table. They have to be of one version, because the table names only one.
 *
 * @param {string[]} names
 */
function readResults(names) {
  const results = names.map((name) =>
    JSON.parse(readFileSync(`bench/results/${name}.json`, 'utf8'))
  )
  if (new Set(results.map(({ versions }) => versions['waku-light'])).size > 1) {
    throw new Error(`the results ${names.join(', ')} are of different versions: measure all again`)
  }
  return results
}

/**
 * @param {{ rows: object[] }} result
 * @param {Record<string, string>} wanted - the values that the row has to have
 */
function findRow({ rows }, wanted) {
  const row = rows.find((one) => Object.keys(wanted).every((key) => one[key] === wanted[key]))
  if (row === undefined) throw new Error(`no result has ${JSON.stringify(wanted)}`)
  return row
}

/** @param {number | string} ms - a time, or the benchmark's own words for a call that did not finish */
function formatTime(ms) {
  if (typeof ms === 'string') return ms
  return ms < 1000 ? `${round(ms)} ms` : `${round(ms / 1000)} s`
}

/**
 * Keeps two significant digits, because the third differs from run to run.
 *
 * @param {number} value
 */
function round(value) {
  return value.toLocaleString('en', { maximumSignificantDigits: 2 })
}
