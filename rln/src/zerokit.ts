// What runs in the worker.
import { concatBytes } from '@noble/hashes/utils.js'
import initZerokit, { generateRLNProofWithWitness, newRLN } from '@waku/zerokit-rln-wasm'
import type { WorkerAnswer, WorkerRequest } from './engine.ts'
import { isRlnError, messageOf, RlnError } from './errors.ts'
import { fromLittleEndian, toLittleEndian } from './field.ts'
import { assertHash, FILES, type KnownFile } from './files.ts'
import type { ProverProgress } from './options.ts'
import type { Proof } from './values.ts'
import { type CircuitInputs, parseGraph, toSides } from './witness.ts'

type Read = (url: URL) => AsyncIterable<Uint8Array>
type Prove = (inputs: CircuitInputs) => Proof

/** Returns the worker's message handler. The first request loads the files. */
export function serve(
  read: Read,
  post: (answer: WorkerAnswer) => void
): (request: WorkerRequest) => void {
  let loading: Promise<Prove> | undefined
  return ({ folder, inputs }) => {
    loading ??= load(folder, read, (progress) => post({ progress }))
    loading
      .then((prove) => post({ proof: prove(inputs) }))
      .catch((error: unknown) =>
        post({ code: isRlnError(error) ? error.code : 'ERR_RLN_WORKER', message: messageOf(error) })
      )
  }
}

async function load(
  folder: string,
  read: Read,
  report: (progress: ProverProgress) => void
): Promise<Prove> {
  const totalBytes = FILES.key.bytes + FILES.graph.bytes + FILES.program.bytes
  let loadedBytes = 0

  async function loadFile(file: KnownFile): Promise<Uint8Array> {
    const url = new URL(file.name, folder)
    const bytes = new Uint8Array(file.bytes)
    let length = 0
    try {
      for await (const chunk of read(url)) {
        if (length === 0 && /^\s*</.test(new TextDecoder().decode(chunk.subarray(0, 64)))) {
          throw new Error('received an HTML page, which usually means that the file is missing')
        }
        if (length + chunk.length > file.bytes) {
          throw new Error(`the file is larger than the expected ${file.bytes} bytes`)
        }
        bytes.set(chunk, length)
        length += chunk.length
        loadedBytes += chunk.length
        report({ step: 'loading', loadedBytes, totalBytes })
      }
      await assertHash(file, bytes.subarray(0, length))
    } catch (error) {
      throw new RlnError(
        'ERR_RLN_FILES',
        `cannot load ${url.href}: ${messageOf(error)}; run the waku-light-rln command to generate the files`
      )
    }
    return bytes
  }

  const [key, graph, program] = await Promise.all([
    loadFile(FILES.key),
    loadFile(FILES.graph),
    loadFile(FILES.program)
  ])
  report({ step: 'warming-up' })
  await initZerokit({ module_or_path: program })
  const context = newRLN(key)
  const toWitness = parseGraph(graph)
  return (inputs) =>
    decodeProof(generateRLNProofWithWitness(context, toWitness(inputs), encodeInputs(inputs)))
}

function encodeInputs(inputs: CircuitInputs): Uint8Array {
  const { secret, limit, messageId, path, x, externalNullifier } = inputs
  const words = (...values: (bigint | number)[]): Uint8Array[] =>
    values.map((value) => toLittleEndian(value))
  const depth = toLittleEndian(path.length, 8)
  return concatBytes(
    ...words(secret, limit, messageId),
    depth,
    ...words(...path),
    depth,
    Uint8Array.from(toSides(inputs)),
    ...words(x, externalNullifier)
  )
}

function decodeProof(bytes: Uint8Array): Proof {
  const word = (index: number): bigint =>
    fromLittleEndian(bytes.subarray(128 + 32 * index, 160 + 32 * index))
  return { proof: bytes.slice(0, 128), root: word(0), x: word(2), y: word(3), nullifier: word(4) }
}
