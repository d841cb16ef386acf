import { expect } from 'chai'
import {
  formatAddress,
  parseServiceAddress,
  toUrl
} from '../../../../src/base/peers/model/addresses.ts'
import type { AddressError } from '../../../../src/errors.ts'

const PEER_ID = '12D3KooWGyCFqLm5mGxnDhCMnUxtgWTHfzLpoUq7FbqmSWXfKdmA'
const OPEN = { secureContextOnly: false, allowPrivateAddresses: false }
const SECURE = { secureContextOnly: true, allowPrivateAddresses: false }
const PRIVATE = { secureContextOnly: false, allowPrivateAddresses: true }

function refusal(address: unknown, policy = OPEN): AddressError {
  try {
    parseServiceAddress(address as string, policy)
  } catch (error) {
    expect(error).to.include({ code: 'ERR_ADDRESS' })
    return error as AddressError
  }
  return expect.fail(`${String(address)} was taken`)
}

function taken(address: string, policy = OPEN): boolean {
  return parseServiceAddress(address, policy).multiaddr !== undefined
}

describe('parseServiceAddress [RE-11]', () => {
  it('accepts websocket addresses with and without a peer id', () => {
    for (const host of [
      '/ip4/1.2.3.4',
      '/ip6/2606:4700::1111',
      '/dns/a.example',
      '/dns4/a.example',
      '/dns6/a.example'
    ]) {
      for (const end of ['ws', 'wss', 'tls/ws', 'tls/sni/b.example/ws']) {
        expect(parseServiceAddress(`${host}/tcp/443/${end}`, OPEN).peerId).to.equal(undefined)
        expect(parseServiceAddress(`${host}/tcp/443/${end}/p2p/${PEER_ID}`, OPEN).peerId).to.equal(
          PEER_ID
        )
      }
    }
  })

  it('returns the peer id in its canonical form', () => {
    const written = 'bafzaajaiaejcaxwr7x6gwlkf5gvu4lmf7bdfdbqlpdd2lxyuyhg2ffxnpukunhei'
    const { peerId } = parseServiceAddress(`/dns4/a.example/tcp/443/wss/p2p/${written}`, OPEN)
    expect(peerId).to.match(/^12D3KooW/)
  })

  it('shows the URL that a mistyped address stands for, and accepts that one', () => {
    for (const [given, meant, policy = PRIVATE] of [
      ['localhost:8100', 'ws://localhost:8100'],
      ['waku:8100', 'ws://waku:8100'],
      ['localhost', 'ws://localhost'],
      ['127.0.0.1:8100/', 'ws://127.0.0.1:8100'],
      ['[::1]:8100', 'ws://[::1]:8100'],
      ['192.168.1.2:8100', 'ws://192.168.1.2:8100'],
      ['1.2.3.4:8100', 'ws://1.2.3.4:8100'],
      ['node.example/waku', 'wss://node.example/waku'],
      ['//node.example:8443', 'wss://node.example:8443'],
      ['http://127.0.0.1:8100', 'ws://127.0.0.1:8100'],
      ['HTTPS://node.example/waku/', 'wss://node.example/waku/'],
      ['https://node.example:80', 'wss://node.example:80'],
      ['tcp://127.0.0.1:8100', 'ws://127.0.0.1:8100'],
      ['ws:/127.0.0.1:8100', 'ws://127.0.0.1:8100'],
      ['wss//node.example', 'wss://node.example'],
      ['wss://node.example/waku#top', 'wss://node.example/waku'],
      [`127.0.0.1:8100/p2p/${PEER_ID}`, `ws://127.0.0.1:8100/p2p/${PEER_ID}`],
      [new URL('ws://127.0.0.1:8100'), 'ws://127.0.0.1:8100'],
      ['http://node.example:8100', 'wss://node.example:8100', SECURE],
      ['localhost:8100', 'ws://localhost:8100', SECURE]
    ] as const) {
      expect(refusal(given, policy).message).to.include(`; try '${meant}'`)
      expect(taken(meant, policy)).to.equal(true)
    }
    for (const given of [
      'undefined',
      'user:secret@node.example',
      'ip4/1.2.3.4/tcp/1/ws',
      'C:/Program Files/Git/ip4/1.2.3.4/tcp/1/ws',
      'ws:\\\\node.example',
      'wss://node.example?secret',
      8100
    ]) {
      expect(refusal(given).message)
        .to.include('; try a URL such as ws://')
        .and.not.match(/secret/)
    }
  })

  it('keeps the reason apart from the suggestion, and out of JSON', () => {
    const error = refusal('localhost:8100')
    expect(error).to.include({
      message: "localhost:8100: not a WebSocket URL; try 'ws://localhost:8100'",
      reason: 'not a WebSocket URL'
    })
    expect(JSON.stringify(error)).to.not.include(error.reason)
  })

  it('rejects anything that is not a multiaddr', () => {
    expect(refusal('').message).to.include('non-empty string')
    expect(refusal(undefined).message).to.include('non-empty string')
    expect(refusal(5).message).to.include('non-empty string')
    expect(
      refusal({
        toString: () => {
          throw new Error('hostile')
        }
      }).message
    ).to.include('non-empty string')
    expect(refusal('nonsense').message).to.include('not a WebSocket URL')
    expect(refusal('/nonsense/1').message).to.include('not a valid multiaddr')
    expect(refusal('/ip4/999.1.1.1/tcp/1/ws').message).to.include('not a valid multiaddr')
    expect(refusal('/dns4/a.example/tcp/99999/ws').message).to.include('not a valid multiaddr')
    expect(refusal('/dns4/a.example/tcp/443/wss/p2p/nonsense').message).to.include(
      'not a valid multiaddr'
    )
    expect(refusal('https://a.example/').message).to.include('not a WebSocket URL')
    expect(refusal('ws://a.example:99999').message).to.include('the host or port is not valid')
  })

  it('rejects transports that browsers do not support', () => {
    expect(refusal('/ip4/1.2.3.4/tcp/60000').message).to.include('not a WebSocket address')
    expect(refusal('/ip4/1.2.3.4/udp/1/quic-v1/webtransport').message).to.include(
      'not a WebSocket address'
    )
  })

  it('rejects relayed connections', () => {
    const relayed = `/dns4/a.example/tcp/443/wss/p2p/${PEER_ID}/p2p-circuit/p2p/${PEER_ID}`
    expect(refusal(relayed).message).to.include('relayed (circuit)')
  })

  it('rejects any other combination of protocols', () => {
    for (const address of [
      '/ws',
      '/tcp/443/ws',
      '/dns4/a.example/wss',
      '/dnsaddr/a.example/tcp/443/wss',
      '/dns4/a.example/tcp/443/ws/dnsaddr/b.example',
      '/dns4/a.example/tcp/443/wss/ip4/10.0.0.1/tcp/1/ws',
      '/dns4/a.example/tcp/443/http-path/a/ws',
      '/ip6zone/eth0/ip6/fe80::1/tcp/1/ws',
      '/ip4/1.2.3.4/ipcidr/16/tcp/1/ws',
      `/dns4/a.example/tcp/443/wss/p2p/${PEER_ID}/p2p/${PEER_ID}`
    ]) {
      expect(refusal(address).message, address).to.include('expected the form')
    }
  })

  it('rejects invalid hosts', () => {
    for (const host of [
      'user:pw@a.example',
      'a%2fb',
      'a b',
      'ä.example',
      '999.1.1.1.',
      'a?b',
      '1.2.3.4.5'
    ]) {
      expect(refusal(`/dns4/${host}/tcp/443/wss`).message, host).to.include(
        'not a valid name or IP address'
      )
    }
  })

  it('rejects ws addresses on an https page, except loopback', () => {
    expect(refusal('/dns4/a.example/tcp/80/ws', SECURE).message).to.include('an HTTPS page')
    expect(refusal('/dns4/127.a.example/tcp/80/ws', SECURE).message).to.include('an HTTPS page')
    expect(refusal('/dns4/localhost.example/tcp/80/ws', SECURE).message).to.include('an HTTPS page')
    expect(taken('/dns4/a.example/tcp/443/wss', SECURE)).to.equal(true)
    expect(taken('/dns4/a.example/tcp/443/tls/ws', SECURE)).to.equal(true)
    expect(taken('/ip4/127.0.0.1/tcp/80/ws', SECURE)).to.equal(true)
  })

  it('always accepts loopback', () => {
    for (const host of [
      '/ip4/127.0.0.1',
      '/ip4/127.8.9.10',
      '/ip6/::1',
      '/ip6/0:0:0:0:0:0:0:1',
      '/ip6/::ffff:127.0.0.1',
      '/dns4/localhost',
      '/dns4/LOCALHOST',
      '/dns4/localhost.',
      '/dns4/app.localhost',
      '/dns4/127.0.0.1'
    ]) {
      expect(taken(`${host}/tcp/1/ws`), host).to.equal(true)
    }
  })

  it('rejects private addresses in any notation, unless they are allowed', () => {
    for (const host of [
      '/ip4/10.0.0.1',
      '/ip4/0.0.0.0',
      '/ip4/192.168.1.1',
      '/ip4/172.16.0.1',
      '/ip4/172.31.255.255',
      '/ip4/169.254.1.1',
      '/ip4/100.64.0.1',
      '/ip4/100.127.0.1',
      '/ip6/::',
      '/ip6/fc00::1',
      '/ip6/FD00::1',
      '/ip6/fe80::1',
      '/ip6/febf::1',
      '/ip6/::ffff:10.0.0.1',
      '/ip6/64:ff9b::192.168.0.1',
      '/dns4/10.0.0.1',
      '/dns4/0xa.1',
      '/dns4/167772161',
      '/dns4/printer.local',
      '/dns4/printer.local.'
    ]) {
      expect(refusal(`${host}/tcp/1/wss`).message, host).to.include('private network')
      expect(taken(`${host}/tcp/1/wss`, PRIVATE), host).to.equal(true)
    }
    expect(refusal('/dns4/a.example/tcp/1/tls/sni/10.0.0.1/ws').message).to.include(
      'private network'
    )
  })

  it('accepts the addresses next to private ranges', () => {
    for (const host of [
      '/ip4/11.0.0.1',
      '/ip4/172.15.0.1',
      '/ip4/172.32.0.1',
      '/ip4/192.169.0.1',
      '/ip4/100.63.0.1',
      '/ip4/100.128.0.1',
      '/ip6/fbff::1',
      '/ip6/fe7f::1',
      '/ip6/fec0::1',
      '/ip6/::ffff:8.8.8.8',
      '/dns4/fd00.example',
      '/dns4/10.example',
      '/dns4/a.local.example'
    ]) {
      expect(taken(`${host}/tcp/1/wss`), host).to.equal(true)
    }
  })

  it('hides credentials, and shows at most one line', () => {
    for (const address of [
      'wss://user:secret@a.example/path?token=secret#secret',
      '/dns4/user:secret@a.example/tcp/443/wss',
      '/ip4/user:secret@1.2.3.4/tcp/443/wss',
      'user:secret@a.example',
      `/dns4/a.example/tcp/443/wss?token=secret`
    ]) {
      const { message, address: shown } = refusal(address)
      expect(`${message} ${shown}`, address).not.to.include('secret')
    }
    const { message } = refusal(`/dns4/${'a'.repeat(100_000)}\n\u0000/tcp/1/nonsense`)
    expect(message.length).to.be.lessThan(1000)
    expect(message).not.to.match(/\n|\u0000/)
  })
})

