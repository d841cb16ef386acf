import { spawnSync } from 'node:child_process'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { COMMANDS, type CommandName, FLAGS } from '../../src/cli/flags.ts'
import { formatHelp } from '../../src/cli/help.ts'
import { escapeControls } from '../../src/cli/terminal.ts'
import { cleanUp, command, createFolder, TOPIC } from './command.ts'

/** No test here gets as far as connecting. */
const NODE = ['--node', 'ws://127.0.0.1:2']

describe('waku-light: usage', () => {
  afterEach(cleanUp)

  const WRONG: readonly (readonly [args: string[], named: string])[] = [
    [[], 'specify a command'],
    [['publish'], 'unknown command "publish"'],
    [['sub', TOPIC, '--nodes', 'x'], 'unknown flag --nodes; did you mean --node?'],
    [['sub', TOPIC, '--\x1b[2J'], 'unknown flag --\\u001b[2J'],
    [['pub', TOPIC, '-5', ...NODE], 'put -- before'],
    [['pub', TOPIC, '—ephemeral', ...NODE], 'did you mean --ephemeral?'],
    [['pub', TOPIC, 'hi', '–node=x'], '–node starts with a typographic dash; did you mean --node?'],
    [['sub', TOPIC, '--node'], '--node needs a value'],
    [['sub', TOPIC, '--node', '--json'], '--node needs a value'],
    [['sub', TOPIC, '--json=no', ...NODE], '--json does not take a value'],
    [['sub', TOPIC, '--since', '2h', ...NODE], 'sub does not accept --since'],
    [['sub', TOPIC, '--count', '0', ...NODE], '--count must be'],
    [['sub', TOPIC, '--timeout', '5', ...NODE], '--timeout must be'],
    [['sub', TOPIC], 'specify a node with --node'],
    [['sub', ...NODE], 'sub needs a topic'],
    [['sub', 'lobby', ...NODE], 'the topic "lobby" must start with "/" and have the form'],
    [['sub', TOPIC, '--node', 'https://localhost'], '--node https://localhost'],
    [['sub', TOPIC, '--network', 'mars'], '--network must be one of'],
    [['sub', TOPIC, '--shard-count', '8', ...NODE], '--shard-count requires --cluster-id'],
    [['sub', TOPIC, '--shard', '1024', ...NODE], '--shard must be'],
    [
      ['sub', TOPIC, '--cluster-id', '1', '--pubsub-topic', '/waku/2/rs/2/0', ...NODE],
      '--pubsub-topic is in cluster 2'
    ],
    [['pub', TOPIC, 'two', 'words', ...NODE], 'quote the payload'],
    [['pub', TOPIC, 'app.log', '--lines', ...NODE], 'to publish a file, use < FILE'],
    [['pub', TOPIC, 'caf\ufffd', ...NODE], 'standard input'],
    [['pub', '/app/1/caf\ufffd/plain', 'hi', ...NODE], 'is not valid UTF-8'],
    [['history', TOPIC, '--since', '2026-02-30', ...NODE], '--since must be'],
    [['history', TOPIC, '--since', '2026-05-01', '12:00', 'CST', ...NODE], 'the UTC offset of CST'],
    [['history', TOPIC, '--since', '1h', '--since', '2h', ...NODE], '--since was passed twice'],
    [['history', TOPIC, '--since', '1h', '--until', '2h', ...NODE], '--until must be later'],
    [['history', TOPIC, '--limit', '1', '--last', '1', ...NODE], '--limit and --last'],
    [['check'], 'specify a node'],
    [['check', '/ip4/127.0.0.1/udp/2/quic-v1'], 'not a WebSocket or TCP'],
    [['check', 'ws://127.0.0.1:2', '--origin', 'app.example'], '--origin must be'],
    [['check', 'ws://127.0.0.1:2', '#', 'ws://127.0.0.1:3'], 'contains a comment marker'],
    [['check', '# ws://127.0.0.1:2'], 'specify a node']
  ]
  for (const [args, named] of WRONG) {
    it(`refuses ${JSON.stringify(args.join(' '))} in one line`, async () => {
      const { code, stdout, stderr } = await command(args)
      expect(stderr)
        .to.match(/^waku-light: .*\n$/)
        .and.include(named)
      expect({ code, stdout }).to.deep.equal({ code: 2, stdout: '' })
    })
  }

  it('refuses an ENR as a node without advising an option of the library', async () => {
    const { code, stderr } = await command(['sub', TOPIC, '--node', 'enr:-abc'])
    expect(stderr)
      .to.match(/^waku-light: cannot use --node .*cannot be dialed\. Use wss:\/\/HOST:PORT/)
      .and.not.include('dnsList')
    expect(code).to.equal(2)
  })

  it('prints its version, and help for each command', async () => {
    const { version } = JSON.parse(readFileSync('package.json', 'utf8'))
    expect(await command(['--version'])).to.deep.equal({
      code: 0,
      stdout: `${version}\n`,
      stderr: ''
    })
    expect((await command(['--help'])).stdout).to.match(/check[^]*pub[^]*sub[^]*history/)
    const { code, stdout } = await command(['history', '-h'])
    expect(code).to.equal(0)
    expect(stdout).to.include('--since TIME').and.not.include('--publish')
  })

  const findFlags = (text: string): string[] => [...new Set(text.match(/(?<=[ `]--)[a-z][a-z-]*/g))]

  it('has every flag in the help, and no others', () => {
    const names = Object.keys(COMMANDS) as CommandName[]
    expect(findFlags(names.flatMap(formatHelp).join('\n'))).to.have.members(Object.keys(FLAGS))
  })

  it('has every flag that the guide names', () => {
    const named = findFlags(readFileSync('docs/more/command.md', 'utf8'))
    expect(named).to.include('node')
    expect([...Object.keys(FLAGS), 'no']).to.include.members(named)
  })

  it('escapes every control character so that JSON keeps its meaning, and leaves other text alone', () => {
    const range = (from: number, to: number): number[] =>
      Array.from({ length: to - from + 1 }, (_, index) => from + index)
    const text = String.fromCharCode(
      ...range(0, 0x1f),
      ...range(0x7f, 0x9f),
      ...range(0x2028, 0x202e),
      ...range(0x2066, 0x2069),
      0x61c,
      0x200e,
      0x200f
    )
    expect(escapeControls(text)).to.match(/^[ -~]+$/)
    expect(JSON.parse(escapeControls(JSON.stringify(text)))).to.equal(text)
    expect(escapeControls('é 日本 שלום 👩‍👧')).to.equal('é 日本 שלום 👩‍👧')
  })

  it('says so if it was not built, or Node.js is too old', () => {
    const folder = createFolder()
    cpSync('cli.js', join(folder, 'cli.mjs'))
    writeFileSync(
      join(folder, 'old.cjs'),
      "Object.defineProperty(process.versions, 'node', { value: '24.22.3' })"
    )
    const start = (...args: string[]) =>
      spawnSync(process.execPath, [...args, 'cli.mjs'], { cwd: folder, encoding: 'utf8', env: {} })
    expect(start()).to.include({
      status: 1,
      stderr:
        'waku-light: dist/ is missing. In a checkout of the repository, run `npm run build` first.\n'
    })
    expect(start('--require=./old.cjs')).to.include({
      status: 1,
      stderr: 'waku-light: Node.js 26 or newer is required, but you are running 24.22.3\n'
    })
  })
})
