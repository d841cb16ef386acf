// Turns bench/results into the tables of docs/benchmarks.md.
import { readFileSync } from 'node:fs'

/**
 * The figures that each table shows, with their headings. A table that `isTurned` has a row for each figure. Its results
 * are in `files`, which default to the name of the table.
 *
 * @type {Record<string, { files?: string[], isTurned?: boolean, columns: Record<string, string> }>}
 */
const TABLES = {
  visits: {
    columns: {
      client: '`createLightNode` of',
      import: 'import',
      kB: 'download (kB)',
      firstMs: 'first visit (ms)',
      firstTimesSdk: 'as a multiple',
      secondMs: 'second visit (ms)',
      secondTimesSdk: 'as a multiple',
      missedMs: 'second visit, a message sent since the first (ms)'
    }
  },
  weight: {
    columns: { case: '', ours: 'waku-light', sdk: '@waku/sdk', timesSdk: 'as a multiple' }
  },
  'round-trips': {
    columns: {
      node: 'service node',
      client: 'client',
      coldPush: 'connect and push (ms)',
      warmPush: 'a later push (ms)',
      nextPage: 'the next page of history (ms)'
    }
  },
  links: {
    columns: {
      case: 'case',
      kbitPerSecond: 'link (kbit/s)',
      client: 'client',
      limitSeconds: "the link's limit (s)",
      seconds: 'time (s)',
      result: 'result'
    }
  },
  files: {
    columns: {
      task: '',
      sizeMB: 'file (MB)',
      limitSeconds: "the link's limit (s)",
      seconds: 'time (s)',
      timesLimit: 'as a multiple',
      addedMB: 'added memory (MB)',
      heldMB: 'without garbage (MB)'
    }
  },
  throughput: {
    isTurned: true,
    columns: {
      client: '',
      pushesPerSecond: 'pushes a second, one after the other',
      pushesPerSecondAt32: 'pushes a second, 32 at a time',
      pushCpuUs: 'CPU time for a push (µs)',
      messagesPerSecond: 'messages read a second, default options',
      messageCpuUs: 'CPU time to read a message, default options (µs)',
      fastestMessagesPerSecond: 'messages read a second, tuned',
      fastestMessageCpuUs: 'CPU time to read a message, tuned (µs)'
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
  rln: {
    isTurned: true,
    columns: {
      prover: '',
      warmUpCpuMs: 'CPU time to load the key and warm up (ms)',
      proofCpuMs: 'CPU time for a warm proof (ms)',
      timesNative: 'as a multiple of the native crate',
      addedMB: 'added memory (MB)',
      longTasks: 'tasks over 50 ms on the page'
    }
  }
}

/**
 * Returns each table as rows of cells, with a sentence on how it was measured.
 *
 * @returns {{ name: string, cells: string[][], source: string }[]}
 */
export function readBenchTables() {
  return Object.entries(TABLES).map(([name, { files = [name], isTurned, columns }]) => {
    const results = files.map((file) =>
      JSON.parse(readFileSync(`bench/results/${file}.json`, 'utf8'))
    )
    const [{ date, machine }] = results
    const rows = results.flatMap((result) => result.rows)
    const turned = Object.entries(columns).map(([key, heading]) => {
      if (!rows.some((row) => key in row)) throw new Error(`the results of ${name} have no ${key}`)
      const values = rows.map((row) => (heading.endsWith('(%)') ? row[key] * 100 : row[key]))
      return [heading, ...values.map((value) => value?.toLocaleString('en') ?? '')]
    })
    return {
      name,
      cells: isTurned ? turned : turned[0].map((_, index) => turned.map((column) => column[index])),
      source: `Measured on ${date} with \`npm run bench -- ${name}\`, on ${machine.cores} cores of ${machine.cpu}.`
    }
  })
}
