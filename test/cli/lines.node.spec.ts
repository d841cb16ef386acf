import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { expect } from 'chai'
import { createKey, formatKey } from 'waku-light/encryption'
import { findPort } from '../../scripts/lib/ports.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { closedPort } from '../node/helpers/raw-server.ts'
import { cleanUp, command, createFolder, parseLines, start, startNode, TOPIC } from './command.ts'
import { startAnswering, startLosingFirstMessage } from './scripted-service.ts'

function startLines(node: string, args: string[] = [], environment = {}) {
  const stdin = new PassThrough()
  const running = start(['pub', TOPIC, '--lines', '--json', '-n', node, ...args], {
    openStdin: () => stdin,
    ...environment
  })
  const results = (): string[] =>
    parseLines(running.output.stdout).map(({ line, status }) => `${line} ${status}`)
  const hasResults = (count: number) => waitFor(`${count} results`, () => results().length >= count)
  return { ...running, stdin, results, hasResults }
}

async function readHistory(url: string, env = {}): Promise<string> {
  return (await command(['history', TOPIC, '-n', url], { env })).stdout
}

describe('waku-light pub --lines', () => {
  afterEach(cleanUp)

  it('publishes each line as it comes, in order and encrypted, and goes on after a long one', async () => {
    const { url } = await startNode()
    const env = { WAKU_LIGHT_KEY: formatKey(createKey()) }
    const { stdin, results, hasResults, ended } = startLines(url, [], { env })
    stdin.write('\ufeffsame\r\nsame\r\n\r\nha')
    await hasResults(2)
    stdin.write(`lf\n${'x'.repeat(152_500)}\n${'x'.repeat(200_000)}`)
    await hasResults(5)
    stdin.end('x\nlast')
    const { code, stderr } = await ended
    expect(results()).to.deep.equal([
      '1 published',
      '2 published',
      '4 published',
      '5 failed',
      '6 failed',
      '7 published'
    ])
    expect(stderr).to.match(/line 5: failed.*\n.*line 6: failed.*limit.*\n.*4 published, 2 failed/)
    expect(code).to.equal(1)
    expect(await readHistory(url, env)).to.equal('same\nsame\nhalf\nlast\n')
  })

  it('stops at a line that is not UTF-8, with or without a key', async () => {
    for (const env of [{}, { WAKU_LIGHT_KEY: formatKey(createKey()) }]) {
      const { url } = await startNode()
      const { stdin, ended } = startLines(url, [], { env })
      stdin.write(Buffer.from('caf\xc3', 'latin1'))
      stdin.end(Buffer.from('\xa9\n\ncafé\nfour\n', 'latin1'))
      const { code, stderr } = await ended
      expect(stderr).to.match(
        /line 3 is not valid UTF-8; convert .*; nothing after line 1 was sent/
      )
      expect([code, await readHistory(url, env)]).to.deep.equal([1, 'café\n'])
    }
  })

  it('reads little ahead of the network, and says how far it got after Ctrl-C', async () => {
    const { url, service } = await startNode()
    let bytes = 0
    const endless = new Readable({
      read() {
        bytes += 50_000
        this.push('123456789\n'.repeat(5_000))
      }
    })
    const running = startLines(url, ['--ephemeral'], { openStdin: () => endless })
    await running.hasResults(20)
    running.interrupt()
    const { code, stderr } = await running.ended
    expect(stderr).to.include(`interrupted; nothing after line ${running.results().length} was`)
    expect([code, service.messageCount()]).to.deep.equal([130, 0])
    expect(bytes).to.be.below(2_000_000)
  })

  it('stops at a 403 while the input is open, but not at a message that the node dislikes', async () => {
    const forbidden = startLines(await startAnswering({ statusCode: 403, statusDesc: 'no' }))
    forbidden.stdin.write('one\ntwo\n')
    expect((await forbidden.ended).stderr).to.include('nothing after line 1 was sent')
    expect([(await forbidden.ended).code, ...forbidden.results()]).to.deep.equal([1, '1 failed'])
    const picky = startLines((await startNode({ maxMessageBytes: 1_000 })).url)
    picky.stdin.end(`${'x'.repeat(2_000)}\ntwo\n`)
    expect([(await picky.ended).code, ...picky.results()]).to.deep.equal([
      1,
      '1 failed',
      '2 published'
    ])
  })

  it('fails if its input breaks or its time ends, and succeeds without input [slow]', async () => {
    const { url } = await startNode()
    const broken = startLines(url)
    broken.stdin.write('one\nhalf')
    await broken.hasResults(1)
    broken.stdin.destroy(new Error('EIO'))
    expect(await broken.ended).to.include({
      code: 1,
      stderr: 'waku-light: EIO; nothing after line 1 was sent\n'
    })
    expect(await startLines(url, ['--timeout', '300ms']).ended).to.include({ code: 1 })
    expect(await command(['pub', TOPIC, '--lines', '-n', url])).to.include({ code: 0, stdout: '' })
  })

  it('ends with 3 if a line may be published [slow]', async () => {
    const lonely = startLines((await startNode({ standalone: false })).url)
    lonely.stdin.end('one\n')
    expect([(await lonely.ended).code, ...lonely.results()]).to.deep.equal([3, '1 unknown'])
  })

  it('waits for a node that restarts [slow]', async () => {
    const database = join(createFolder(), 'node.sqlite')
    const listen = [`/ip4/127.0.0.1/tcp/${await findPort()}/ws`]
    const { service, url } = await startNode({ database, listen })
    const running = startLines(url, [], { patienceMs: 0 })
    running.stdin.write('before\n')
    await running.hasResults(1)
    await service.close()
    running.stdin.write('during\nafter\n')
    await running.says('line 2: will retry')
    await startNode({ database, listen })
    await running.hasResults(3)
    running.stdin.end()
    expect(await running.ended).to.include({ code: 0 })
    expect(await readHistory(url)).to.equal('before\nduring\nafter\n')
  })

  it('sends a lost line again while the first node is down [slow]', async () => {
    const down = `ws://127.0.0.1:${await closedPort()}`
    const { address, timestamps } = await startLosingFirstMessage()
    const running = startLines(down, ['-n', address])
    running.stdin.end('one\n')
    expect([(await running.ended).code, ...running.results()]).to.deep.equal([0, '1 published'])
    expect(timestamps.size).to.equal(2)
  })

  it('gives up on a failing node once the input has ended [slow]', async () => {
    const address = await startAnswering({ statusCode: 500, statusDesc: 'broken' })
    const running = startLines(address, [], { patienceMs: 0 })
    running.stdin.end('one\ntwo\n')
    const { code, stderr } = await running.ended
    expect(stderr).to.match(/broken\n.*giving up; nothing after line 1 was sent/)
    expect([code, ...running.results()]).to.deep.equal([1, '1 failed'])
  })
})
