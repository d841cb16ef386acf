import { bytesToHex } from '@noble/hashes/utils.js'
import { RlnError } from './errors.ts'

export interface KnownFile {
  readonly name: string
  readonly bytes: number
  readonly sha256: string
}

/** What the command writes and the prover loads. A forged key or program could leak the secret through its proofs. */
export const FILES = {
  key: {
    name: 'rln.zkey',
    bytes: 3_404_780,
    sha256: 'f94ff7263e234dbbabb3c1ccacb371a846df633001cf317a6fdcdad23f4e935b'
  },
  graph: {
    name: 'graph.bin',
    bytes: 280_798,
    sha256: 'eaf1868e27b22c7deb6da8a253300c99effcfa417f807ef7105d3fb8628d1c54'
  },
  program: {
    name: 'zerokit.wasm',
    bytes: 866_812,
    sha256: '7e5a2151c7a572117a3ace18766088e5bc3eaf1b95c7c9d33af39c6997742b50'
  }
} as const

export async function assertHash(file: KnownFile, bytes: Uint8Array<ArrayBuffer>): Promise<void> {
  const found = bytesToHex(new Uint8Array(await crypto.subtle.digest('SHA-256', bytes)))
  if (found !== file.sha256) {
    throw new RlnError(
      'ERR_RLN_FILES',
      `${file.name} has the wrong SHA-256 hash (expected ${file.sha256}, got ${found})`
    )
  }
}

const DOWNLOAD_SILENCE_MS = 60_000

/** Downloads a file for as long as it takes, unless the server falls silent. */
export async function* download(url: URL): AsyncGenerator<Uint8Array> {
  const ending = new AbortController()
  const watch = (): ReturnType<typeof setTimeout> =>
    setTimeout(() => ending.abort(new Error('the download stalled')), DOWNLOAD_SILENCE_MS)
  let timer = watch()
  try {
    const response = await fetch(url, { signal: ending.signal })
    if (!response.ok || response.body === null) {
      throw new Error(`HTTP status ${response.status}`)
    }
    const chunks = response.body.getReader()
    for (let chunk = await chunks.read(); !chunk.done; chunk = await chunks.read()) {
      clearTimeout(timer)
      timer = watch()
      yield chunk.value
    }
  } finally {
    clearTimeout(timer)
    ending.abort()
  }
}
