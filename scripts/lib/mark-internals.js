// Editors offer `@internal` names like any other. Programs that use one must still compile, so the
// declarations keep it and mark it as deprecated, which makes editors strike it through.
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** Goes on the same line as `@internal`, so that the declaration maps stay correct. */
const NOTICE = '@deprecated Not part of the public API.'

/**
 * Adds `@deprecated` to each `@internal` comment in a package's built declarations.
 * @param {string} folder
 * @returns {void}
 */
export function markInternals(folder) {
  const dist = join(folder, 'dist')
  for (const file of globSync('**/*.d.ts', { cwd: dist })) {
    const text = readFileSync(join(dist, file), 'utf8')
    const marked = text.replace(/\/\*\*[^]*?\*\//g, markComment)
    if (marked !== text) writeFileSync(join(dist, file), marked)
  }
}

/**
 * @param {string} comment
 * @returns {string}
 */
function markComment(comment) {
  return /\s@deprecated\b/.test(comment)
    ? comment
    : comment.replace(/(?<=\s)@internal\b/, `${NOTICE} $&`)
}
