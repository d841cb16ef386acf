// Turns bench/results into the tables of docs/reference/sizes-and-speed.md.
import { readFileSync } from 'node:fs'

/**
 * The figures that each table shows, with their headings. A table that `isTurned` has a row for each figure. Its results
 * are in `files`, which default to the name of the table. `shows` chooses among their rows, and `joins` merges those.
 *
 * @type {Record<string, { files?: string[], isTurned?: boolean, shows?: (row: object) => boolean, joins?: (rows: object[]) => object[], columns: Record<string, string> }>}
 */
const TABLES = {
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
      megabytesPerHour: 'download (MB an hour)',
      timesOneQuery: 'as a multiple of one `query`',
      requestsPerMinute: 'store requests a minute'
    }
  },
  throughput: {
    columns: {
      client: 'client',
      pushCpuUs: 'CPU time of a push (µs)',
      fastestMessagesPerSecond: 'messages read a second'
    }
  },
  history: {
    files: ['history-far'],
    columns: { way: 'strategy', seconds: 'time (s)', requests: 'requests' }
  },
  idle: {
    columns: { topics: 'calls of `createResume`', megabytesPerDay: 'data (MB a day)' }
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
      kbitPerSecond: 'link (kbit/s)',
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
      addedMB: 'added memory (MB)'
    }
  },
  load: {
    files: ['load-nodes-1', 'load-nodes-3'],
    isTurned: true,
    columns: {
      nodes: 'service nodes',
      connectedPerSecond: 'new clients a second',
      nodeMemoryPerClientKiB: "the nodes' memory for each client (KiB)",
      delivered: 'live messages that reached their subscribers (%)',
      delayMedianMs: 'their delay, median (ms)',
      delayP99Ms: 'their delay, 99th percentile (ms)',
      pushesPerSecond: 'pushes a second',
      pagesPerSecond: 'pages of history a second'
    }
  },
  outages: {
    columns: {
      peer: 'peer',
      seconds: 'outage (s)',
      to: 'lost on the way to the peer',
      oldTo: 'with 0.3.0',
      from: 'lost on the way from the peer',
      oldFrom: 'with 0.3.0'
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
    const results = files.map((file) =>
      JSON.parse(readFileSync(`bench/results/${file}.json`, 'utf8'))
    )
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
      return [heading, ...values.map((value) => value?.toLocaleString('en') ?? '')]
    })
    return {
      name,
      cells: isTurned ? turned : turned[0].map((_, index) => turned.map((column) => column[index])),
      source: `\`npm run bench -- ${name}\`, ${measured}, ${date}, ${machine.cores} cores of ${machine.cpu}.`
    }
  })
}
