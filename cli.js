#!/usr/bin/env node
// The library is imported after the version check, because an old Node.js could fail to load it.
import { existsSync } from 'node:fs'

const main = new URL('./dist/cli/main.js', import.meta.url)

function fail(message) {
  console.error(`waku-light: ${message}`)
  process.exit(1)
}

if (Number.parseInt(process.versions.node, 10) < 26) {
  fail(`Node.js 26 or newer is required, but you are running ${process.versions.node}`)
}
if (!existsSync(main)) {
  fail('dist/ is missing. In a checkout of the repository, run `npm run build` first.')
}
import(main.href)
  .then((module) => module.main(process.argv.slice(2)))
  .catch((error) => fail(error.message))
