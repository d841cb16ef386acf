// Builds dist/waku-light.min.js, for pages without a bundler. Users copy only this file, so it contains the licences of all its code.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { formatNotices, listBundledPackages, readPackage, toLegalComment } from './notices.js'
import { root } from './package.js'

export async function buildSingleFile() {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: ['dist/bundle.js'],
    bundle: true,
    minify: true,
    format: 'esm',
    target: 'es2022',
    legalComments: 'none',
    write: false,
    metafile: true
  })
  const notices = formatNotices([readPackage(root), ...listBundledPackages(metafile)])
  writeFileSync(join(root, 'dist/waku-light.min.js'), toLegalComment(notices) + outputFiles[0].text)
}
