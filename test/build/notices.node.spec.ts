import { runInNewContext } from 'node:vm'
import { expect } from 'chai'
import { build } from 'esbuild'
import { formatNotices, listBundledPackages, toLegalComment } from '../../scripts/lib/notices.js'
import { withFiles } from './with-files.ts'

const MIT = 'Copyright (c) Ada\n\nPermission is hereby granted to all.'

/** Returns the files of an installed package. */
function installed(name: string, license: unknown, files: Record<string, string> = {}) {
  const all = {
    'package.json': JSON.stringify({ name, version: '1.0.0', license }),
    'index.js': 'run()',
    ...files
  }
  return Object.entries(all).map(([file, text]) => [`node_modules/${name}/${file}`, text] as const)
}

/** Returns the notices for a bundle of these packages. */
function noticesOf(...packages: ReturnType<typeof installed>[]): Promise<string> {
  const files = Object.fromEntries(packages.flat())
  return withFiles(files, async (folder) => {
    const imports = Object.keys(files).filter((file) => file.endsWith('.js'))
    const { metafile } = await build({
      absWorkingDir: folder,
      stdin: {
        contents: imports.map((file) => `import './${file}'`).join('\n'),
        resolveDir: folder
      },
      bundle: true,
      write: false,
      metafile: true
    })
    return formatNotices(listBundledPackages(metafile, folder))
  })
}

describe('the notices of a bundle', () => {
  it('merge texts that differ only in white space', async () => {
    const notices = await noticesOf(
      installed('one', 'MIT', { LICENSE: MIT }),
      installed('@scope/two', '(GPL-3.0 OR MIT)', { 'license.md': MIT.replaceAll('\n', '\r\n ') })
    )
    expect(notices).to.include(`@scope/two 1.0.0, (GPL-3.0 OR MIT)\none 1.0.0, MIT\n\n${MIT}`)
    expect(notices.match(/Ada/g)).to.have.length(1)
  })

  it('have the Apache licence and the NOTICE file of a package', async () => {
    const notices = await noticesOf(installed('one', 'Apache-2.0', { NOTICE: 'Made by Ada' }))
    expect(notices).to.include('Made by Ada').and.include('END OF TERMS AND CONDITIONS')
  })

  it('have the copyright and the terms of code that a package has taken from others', async () => {
    const code = '/**\n * Copyright Grace\n * MIT licence\n */\nrun()'
    const notices = await noticesOf(installed('one', 'Apache-2.0', { 'index.js': code }))
    expect(notices).to.include('Copyright Grace\nMIT licence\n\nPermission is hereby granted')
  })

  for (const [title, license, files, reason] of [
    ['no licence', undefined, { LICENSE: MIT }, 'is not one of'],
    ['a licence that asks for more than a notice', 'GPL-3.0', { LICENSE: MIT }, 'is not one of'],
    ['a second licence', '(MIT OR Apache-2.0 OR ISC) AND GPL-3.0', {}, 'is not one of'],
    ['no licence file', 'MIT', {}, 'no file with the text'],
    ['only the name of its licence', 'MIT', { LICENSE: 'MIT' }, 'no file with the text']
  ] as const) {
    it(`refuse a package with ${title}`, async () => {
      const outcome = await noticesOf(installed('one', license, files)).catch(String)
      expect(outcome).to.include('Cannot bundle one 1.0.0').and.include(reason)
    })
  }

  it('cannot end their comment, or a script element', () => {
    const comment = toLegalComment('src/**/*.js */ fail() </SCRIPT> <!-- *')
    expect(runInNewContext(`${comment}1 + 1`)).to.equal(2)
    expect(comment).not.to.match(/<\/script|<!--/i)
  })
})