describe('formatAddress', () => {
  it('keeps an ordinary address unchanged', () => {
    const address = `/dns4/a.example/tcp/443/wss/p2p/${PEER_ID}`
    expect(formatAddress(address)).to.equal(address)
  })

  it('names the type of a value that is not a string', () => {
    expect(formatAddress(null)).to.equal('(a value of type null)')
    expect(formatAddress(Symbol('x'))).to.equal('(a value of type symbol)')
  })
})

describe('toUrl', () => {
  it('returns scheme, host and port', () => {
    const url = (address: string): unknown => {
      const { multiaddr } = parseServiceAddress(address, PRIVATE)
      const { protocol, hostname, port, href } = toUrl(multiaddr) as URL
      return { protocol, hostname, port, href }
    }
    expect(url('/ip6/::1/tcp/8000/ws')).to.deep.equal({
      protocol: 'ws:',
      hostname: '[::1]',
      port: '8000',
      href: 'ws://[::1]:8000/'
    })
    // the default port is omitted
    expect(url(`/dns4/a.example/tcp/443/wss/p2p/${PEER_ID}`)).to.deep.equal({
      protocol: 'wss:',
      hostname: 'a.example',
      port: '',
      href: 'wss://a.example/'
    })
    expect(url('/ip4/1.2.3.4/tcp/443/tls/sni/a.example/ws')).to.deep.equal({
      protocol: 'wss:',
      hostname: 'a.example',
      port: '',
      href: 'wss://a.example/'
    })
  })
})
