import { peerIdFromString } from '@libp2p/peer-id'
import { expect } from 'chai'
import { parseServiceAddress, toUrl } from '../../../src/base/peers/model/addresses.ts'
import { toPeerSettings } from '../../../src/base/peers/options.ts'
import { RAILGUN } from '../../../src/extras/networks/index.ts'
import { warningsOf } from '../../helpers/warnings.ts'

const ID = '16Uiu2HAmFbD2ZvAFi2j9jjDo6g4HFbQAhfjDfnTTrbyRGQRmtG7x'
const CID = peerIdFromString(ID).toCID().toString()
const OTHER_ID = '12D3KooWGyCFqLm5mGxnDhCMnUxtgWTHfzLpoUq7FbqmSWXfKdmA'
const A = `/dns4/a.example/tcp/443/wss/p2p/${ID}`
const B = 'wss://b.example/waku'
const parse = (address: string) =>
  parseServiceAddress(address, { secureContextOnly: true, allowPrivateAddresses: false })
const settingsOf = (options: object) => toPeerSettings({ serviceNodes: [], ...options })

describe('the options of service peers', () => {
  it('take addresses as they are pasted', () => {
    for (const text of [
      `${A},${B}`,
      `\ufeff${A}\r\n${B}\r\n`,
      ` "${A}", '${B}',`,
      JSON.stringify([A, B], null, 2)
    ]) {
      expect(settingsOf({ serviceNodes: [text] }).serviceNodes).to.deep.equal([A, B])
    }
  })

  it('ignore comments, and the addresses in them', async () => {
    const old = 'wss://old.example'
    const warnings = await warningsOf(() => {
      for (const serviceNodes of [
        [`${A}\n# ${old}\n${B}\n`],
        [`\ufeff# Ada's nodes, ${old}\r\n${A} # the "first"\r\n\t#${old}\r\n${B}# or ${old}`],
        [`"# ${old}\n${A}\n\u200b#${A}\n${B},#${old}"`],
        [`[\n  '${A}', // isn't ${old}\n  //'${old}',\n  /* '${old}',\n */ '${B}'\n] // all`],
        [JSON.stringify([`# ${old}`, `${A} # first`, `//${old}`, B])],
        [
          A,
          `# ${old}`,
          '#',
          `//dns is down: ${old}`,
          `// ${A}`,
          `///dns4/old.example/tcp/1/ws`,
          `${B} # last`
        ]
      ]) {
        expect(settingsOf({ serviceNodes }).serviceNodes, String(serviceNodes)).to.deep.equal([
          A,
          B
        ])
      }
    })
    expect(warnings).to.deep.equal([])
    for (const text of [`/${A}`, `${B}#/p2p/${ID}`, '', ',']) {
      expect(settingsOf({ serviceNodes: [text] }).serviceNodes).to.deep.equal([text])
    }
  })

  it('refuse a comment that hides the rest of a list that has only one line', () => {
    expect(() => settingsOf({ serviceNodes: [`${A} # first, ${B}`] })).to.throw('its own line')
  })

  it('take URLs and paths', () => {
    for (const url of [B, 'wss://b.example/', 'wss://b.example:8000/a/b%20c/', 'ws://[::1]:1/a']) {
      expect(toUrl(parse(url).multiaddr)?.href).to.equal(url)
    }
    for (const address of [
      `${B}/p2p/${ID}`,
      `/dns4/b.example/tcp/443/wss/http-path/waku/p2p/${ID}`
    ]) {
      const { multiaddr, peerId } = parse(address)
      expect([toUrl(multiaddr)?.href, peerId]).to.deep.equal([B, ID])
    }
    expect(() => parse('wss://192.168.0.1/waku')).to.throw('private network')
  })

  it('ignore slashes after the peer id, and spaces before it', () => {
    for (const end of [`/p2p/${ID}/`, `/p2p/${ID}///`, ` /p2p/${ID}`, `/p2p/\n${ID}`]) {
      const parsed = settingsOf({ serviceNodes: [B + end] }).serviceNodes.map(parse)
      const found = parsed.map(({ multiaddr, peerId }) => [toUrl(multiaddr)?.href, peerId])
      expect(found, end).to.deep.equal([[B, ID]])
    }
  })

  it('check a peer id elsewhere in the path, and keep the path', () => {
    for (const end of [
      `/p2p/${ID}/ws`,
      `/p2p/${ID}/..`,
      `/p2p//${ID}`,
      `/P2P/${ID}`,
      `/P2P/${ID}%20`,
      `/ipfs/${ID}`,
      `%2Fp2p%2F${ID}`,
      `%252Fp2p%252F${ID}`,
      `/%70%32%70/%31${ID.slice(1)}`,
      `p2p/${ID}`,
      `/p2p${ID}`,
      `/p2p/${CID}/ws`
    ]) {
      const { multiaddr, peerId } = parse(B + end)
      expect([toUrl(multiaddr)?.href, peerId], end).to.deep.equal([new URL(B + end).href, ID])
      expect(String(parse(String(multiaddr)).multiaddr)).to.equal(String(multiaddr))
    }
    expect(parse(`/dns4/b.example/tcp/443/wss/http-path/p2p%2F${ID}`).peerId).to.equal(ID)
  })

  it('refuse a peer id that cannot be checked', () => {
    for (const end of [
      `/p2p/${ID}?a`,
      `/p2p/${ID}#a`,
      `/p2p/${ID.toUpperCase()}/`,
      `/P2P/${ID.toUpperCase()}`,
      `/p2p/${ID.toLowerCase()}/`,
      `/p2p/${ID.slice(1)}/`,
      `/p2p/${ID.slice(0, -1)}-`,
      `/p2p/${ID.replace('Uiu', 'U-u')}`,
      `/p2p/${ID.replace('6', '-')}`,
      `/P2P/${ID.slice(0, 20)}`,
      `/p2p/${ID}/p2p/${OTHER_ID}`
    ]) {
      expect(() => parse(B + end), end)
        .to.throw()
        .with.property('code', 'ERR_ADDRESS')
    }
  })

  it('take no other part of a URL for a peer id', () => {
    for (const url of [
      `${B}/p2p`,
      `${B}/p2p/node/`,
      `${B}/p2p/node-1`,
      `${B}/p2p/${'0a'.repeat(32)}/ws`,
      `${B}/p2p/123e4567-e89b-12d3-a456-426614174000`,
      `${B}/100%`,
      `${B}/libp2p/${'xY7'.repeat(11)}`,
      `${B}/p2p/${'xY7'.repeat(11)}/ws`,
      `${B}/client/${OTHER_ID}`,
      `wss://${ID.toLowerCase()}.example/`
    ]) {
      const { multiaddr, peerId } = parse(url)
      expect([toUrl(multiaddr)?.href, peerId]).to.deep.equal([url, undefined])
    }
    expect(parse(`${B}/client/${OTHER_ID}/p2p/${ID}`).peerId).to.equal(ID)
  })

  it('refuse a path whose peer id is empty or a placeholder', () => {
    const ends = ['p2p/', 'P2P//', 'ipfs/', 'p2p//waku', 'p2p/%20', 'p2p/$ID', 'p2p/<id>']
    for (const url of [...ends, 'p2p/undefined/waku'].map((end) => `${B}/secret/${end}`)) {
      expect(() => parse(url), url).to.throw('peer id after /p2p/ is missing')
      expect(() => settingsOf({ serviceNodes: [A, url] }), url)
        .to.throw(/^(?!.*secret)/)
        .that.includes({ code: 'ERR_INVALID_ARGUMENT', parameter: 'serviceNodes' })
    }
    for (const url of [B, `${B}/p2p`, `${B}/libp2p/`, `${B}/p2p/${ID}/`, `${B}/p2p/${ID}/p2p/`]) {
      expect(settingsOf({ serviceNodes: [url] }).serviceNodes.map(parse), url).to.have.length(1)
    }
  })

  it('refuse the other addresses that a missing peer id makes', () => {
    for (const address of [A.replace(ID, ''), `${B}/p2p/undefined`, `${B}/p2p/null`]) {
      expect(() => parse(address), address)
        .to.throw()
        .with.property('code', 'ERR_ADDRESS')
    }
  })

  it('name the cause of a slip', () => {
    for (const address of [A.slice(0, -1), A.replace(ID, '16Uiu2HA…'), A.replace(ID, '16Uiu2HA')]) {
      expect(() => parse(address)).to.throw('peer id is truncated')
    }
    expect(() => parse('enrtree://KEY@a.example')).to.throw('dnsList')
    expect(() => settingsOf({ network: 'STATUS_PROD' })).to.throw('waku-light/networks')
    expect(() => settingsOf({ network: { discovery: ['enrtree://'] } })).to.throw('dnsList')
    expect(() => settingsOf({ network: { maxMessageBytes: '1MiB' } })).to.throw('number of bytes')
  })

  it('refuse an option that would be ignored or misread, and name the cure', () => {
    for (const [options, cure] of [
      [{ networkConfig: {} }, 'use network: { clusterId, shards }'],
      [{ clusterId: 66 }, 'use network: { clusterId, shards }'],
      [{ bootstrapPeers: [A] }, 'use serviceNodes instead'],
      [{ dialTimeout: 1 }, 'dialTimeoutMs'],
      [{ network: { clusterId: 1, shards: [0], maxMessageSize: 1 } }, 'maxMessageBytes'],
      [{ allowPrivateAddresses: 'false' }, 'true or false, not a string'],
      [{ sameHistory: 'false' }, 'true or false, not a string'],
      [{ discover: 'false' }, 'true or false, not a string']
    ] as const) {
      expect(() => settingsOf(options))
        .to.throw(cure)
        .that.includes({ code: 'ERR_INVALID_ARGUMENT' })
    }
    expect(settingsOf({ network: RAILGUN, unset: undefined }).network).to.include({ clusterId: 5 })
  })

  it('get addresses that a browser can dial from the Railgun preset', async () => {
    const fixed = RAILGUN.discovery!.find(({ name }) => name === 'railgun')!
    const hosts = []
    for await (const { multiaddrs } of fixed.find(new AbortController().signal)) {
      hosts.push(...multiaddrs.map(parse))
    }
    expect(hosts).to.have.length(3)
  })
})
