import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Writable } from 'node:stream'
import { promisify } from 'node:util'
import { expect } from 'chai'
import {
  cleanUp,
  command,
  createFolder,
  parseLines,
  start,
  startNode,
  startShell,
  TOPIC
} from './command.ts'
import { startWithHistory } from './scripted-service.ts'

/** More than `--last` keeps in memory. */
const COUNT = 7_000

describe('waku-light with a long history, and as a process [slow]', () => {
  let folder: string
  let env: Record<string, string>

  before(async () => {
    folder = createFolder()
    const database = join(folder, 'node.sqlite')
    const fill = [
      '--import=./scripts/use-sources.js',
      'test/cli/fill-archive.ts',
      database,
      `${COUNT}`,
      TOPIC
    ]
    await promisify(execFile)(process.execPath, fill)
    env = { WAKU_LIGHT_NODE: (await startNode({ database })).url }
  })

  after(cleanUp)

  it('ends quietly when the reader does', async () => {
    const { code, stdout, stderr } = await startShell(
      `waku history ${TOPIC} -q --json | head -n 1`,
      env
    ).ended
    expect({ code, stderr }).to.deep.equal({ code: 0, stderr: '' })
    expect(parseLines(stdout)).to.have.length(1)
  })

  it('ends sub quietly at the first message that nobody reads', async () => {
    const topic = '/app/1/head/json'
    const listening = startShell(`waku sub ${topic} | { head -n 1; exec <&-; echo gone >&2; }`, env)
    await listening.says('listening on')
    await command(['pub', topic, 'one'], { env })
    await listening.says('gone')
    await command(['pub', topic, 'two'], { env })
    const { code, stdout, stderr } = await listening.ended
    expect({ code, stdout }).to.deep.equal({ code: 0, stdout: 'one\n' })
    expect(stderr).to.match(/\ngone\n$/)
  })

  it('does not check a node around a proxy', async () => {
    const proxy = { NODE_USE_ENV_PROXY: '1', http_proxy: 'http://127.0.0.1:1', no_proxy: '' }
    const { code, stdout, stderr } = await startShell('waku check', { ...env, ...proxy }).ended
    expect({ code, stdout }).to.deep.equal({ code: 2, stdout: '' })
    expect(stderr).to.contain('would bypass')
  })

  it('flushes its output into a slow pipe', async () => {
    const line = `waku history ${TOPIC} --limit 500 | { read -r first; sleep 0.3; wc -l; }`
    expect(await startShell(line, env).ended).to.include({ code: 0, stdout: '499\n' })
  })

  it('dies of the signal after Ctrl-C, so that a loop of the shell ends too', async () => {
    const listening = startShell(`waku sub ${TOPIC}`, env)
    await listening.says('listening on')
    listening.interrupt()
    expect(await listening.ended).to.include({ code: 'SIGINT', stdout: '' })
  })

  it('reads no further while its reader waits, shows progress, and can be interrupted then', async () => {
    const stdout = new Writable({ write: () => undefined })
    const running = start(['history', TOPIC], { env, stdout, progressMs: 20 })
    await running.says('reached')
    const [, stuck] = /(\d+ messages so far, reached .*\n)/.exec(running.output.stderr)!
    await running.says(`${stuck}waku-light: ${stuck}waku-light: ${stuck}`)
    expect(Number.parseInt(stuck!)).to.be.at.most(100)
    running.interrupt()
    expect(await running.ended).to.include({ code: 130 })
  })

  it('prints more of the last messages than it keeps in memory', async () => {
    const read = async (...args: string[]) =>
      parseLines((await command(['history', TOPIC, '--json', ...args], { env })).stdout)
    const times = (await read('--last', '6500')).map(({ timestamp }) => BigInt(timestamp!))
    const newest = BigInt((await read('--last', '1'))[0]!.timestamp!)
    expect(times).to.deep.equal(
      Array.from({ length: 6_500 }, (_, index) => newest - BigInt(6_499 - index) * 1_000_000_000n)
    )
  })

  it('finds the last messages among many of one instant', async () => {
    const node = await startWithHistory(6_300, 0n)
    const read = async (...args: string[]) =>
      (await command(['history', TOPIC, '-n', node, ...args])).stdout.split('\n')
    const [first] = await read('--limit', '1')
    const last = await read('--last', '6299')
    expect(last.length - 1).to.equal(6_299)
    expect(last).to.not.include(first)
  })

  it('needs no more memory for 50,000 messages than for 10,000', async () => {
    const WAKU_LIGHT_NODE = await startWithHistory(50_000, 1n)
    const measure = async (flag: string, count: number): Promise<number> => {
      const MEMORY_FILE = join(folder, `${flag}${count}`)
      const line = `waku history ${TOPIC} --json ${flag} ${count} | wc -l`
      const ended = await startShell(line, { WAKU_LIGHT_NODE, MEMORY_FILE }).ended
      expect(ended, ended.stderr).to.include({ code: 0, stdout: `${count}\n` })
      return Number(readFileSync(MEMORY_FILE, 'utf8'))
    }
    const [baseline, forward, last] = await Promise.all([
      measure('--limit', 10_000),
      measure('--limit', 50_000),
      measure('--last', 50_000)
    ])
    expect(forward).to.be.below(baseline + 2.2e6)
    expect(last).to.be.below(baseline + 20e6)
  })
})
