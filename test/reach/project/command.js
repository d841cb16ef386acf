// Runs the installed command at a service node.
import { equal, match } from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { createServiceNode } from 'waku-light-service-node'

const serviceNode = await createServiceNode({ clusterId: 66, shardCount: 8, standalone: true })
const env = { ...process.env, WAKU_LIGHT_NODE: serviceNode.multiaddrs.join(',') }
const start = (...args) => promisify(execFile)('node_modules/.bin/waku-light', args, { env })
const topic = '/reach/1/command/plain'

const version = await promisify(execFile)('npx', ['--no', '--', 'waku-light', '--version'])
match(version.stdout, /^\d+\.\d+\.\d+/)
match((await start('check', '--publish')).stdout, /The node works\.\n$/)
const listening = start('sub', topic, '--count', '1')
await Promise.race([
  listening,
  new Promise((resolve) =>
    listening.child.stderr.on('data', (text) => /listening/.test(text) && resolve())
  )
])
match((await start('pub', topic, 'hello')).stdout, /^published /)
equal((await listening).stdout, 'hello\n')
equal((await start('history', topic, '--since', '1h')).stdout, 'hello\n')

await serviceNode.close()
