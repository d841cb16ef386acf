#!/usr/bin/env node
// The node is imported after the version check, because an old Node.js could fail to load it.

function fail(message) {
  console.error(message)
  process.exit(1)
}

if (Number.parseInt(process.versions.node, 10) < 26) {
  fail(`waku-light-service-node needs Node.js 26 or newer, but this is ${process.versions.node}`)
}
import('./dist/cli/main.js')
  .then((module) => module.main(process.argv.slice(2)))
  .catch((error) => {
    if (error?.code !== 'ERR_MODULE_NOT_FOUND') {
      fail(error)
    }
    fail(
      error.message.includes("package 'waku-light'")
        ? 'waku-light-service-node requires waku-light. Install the waku-light tarball that was built together with this package'
        : `${error.message}\nIf this is a checkout of the repository, run \`npm run build\` first.`
    )
  })
