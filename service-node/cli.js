#!/usr/bin/env node
// This file must also run on old versions of Node.js, so it uses old syntax and only built-in modules. libp2p needs 22.13. On an older
// version, this script restarts itself with the Node.js that is installed as a dependency of the project, if there is one.
import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const NEEDED = [22, 13]

function isRecent(version) {
  const parts = version.split('.').map(Number)
  return parts[0] > NEEDED[0] || (parts[0] === NEEDED[0] && parts[1] >= NEEDED[1])
}

function lockedNode() {
  const system = (process.platform === 'win32' ? 'win' : process.platform) + '-' + process.arch
  const name = (system === 'darwin-arm64' ? 'node-bin-' : 'node-') + system
  try {
    const root = dirname(createRequire(import.meta.url).resolve(name + '/package.json'))
    const file = join(root, 'bin', process.platform === 'win32' ? 'node.exe' : 'node')
    return existsSync(file) ? file : undefined
  } catch (_error) {
    return undefined
  }
}

function restart(node) {
  const args = process.execArgv.concat([fileURLToPath(import.meta.url)], process.argv.slice(2))
  const env = Object.assign({}, process.env, { WAKU_LIGHT_NODE_RESTARTED: '1' })
  const child = spawn(node, args, { stdio: 'inherit', env: env })
  const signals = ['SIGINT', 'SIGTERM']
  signals.forEach(function (signal) {
    process.on(signal, function () {
      child.kill(signal)
    })
  })
  child.on('error', function (error) {
    console.error(error.message)
    process.exit(1)
  })
  child.on('exit', function (code) {
    process.exit(code === null ? 1 : code)
  })
}

if (isRecent(process.versions.node)) {
  import('./dist/cli/main.js')
    .then(function (module) {
      return module.main(process.argv.slice(2))
    })
    .catch(function (error) {
      const isUnbuilt =
        error !== null && typeof error === 'object' && error.code === 'ERR_MODULE_NOT_FOUND'
      if (isUnbuilt && error.message.indexOf("package 'waku-light'") !== -1) {
        console.error(
          'waku-light-service-node requires waku-light. Install the waku-light tarball that was built together with this package'
        )
        process.exit(1)
      }
      console.error(
        isUnbuilt
          ? error.message + '\nIf this is a checkout of the repository, run `npm run build` first.'
          : error
      )
      process.exit(1)
    })
} else {
  const node = process.env.WAKU_LIGHT_NODE_RESTARTED === undefined ? lockedNode() : undefined
  if (node === undefined) {
    console.error(
      'waku-light-service-node needs Node.js ' +
        NEEDED.join('.') +
        ' or newer, but this is ' +
        process.versions.node
    )
    process.exit(1)
  } else {
    restart(node)
  }
}
