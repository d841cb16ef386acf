#!/usr/bin/env node
// This file must also run on old versions of Node.js, so it uses old syntax and only built-in modules. On a version that is too old
// for libp2p, it starts again with the Node.js that the project has installed as a dependency, if there is one.
import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { constants } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const version = process.versions.node.split('.').map(Number)
const main = new URL('./dist/cli/main.js', import.meta.url)

function fail(message) {
  console.error('waku-light: ' + message)
  process.exit(1)
}

function findLockedNode() {
  const isWindows = process.platform === 'win32'
  const system = (isWindows ? 'win' : process.platform) + '-' + process.arch
  const name = (system === 'darwin-arm64' ? 'node-bin-' : 'node-') + system
  try {
    const root = dirname(createRequire(import.meta.url).resolve(name + '/package.json'))
    const file = join(root, 'bin', isWindows ? 'node.exe' : 'node')
    return existsSync(file) ? file : undefined
  } catch (_error) {
    return undefined
  }
}

function restart(node) {
  const args = [fileURLToPath(import.meta.url)].concat(process.argv.slice(2))
  const env = Object.assign({}, process.env, { WAKU_LIGHT_RESTARTED: '1' })
  const child = spawn(node, args, { stdio: 'inherit', env: env })
  const signals = ['SIGINT', 'SIGTERM']
  signals.forEach(function (signal) {
    process.on(signal, function () {
      child.kill(signal)
    })
  })
  child.on('error', function (error) {
    fail(error.message)
  })
  child.on('exit', function (code, signal) {
    if (signals.includes(signal)) {
      process.removeAllListeners(signal).kill(process.pid, signal)
    }
    process.exit(code === null ? 128 + constants.signals[signal] : code)
  })
}

if (version[0] < 22 || (version[0] === 22 && version[1] < 13)) {
  const node = process.env.WAKU_LIGHT_RESTARTED === undefined ? findLockedNode() : undefined
  if (node === undefined) {
    fail('Node.js 22.13 or newer is required, but you are running ' + process.versions.node)
  } else {
    restart(node)
  }
} else if (existsSync(main)) {
  import(main.href)
    .then(function (module) {
      return module.main(process.argv.slice(2))
    })
    .catch(function (error) {
      fail(error.message)
    })
} else {
  fail('dist/ is missing. In a checkout of the repository, run `npm run build` first.')
}
