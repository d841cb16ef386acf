import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { gunzipSync } from 'node:zlib'
import { parseTar } from 'nanotar'
import { messageOf } from '../errors.ts'
import { assertHash, type KnownFile } from '../files.ts'

export const CRATE_VERSION = '2.0.2'
const RESOURCES = 'resources/tree_depth_20'
const MAX_BYTES = 64 * 2 ** 20
const MANIFEST = `[package]
name = "fetch-rln"
version = "0.0.0"
edition = "2021"
[lib]
path = "lib.rs"
[workspace]
[dependencies]
rln = { version = "=${CRATE_VERSION}", default-features = false }
`

/** Lets cargo download the crate, from the registry that the user has set up, and returns its folder. Nothing is compiled. */
export async function fetchCrate(): Promise<string> {
  const project = await mkdtemp(join(tmpdir(), 'waku-light-rln-'))
  const manifest = join(project, 'Cargo.toml')
  try {
    await writeFile(manifest, MANIFEST)
    const { stdout } = await promisify(execFile)(
      'cargo',
      ['metadata', '--quiet', '--format-version=1', '--manifest-path', manifest],
      { maxBuffer: MAX_BYTES }
    )
    const { packages } = JSON.parse(stdout) as {
      packages: { name: string; manifest_path: string }[]
    }
    return dirname(packages.find(({ name }) => name === 'rln')?.manifest_path ?? manifest)
  } catch (cause) {
    throw new Error(
      `could not fetch the crate with cargo: ${messageOf(cause)}\nInstall Rust, or download rln-${CRATE_VERSION}.crate from crates.io and pass it with --crate.`,
      { cause }
    )
  } finally {
    await rm(project, { recursive: true })
  }
}

/** Reads a file from the crate, packed or unpacked, and checks its hash. */
export async function readResource(
  crate: string,
  file: KnownFile
): Promise<Uint8Array<ArrayBuffer>> {
  const path = `${RESOURCES}/${file.name}`
  try {
    const bytes = (await stat(crate)).isDirectory()
      ? await readFile(join(crate, path))
      : unpack(await readFile(crate), path)
    await assertHash(file, bytes)
    return bytes
  } catch (cause) {
    throw new Error(`${crate} is not a valid rln ${CRATE_VERSION} crate: ${messageOf(cause)}`, {
      cause
    })
  }
}

function unpack(archive: Uint8Array, path: string): Uint8Array<ArrayBuffer> {
  const entries = parseTar(new Uint8Array(gunzipSync(archive, { maxOutputLength: MAX_BYTES })))
  const data = entries.find(({ name }) => name.endsWith(path))?.data
  if (data === undefined) {
    throw new Error(`${path} is missing from the archive`)
  }
  return new Uint8Array(data)
}
