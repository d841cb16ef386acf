import { createPrivateKey, generateKeyPairSync } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { inspect } from 'node:util'
import { expect } from 'chai'
import { type ServiceNodeOptions } from 'waku-light-service-node'
import { encodeWrongly } from '../../test/helpers/encodings.ts'
import { warningsOf } from '../../test/helpers/warnings.ts'
import { parseCommand, readTls } from '../src/cli/cli-options.ts'
import { loadKey } from '../src/input/key-file.ts'
import { resolveOptions } from '../src/input/resolve-options.ts'
import { assertGuarded } from '../src/input/restrictions.ts'
import { DEFAULT_OPTIONS } from '../src/options.ts'
import { runCli } from './helpers/cli.ts'
import { failureOf } from './helpers/failure.ts'
import { readFixture } from './helpers/fixtures.ts'
import { encodeMessage } from './helpers/messages.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'

const [cert, key] = [readFixture('cert.pem'), readFixture('key.pem')]
const PEM = { type: 'pkcs8', format: 'pem' } as const
const DATABASE = 'postgres://waku:hunter2@127.0.0.1:1/waku'
const [A, B] = ['/ip4/127.0.0.1/tcp/1/ws', '/ip4/127.0.0.1/tcp/2/ws']

describe('input as people type it', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  const locked = String(
    createPrivateKey(key).export({ ...PEM, cipher: 'aes-128-cbc', passphrase: 'hunter2' })
  )
  const otherType = String(generateKeyPairSync('ed25519').privateKey.export(PEM))
  const refused: Record<string, [ServiceNodeOptions, string]> = {
    'an empty database': [{ database: '' }, 'database is empty'],
    'a database of two quotes': [{ database: '""\r' }, 'database is empty'],
    'the settings of psql': [{ database: 'host=db password=hunter2' }, 'postgres://user'],
    'a line of an environment file': [{ database: `URL=${DATABASE}` }, 'postgres://user'],
    'a URL without its scheme': [{ database: DATABASE.slice(11) }, 'postgres://user'],
    'a slash in the password': [{ database: DATABASE.replace('hun', '1/hun') }, '%2F'],
    'an empty key file name': [{ keyFile: ' ' }, 'keyFile is empty'],
    'a path with a direction mark': [
      { keyFile: '\u2066/no/node.key\u2069' },
      'invisible character'
    ],
    'a new database with a comment': [{ database: '"a.db" # daily' }, 'ends in a comment'],
    'a new key file with a comment': [{ keyFile: 'a.key #see /etc/keys' }, 'ends in a comment'],
    'a comment right after a path': [{ database: 'a.db#daily' }, 'ends in a comment'],
    'a path that is commented out': [{ database: '# a.db' }, 'ends in a comment'],
    'applications that are all commented out': [{ applications: ['# a'] }, 'is empty'],
    'a public address without restrictions': [
      { listen: [A, '/ip4/0.0.0.0/tcp/0'], origins: ['https://a.example'] },
      'listen lets others reach this node, but anyone could'
    ],
    'a proxy without restrictions': [
      { trustedProxies: ['127.0.0.1'], requireContentTopics: true, budget: { messages: 1 } },
      '--application my-app --require-content-topics --budget-messages'
    ],
    'open as text': [{ open: 'false' as never }, 'true or false'],
    'an application with a direction mark': [{ applications: ['app\u2069'] }, 'invalid name'],
    'a retention of NaN': [{ retention: { maxCount: Number.NaN } }, 'To keep everything'],
    'a timeout that would fire at once': [{ requestTimeoutMs: 2 ** 31 }, '24 days'],
    'a subnet without its length': [
      { trustedProxies: ['10.0.0.0/'] },
      'invalid IP address or subnet'
    ],
    'an empty list of applications': [{ applications: [] }, 'applications is empty'],
    'an application that is not set': [{ applications: [undefined as never] }, 'is empty'],
    'a topic as an application': [{ applications: ['/app/1/a/json'] }, 'such as my-app'],
    'an origin without its scheme': [{ origins: ['app.example:8080'] }, 'https://app.example'],
    'an origin with a path': [{ origins: ['https://a.example/chat'] }, 'with no path'],
    'an origin with a wildcard': [{ origins: ['https://*.example'] }, 'with no path or wildcard'],
    'the node as an origin': [{ origins: ['wss://node.example'] }, "your page's scheme and host"],
    'a switch as text': [{ requireContentTopics: 'false' as never }, 'true or false'],
    'an authorize of null': [{ authorize: null as never }, 'must be a function'],
    'a budget without an amount': [{ budget: { periodMs: 1 } }, '`messages`, `bytes` or both'],
    'a budget of NaN': [{ budget: { messages: Number.NaN } }, 'budget.messages'],
    'a budget below one message': [{ budget: { bytes: 50 } }, 'largest message fits'],
    'a retention below one message': [{ retention: { maxBytes: 10 } }, 'at least 307200'],
    'no room for requests': [{ maxIncomingBytes: 0 }, 'positive integer'],
    'an address that is commented out': [{ listen: [`# ${A}`] }, 'listen is empty'],
    'an empty address': [{ listen: [''] }, 'listen is empty'],
    'wss without a certificate': [{ listen: [`${A}s`] }, 'requires a certificate'],
    'the key of another certificate': [
      { tls: { cert, key: readFixture('renewed-key.pem') } },
      'does not match'
    ],
    'a key of another type': [{ tls: { cert, key: otherType } }, 'does not match'],
    'a key with a passphrase': [{ tls: { cert, key: locked } }, 'is protected by a passphrase'],
    'key and certificate swapped': [{ tls: { cert: key, key: cert } }, 'Did you swap'],
    'a path in place of a certificate': [{ tls: { cert: 'cert.pem', key } }, 'complete PEM block']
  }
  for (const [name, [options, text]] of Object.entries(refused)) {
    it(`refuses ${name}`, async () => {
      const error = await failureOf(resources.node(options))
      expect(error).to.have.property('code', 'ERR_INVALID_ARGUMENT')
      expect(error.message).to.include(text).and.not.include('\n')
      expect(inspect(error)).to.not.include('hunter2')
    })
  }

  it('gives odd options the result of the clean ones', () => {
    const pairs: [ServiceNodeOptions, ServiceNodeOptions][] = [
      [{ database: `"${DATABASE}"\r\n` }, { database: DATABASE }],
      [{ database: DATABASE.replace('p', 'P') }, { database: DATABASE }],
      [{ database: `${DATABASE} # the main one` }, { database: DATABASE }],
      [{ database: 'sqlite://a.db' }, { database: 'a.db' }],
      [{ keyFile: "'a.key'\r" }, { keyFile: 'a.key' }],
      [{ peers: [`"${A}", "${B}"\n`] }, { peers: [A, B] }],
      [{ trustedProxies: ['10.0.0.1, ::1'] }, { trustedProxies: ['10.0.0.1', '::1'] }],
      [{ retention: { maxAgeMs: undefined } }, {}],
      [{ applications: ['a #not b'] }, { applications: ['a'] }],
      [{ applications: ['"/a/", b\r\n'] }, { applications: ['a', 'b'] }],
      [
        { tls: { cert: JSON.stringify(cert), key: key.replaceAll('\n', ' ') } },
        { tls: { cert, key } }
      ],
      [{ tls: { cert: key + cert, key: key + cert } }, { tls: { cert, key } }]
    ]
    for (const [odd, clean] of pairs) {
      expect(resolveOptions(odd)).to.deep.equal(resolveOptions(clean))
    }
  })

  it('gives odd arguments the result of the clean ones', () => {
    for (const [odd, clean] of Object.entries({
      '--standalone\r': '--standalone',
      '--sync=true --standalone=false': '--sync',
      '–cluster-id "7"\r': '--cluster-id 7',
      '--shard 1,2': '--shard 1 --shard 2',
      '--log-level=DEBUG': '--log-level debug',
      '--max-message-bytes 1MiB': '--max-message-bytes 1048576',
      '--retention-bytes 1.5GB': '--retention-bytes 1500000000',
      '--retention-bytes 2gib': '--retention-bytes 2147483648',
      '--budget-bytes "50MB/hour"': '--budget-bytes 50000000/60min',
      '--budget-messages 9/2days': '--budget-messages 9/48h',
      '--require-content-topics=true': '--require-content-topics',
      '--store-rate-limit 5/s': '--store-rate-limit 5/1s',
      [`--peer ${A},${B}\r`]: `--peer ${A} --peer ${B}`
    })) {
      expect(parseCommand(odd.split(' '))).to.deep.equal(parseCommand(clean.split(' ')))
    }
  })

  it('writes origins as browsers send them', () => {
    const given =
      'HTTPS://App.Example:443/, http://[::1]:80 http://bücher.example:81 tauri://Localhost'
    expect(resolveOptions({ origins: [given] }).origins).to.deep.equal([
      'https://app.example',
      'http://[::1]',
      'http://xn--bcher-kva.example:81',
      'tauri://localhost'
    ])
  })

  it('reads a budget from two flags, which need the same period', () => {
    expect(parseCommand(['--budget-messages=5000/1h', '--budget-bytes=50 MB / h']))
      .to.have.nested.property('options.budget')
      .that.deep.equals({ messages: 5000, bytes: 50_000_000, periodMs: 3_600_000 })
    expect(() => parseCommand(['--budget-messages=5/1m', '--budget-bytes=5MB/1h'])).to.throw('same')
    expect(() => parseCommand(['--budget-bytes=5MB'])).to.throw('such as 50MB/1h')
    for (const size of ['1,5GB', '10.000MB']) {
      expect(() => parseCommand([`--retention-bytes=${size}`])).to.throw('must be a size')
    }
  })

  it('names the right flag, and a peer id that is cut off', () => {
    expect(() => parseCommand([`--entry-node=${A}`])).to.throw('Did you mean --peer?')
    expect(() => parseCommand([`--staticnode=${A}`])).to.throw('Did you mean --peer?')
    expect(() => parseCommand(['--databse', 'a'])).to.throw('Did you mean --database?')
    expect(() => parseCommand(['--peer', `${A}/p2p/16Uiu2HA…`])).to.throw(
      'truncated or malformed peer id'
    )
  })

  it('prints no password that is in the wrong place [slow]', async () => {
    for (const args of [[DATABASE], ['--shard', DATABASE]]) {
      const { code, stderr } = await runCli(args)
      expect(code).to.equal(2)
      expect(stderr).to.not.include('hunter2')
    }
  })

  it('refuses an option that would be ignored or misread, and names the cure', () => {
    for (const [options, cure] of [
      [{ networkConfig: {} }, 'use clusterId, with shards or shardCount'],
      [{ authorise: () => false }, 'use authorize instead'],
      [{ databaseUrl: DATABASE }, 'use database instead'],
      [{ retention: { maxAge: 1 } }, /^retention.maxAge is not a known option.*maxAgeMs/],
      [{ rateLimits: { store: { perPeer: 5 } } }, 'rateLimits.store.perPeer must be { count'],
      [{ rateLimits: { store: { perPeer: { count: 5 } } } }, 'must have a count and a positive'],
      [{ retention: { maxCount: 0 } }, 'To keep everything'],
      [{ standalone: 'false' }, 'true or false'],
      [{ sync: 'false' }, 'true, false or'],
      [{ admin: { port: 0, host: ' ' } }, 'admin.host is empty'],
      [{ database: '$DATABASE' }, 'unexpanded environment variable'],
      [{ keyFile: 'ab'.repeat(32) }, 'or a private key'],
      [{ peers: [A, 'node2.example'] }, 'peers contains an invalid address'],
      [{ peers: [''] }, 'peers is empty'],
      [{ peers: [`${A} # first, ${B} # second`] }, 'Put comments on a separate line']
    ] as const) {
      expect(() => resolveOptions(options as object))
        .to.throw(cure as string)
        .that.includes({ code: 'ERR_INVALID_ARGUMENT' })
    }
    expect(resolveOptions({ ...DEFAULT_OPTIONS, unset: undefined } as object)).to.include({
      clusterId: DEFAULT_OPTIONS.clusterId
    })
  })

  it('keeps the rate limits that are not given, and obeys any size of the buffers', () => {
    const [perPeer, perAddress] = [1, Infinity].map((count) => ({ count, periodMs: 1000 }))
    const { lightPush, filter } = DEFAULT_OPTIONS.rateLimits
    const rateLimits = { lightPush: { perPeer, perService: undefined }, store: { perAddress } }
    expect(resolveOptions({ rateLimits }).rateLimits).to.deep.equal({
      lightPush: { ...lightPush, perPeer },
      store: {},
      filter
    })
    const MIB = 2 ** 20
    const sizes = [
      {},
      { maxMessageBytes: MIB },
      { maxMessageBytes: MIB, maxIncomingBytes: 64 * MIB }
    ]
    expect(sizes.map((one) => resolveOptions(one).maxIncomingBytes / MIB)).to.deep.equal([
      64, 384, 64
    ])
  })

  it('goes on using a file that is named after a variable', () => {
    const folder = process.cwd()
    process.chdir(resources.directory())
    try {
      writeFileSync('undefined', '')
      expect(resolveOptions({ database: 'undefined' })).to.include({ database: 'undefined' })
    } finally {
      process.chdir(folder)
    }
  })

  for (const [flag, value, expected] of [
    ['application', 'my-app', { applications: ['my-app'] }],
    ['origin', 'https://a.example', { origins: ['https://a.example'] }],
    ['trusted-proxy', '127.0.0.1', { trustedProxies: ['127.0.0.1'] }],
    ['listen', A, { listen: [A] }],
    ['peer', B, { peers: [B] }],
    ['shard', '3', { shards: [3] }]
  ] as const) {
    it(`skips any comment on a line of its own in --${flag}`, () => {
      for (const comment of [`# old, ${A}; "x"`, `  #${value}4`, '// https://b.example', '#']) {
        const text = `\ufeff${comment}\r\n${value}\r\n${comment}`
        const command = parseCommand([`--${flag}=${text}`, `--${flag}=${comment}`])
        expect(command.kind === 'run' && resolveOptions(command.options)).to.deep.include(expected)
      }
    })

    it(`ignores a comment at the end of --${flag}`, () => {
      const command = parseCommand([`--${flag}`, `${value} # checked`])
      expect(command.kind === 'run' && resolveOptions(command.options)).to.deep.include(expected)
      expect(resolveOptions({ applications: ['c#, #1'] }).applications).to.deep.equal(['c#', '#1'])
    })
  }

  it('ignores the peers that are commented out', async () => {
    const text = `# ${A}\n${B} // not ${A}\n  #${A}\r\n// or ${A}\n`
    const warnings = await warningsOf(() => {
      expect(resolveOptions({ peers: [text, `# ${A}`] }).peers).to.deep.equal([B])
      const command = parseCommand(['--peer', text])
      expect(command.kind === 'run' && command.options.peers).to.deep.equal([B])
    })
    expect(warnings).to.deep.equal([])
  })

  it('takes a directory with # in its name, and a file that has a comment in its name', async () => {
    const directory = `${resources.directory()}/app #2`
    const [keyFile, database] = [`${directory}/a.key # old`, `${directory}/a.db`]
    mkdirSync(directory)
    writeFileSync(keyFile, '')
    const warnings = await warningsOf(() =>
      expect(resolveOptions({ keyFile, database })).to.include({ keyFile, database })
    )
    expect(warnings).to.have.length(1)
  })

  it('lets others reach a node only if it is restricted or meant to be open', () => {
    const starts = (options: ServiceNodeOptions) => {
      try {
        assertGuarded(resolveOptions(options))
        return true
      } catch {
        return false
      }
    }
    const at = (host: string) => ({ listen: [`${host}/tcp/0/ws`] })
    const local = ['/ip4/127.0.0.2', '/ip6/::1', '/ip6/0:0:0:0:0:0:0:1', '/dns4/localhost']
    expect([{}, ...local.map(at)].filter((options) => !starts(options))).to.deep.equal([])
    const hosts = ['/ip4/0.0.0.0', '/ip6/::', '/ip4/10.0.0.1', '/dns4/localhost.example']
    const cures = [{ applications: ['a'] }, { authorize: () => true }, { validate: () => true }]
    for (const options of [...hosts.map(at), { trustedProxies: ['::1'] }]) {
      expect([starts(options), starts({ ...options, open: false })]).to.deep.equal([false, false])
      for (const cure of [...cures, { open: true }]) {
        expect(starts({ ...options, ...cure })).to.equal(true)
      }
    }
  })

  it('refuses an open node on the command line before it creates a file [slow]', async () => {
    const directory = resources.directory()
    const files = ['--database', `${directory}/a.db`, '--key-file', `${directory}/a.key`]
    const { code, stderr } = await runCli(['--trusted-proxy', '127.0.0.1', ...files])
    expect([code, readdirSync(directory)]).to.deep.equal([2, []])
    expect(stderr).to.match(/: --trusted-proxy lets others .* --open/)
    expect(parseCommand(['--open'])).to.have.nested.property('options.open', true)
  })

  it('goes on using a file that has a line end in its name', async function () {
    if (process.platform === 'win32') {
      this.skip()
    }
    const database = `${resources.directory()}/a.db\r`
    writeFileSync(database, '')
    expect(
      await warningsOf(() => expect(resolveOptions({ database })).to.include({ database }))
    ).to.have.length(1)
  })

  it('refuses a retention of 0, and keeps the messages with an unlimited one [slow]', async () => {
    const database = `${resources.directory()}/a.db`
    const first = await resources.node({ database, standalone: true, now: () => 1n, resume: false })
    await push(await resources.client(), first.multiaddrs[0], encodeMessage({ timestamp: 1n }))
    await first.close()
    for (const flag of ['--retention-hours', '--retention-count']) {
      const { code, stderr } = await runCli(['--database', database, flag, '0'])
      expect(code).to.equal(2)
      expect(stderr).to.include(`${flag} must be a positive number`).and.include('unlimited')
    }
    const command = parseCommand(['--retention-hours=unlimited', '--retention-count=unlimited'])
    const { retention } = command.kind === 'run' ? command.options : {}
    expect((await resources.node({ database, retention, sync: true })).messageCount()).to.equal(1)
  })

  it('says in one line that a port is in use', async () => {
    for (const address of (await resources.node()).multiaddrs) {
      const { message } = await failureOf(
        resources.node({ listen: [address.replace(/\/p2p.*/, '')] })
      )
      expect(message).to.match(/^.*EADDRINUSE.*choose another port$/)
    }
  })

  it('reads a key file in hex and in base64, but not one that is cut off', async () => {
    const file = `${resources.directory()}/node.key`
    const made = await loadKey(file)
    const [text, raw] = [readFileSync(file, 'utf8'), Buffer.from(made.raw)]
    for (const content of [
      `0x${raw.toString('hex')}\r\n`,
      `"${raw.toString('base64')}"`,
      `${text.slice(0, 20)}\u2069${text.slice(20)}`,
      `\ufeff# Schlüssel\r\n${text}`
    ]) {
      writeFileSync(file, content)
      expect((await loadKey(file)).equals(made)).to.equal(true)
    }
    for (let length = 0; length < text.trim().length; length++) {
      writeFileSync(file, text.slice(0, length))
      expect((await failureOf(loadKey(file))).message).to.include('Restore it')
    }
  })

  it('refuses a key file or a certificate that is not UTF-8, and leaves it as it is', async () => {
    const file = `${resources.directory()}/node.key`
    for (const content of encodeWrongly('1'.repeat(64))) {
      writeFileSync(file, content)
      const error = await failureOf(loadKey(file))
      expect(error).to.include({ code: 'ERR_KEY_FILE' })
      expect(error.message).to.include('Save it as UTF-8')
      expect(() => readTls(file, file)).to.throw(`${file}: the file is not UTF-8 text`)
      expect(readFileSync(file)).to.deep.equal(content)
    }
  })
})
