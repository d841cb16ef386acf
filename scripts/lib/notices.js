// Collects the licences of the packages that have code in a bundle.
import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { root } from './package.js'

/** Licences that ask only for their own text, which names the copyright holder and so must come from the package. */
const PERMISSIVE = ['MIT', 'ISC', '0BSD', 'BSD-2-Clause', 'BSD-3-Clause']
/** Tells the text of such a licence from a link to it. */
const GRANT = /Permission is hereby granted|Permission to use|Redistribution and use/
const LICENCE_FILE = /^(licen[cs]e|copying|notice)/i
/** Comments that start a line. Consecutive line comments count as one. */
const COMMENTS = /^[ \t]*\/\*[^]*?\*\/|(?:^[ \t]*\/\/.*\r?\n)+/gm

/** Returns the installed packages that have code in a bundle, each with the files that it has there. */
export function listBundledPackages(metafile, workingDir = root) {
  const packages = new Map()
  const inputs = Object.values(metafile.outputs).flatMap((output) => Object.entries(output.inputs))
  for (const [file, { bytesInOutput }] of inputs) {
    const folder = /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(file)?.[0]
    if (folder !== undefined && bytesInOutput > 0) {
      if (!packages.has(folder)) {
        packages.set(folder, readPackage(resolve(workingDir, folder)))
      }
      packages.get(folder).files.push(resolve(workingDir, file))
    }
  }
  return [...packages.values()]
}

export function readPackage(folder) {
  const { name, version, license } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  return { folder, license, title: `${name} ${version}, ${license}`, files: [] }
}

/** Returns each licence text once, below the packages that it applies to. Throws if a package has no usable licence. */
export function formatNotices(packages) {
  const notices = new Map()
  for (const one of packages) {
    for (const text of [...readLicences(one), ...one.files.flatMap(readCopyrightComments)]) {
      const words = text.trim().replace(/\s+/g, ' ')
      if (!notices.has(words)) {
        notices.set(words, { text: text.replace(/^\s*\n|\r|\s+$/g, ''), titles: new Set() })
      }
      notices.get(words).titles.add(one.title)
    }
  }
  const sections = [...notices.values()].map(
    ({ text, titles }) => `${[...titles].sort().join('\n')}\n\n${text}`
  )
  const intro = 'Each text below applies to code of the packages that are listed above it.'
  return `${[intro, ...sections].join(`\n\n${'='.repeat(80)}\n`)}\n`
}

/** Returns a comment that minifiers keep. The text can end neither the comment nor a script element around it. */
export function toLegalComment(text) {
  return `/*! @license\n${text.replaceAll('*/', '* /').replace(/<(?=\/script|!--)/gi, '< ')}*/\n`
}

/** Many packages have no licence file. Of those that offer the Apache licence, we take that one, because its text is the same for all. */
function readLicences({ folder, license, title }) {
  const texts = readdirSync(folder, { withFileTypes: true })
    .filter((entry) => !entry.isDirectory() && LICENCE_FILE.test(entry.name))
    .map(({ name }) => readFileSync(join(folder, name), 'utf8'))
  const choices = / AND /.test(license) ? [] : String(license).replace(/[()]/g, '').split(' OR ')
  if (choices.includes('Apache-2.0')) {
    return [...texts, readFileSync(join(root, 'LICENSE-APACHE'), 'utf8')]
  }
  if (!choices.some((choice) => PERMISSIVE.includes(choice))) {
    throw new Error(
      `Cannot bundle ${title}: its licence is not one of Apache-2.0, ${PERMISSIVE.join(', ')}. Do without the package, or check its terms and extend scripts/lib/notices.js.`
    )
  }
  if (!texts.some((text) => GRANT.test(text))) {
    throw new Error(
      `Cannot bundle ${title}: ${folder} has no file with the text of its licence. Use a version that has one, or do without the package.`
    )
  }
  return texts
}

/** A package can contain other people's code, whose notice is only a comment. If that just names the MIT licence, this adds its terms. */
function readCopyrightComments(file) {
  return (readFileSync(file, 'utf8').match(COMMENTS) ?? [])
    .filter((comment) => /\bcopyright\b/i.test(comment))
    .map((comment) => comment.replace(/\*\/$|^[ \t]*(\/\/|\/\*[*!]?|\*(?!\/)) ?/gm, '').trim())
    .map((text) => (/\bMIT\b/.test(text) && !GRANT.test(text) ? `${text}\n\n${mitTerms()}` : text))
}

function mitTerms() {
  const licence = readFileSync(join(root, 'LICENSE-MIT'), 'utf8')
  return licence.slice(licence.search(GRANT))
}
