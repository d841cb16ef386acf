import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { messageOf } from '../errors.ts'
import { assertHash, FILES, type KnownFile } from '../files.ts'
import { CRATE_VERSION, fetchCrate, readResource } from './crate.ts'
import { toZkey } from './zkey.ts'

const USAGE = `Usage: waku-light-rln FOLDER [--crate FILE]

Writes the files that createProver needs into FOLDER, such as public/rln.
The proving key and the circuit come from the rln ${CRATE_VERSION} crate, which is downloaded with cargo.

  --crate FILE  use a local rln-${CRATE_VERSION}.crate or its unpacked folder instead of downloading it

Check the licence of these files before you serve them: see waku-light-rln/README.md#install`

const CRATE_KEY: KnownFile = {
  name: 'rln_final.arkzkey',
  bytes: 3_405_784,
  sha256: '4736d28be856af6a739e1d5e9bebb69fd17f476a57cf4ad86375ed6cfda9827a'
}

/** Runs the command, and returns its exit code. */
export async function main(args: string[]): Promise<number> {
  try {
    const { values, positionals } = parseArgs({
      args,
      allowPositionals: true,
      options: { crate: { type: 'string' }, help: { type: 'boolean', short: 'h' } }
    })
    const [folder] = positionals
    if (values.help) {
      process.stdout.write(`${USAGE}\n`)
      return 0
    }
    if (!folder || positionals.length > 1) {
      throw new Error(USAGE)
    }
    await writeFiles(folder, values.crate ?? (await fetchCrate()))
    process.stdout.write(
      `Wrote the prover's files to ${folder}. Pass that folder to createProver() as the \`files\` option.\n`
    )
    return 0
  } catch (error) {
    process.stderr.write(`${messageOf(error)}\n`)
    return 1
  }
}

/** Writes nothing unless every hash is right. */
export async function writeFiles(folder: string, crate: string): Promise<void> {
  const program = new URL(import.meta.resolve('@waku/zerokit-rln-wasm/rln_wasm_bg.wasm'))
  const files = [
    [FILES.key, toZkey(await readResource(crate, CRATE_KEY))],
    [FILES.graph, await readResource(crate, FILES.graph)],
    [FILES.program, await readFile(program)]
  ] as const
  await Promise.all(files.map(([file, bytes]) => assertHash(file, bytes)))
  await mkdir(folder, { recursive: true })
  await Promise.all(files.map(([{ name }, bytes]) => writeFile(join(folder, name), bytes)))
}
