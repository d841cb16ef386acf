// Builds the example chat for the website.
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { build, type Rolldown } from 'vite'
import { formatNotices, listBundledPackages, readPackage } from './notices.js'

/** Writes the page into a folder, and beside it `LICENSES.txt` for all the code that it contains. */
export async function buildExamplePage(folder: string): Promise<void> {
  const { output } = (await build({
    root: 'examples/chat',
    base: './',
    logLevel: 'error',
    build: { outDir: resolve(folder), emptyOutDir: true }
  })) as Rolldown.RolldownOutput
  const modules = output.flatMap((file) =>
    file.type === 'chunk' ? Object.entries(file.modules) : []
  )
  const inputs = Object.fromEntries(
    modules.map(([file, { renderedLength }]) => [file, { bytesInOutput: renderedLength }])
  )
  const packages = [readPackage('.'), ...listBundledPackages({ outputs: { page: { inputs } } })]
  writeFileSync(join(folder, 'LICENSES.txt'), formatNotices(packages))
}
