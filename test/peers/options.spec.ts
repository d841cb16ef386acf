import { expect } from 'chai'
import { RAILGUN } from '../../src/networks/index.ts'
import { parseServiceAddress, toUrl } from '../../src/peers/addresses.ts'
import { toPeerSettings } from '../../src/peers/options.ts'
import { warningsOf } from '../helpers/warnings.ts'

const ID = '16Uiu2HAmFbD2ZvAFi2j9jjDo6g4HFbQAhfjDfnTTrbyRGQRmtG7x'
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

  it('name the cause of a slip', () => {
    for (const address of [A.slice(0, -1), A.replace(ID, '16Uiu2HA…'), A.replace(ID, '16Uiu2HA')]) {
      expect(() => parse(address)).to.throw('cut off')
    }
    expect(() => parse('enrtree://KEY@a.example')).to.throw('dnsList')
    expect(() => settingsOf({ network: 'STATUS_PROD' })).to.throw('waku-light/networks')
    expect(() => settingsOf({ network: { discovery: ['enrtree://'] } })).to.throw('dnsList')
    expect(() => settingsOf({ network: { maxMessageBytes: '1MiB' } })).to.throw('number of bytes')
  })

  it('warn about an unknown option, with the right name', async () => {
    const meanings = {
      networkConfig: 'network',
      bootstrapPeers: 'serviceNodes',
      dialTimeout: 'dialTimeoutMs'
    }
    for (const [name, meant] of Object.entries(meanings)) {
      expect(String(await warningsOf(() => settingsOf({ [name]: 1 })))).to.include(`use ${meant}`)
    }
    expect(await warningsOf(() => settingsOf({ network: RAILGUN }))).to.deep.equal([])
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
