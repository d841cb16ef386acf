import { expect } from 'chai'
import { describeFile, downloadFile, uploadFile } from 'waku-light/files'
import { fromHex } from 'waku-light/message'
import {
  formatReference,
  parseReference,
  type Reference,
  toPartsTopic
} from '../../../src/extras/files/reference.ts'
import { contentTopic, failureOf } from './blobs.ts'
import vector from './format-1.json' with { type: 'json' }
import { connect, ScriptedNode } from './network.ts'

describe('the reference of a file', () => {
  const { reference } = vector
  const changed = (changes: Partial<Reference>): string =>
    formatReference({ ...parseReference(reference), ...changes })

  /** Returns the code with which both functions refuse a reference, before any traffic. */
  async function refusalOf(wrong: unknown): Promise<unknown> {
    const clients = connect([new ScriptedNode()])
    const error = await failureOf(downloadFile(clients, wrong as string))
    expect(() => describeFile(wrong as string)).to.throw(error.message)
    expect(clients.peers.networkCalls + clients.peers.requests.length).to.equal(0)
    return (error as { code?: unknown }).code
  }

  it('reads and writes format 1', async () => {
    const node = new ScriptedNode()
    for (const { payload, timestamp } of vector.messages) {
      const message = { payload: fromHex(payload), timestamp: BigInt(timestamp) }
      node.archive.add({ ...message, contentTopic: vector.contentTopic }, vector.pubsubTopic)
    }
    const blob = await downloadFile(connect([node]), reference)
    expect(await blob.text()).to.equal('a'.repeat(1_024) + 'b'.repeat(1_025))
    expect(describeFile(reference)).to.deep.equal({
      size: 2_049,
      name: 'Café.txt',
      type: 'text/plain'
    })
    expect(changed({})).to.equal(reference)
    expect(toPartsTopic(parseReference(reference))).to.equal(vector.contentTopic)
  })

  it('accepts what copying adds', () => {
    for (const copy of [`\ufeff${reference}\r\n`, ` "${reference}" `]) {
      expect(describeFile(copy).size).to.equal(2_049)
    }
  })

  it('refuses every truncation, and every changed character', async () => {
    for (let at = 0; at < reference.length; at++) {
      const altered = `${reference.slice(0, at)}${reference[at] === 'Q' ? 'g' : 'Q'}${reference.slice(at + 1)}`
      expect(await refusalOf(reference.slice(0, at))).to.equal('ERR_INVALID_ARGUMENT')
      expect(await refusalOf(altered)).to.equal('ERR_INVALID_ARGUMENT')
    }
  })

  it('refuses other values, and impossible fields', async () => {
    const { root } = parseReference(reference)
    for (const wrong of [
      undefined,
      null,
      5,
      { reference },
      [reference],
      new TextEncoder().encode(reference),
      `${reference}AAAA`,
      `${reference}${' '.repeat(5_000)}x`,
      `wlf1.${'A'.repeat(10_000_000)}`,
      'wlf1.🌅🌅',
      changed({ prefix: 'app' }),
      changed({ depth: 0 }),
      changed({ depth: 255 }),
      changed({ root: { ...root, sizeBytes: 44 * 3 } }),
      changed({ size: 25_000_000, root: { ...root, sizeBytes: 1_000_000 } })
    ]) {
      expect(await refusalOf(wrong)).to.equal('ERR_INVALID_ARGUMENT')
    }
  })

  it('tells a newer format, and a size past the limit', async () => {
    expect(await refusalOf('wlf2.anything at all')).to.equal('ERR_UNSUPPORTED')
    expect(await refusalOf(changed({ size: 25_000_001 }))).to.equal('ERR_LIMIT_EXCEEDED')
    expect(await refusalOf(changed({ size: 2 ** 32 - 1 }))).to.equal('ERR_LIMIT_EXCEEDED')
  })

  it('stays short with a long name and type', async () => {
    const file = new File([], '🌅'.repeat(10_000), { type: 'a'.repeat(10_000) })
    const long = await uploadFile(connect([new ScriptedNode()]), file, { contentTopic })
    expect(describeFile(long)).to.include({ name: '🌅'.repeat(63), type: 'a'.repeat(255) })
    const text = 'a'.repeat(1_000)
    const longest = changed({ prefix: `/a/${text}`, pubsubTopic: text, name: text, type: text })
    expect(longest.length).to.be.below(1_500)
    expect(describeFile(longest).size).to.equal(2_049)
  })

  it('shortens a name before its extension, and between whole characters', () => {
    const family = '👨‍👩‍👧' // 18 bytes
    const names = [
      [`${'会'.repeat(90)}.pdf`, `${'会'.repeat(83)}.pdf`],
      [`${'a'.repeat(251)}.pdf`, `${'a'.repeat(251)}.pdf`],
      [`${'a'.repeat(252)}.PDF`, `${'a'.repeat(251)}.PDF`],
      [`${'a'.repeat(300)}.tar.gz`, `${'a'.repeat(248)}.tar.gz`],
      [`${'a'.repeat(300)}.tar.gz.gpg`, `${'a'.repeat(244)}.tar.gz.gpg`],
      [`${'a'.repeat(300)}.文書`, `${'a'.repeat(248)}.文書`],
      [`v1.${'a'.repeat(300)}.txt`, `v1.${'a'.repeat(248)}.txt`],
      [`${family.repeat(20)}.png`, `${family.repeat(13)}.png`],
      [`${'🇩🇪'.repeat(40)}.js`, `${'🇩🇪'.repeat(31)}.js`],
      [`a${'e\u0301'.repeat(100)}.txt`, `a${'e\u0301'.repeat(83)}.txt`],
      ['e\u0301\u0323'.repeat(100).slice(1), `\u0301\u0323${'e\u0301\u0323'.repeat(50)}`],
      [`e${'\u0301'.repeat(200)}.txt`, `e${'\u0301'.repeat(125)}.txt`],
      [`.${'a'.repeat(300)}`, `_${'a'.repeat(254)}`],
      [`a.${'b'.repeat(300)}`, `a.${'b'.repeat(253)}`]
    ]
    for (const [name, expected] of names) {
      expect(describeFile(changed({ name })).name).to.equal(expected)
    }
  })

  it('gives a name that is no path, and hides no extension', () => {
    const names = {
      '../../.ssh/key': '_._.._.ssh_key',
      'C:\\a\n.txt': 'C:_a_.txt',
      'photo\u202egpj.exe': 'photo_gpj.exe',
      '.pdf': '_.pdf',
      '.tar.gz': '_.tar.gz',
      '.my notes.txt': '_my notes.txt',
      '..': '_.',
      '<b>1 & 2.txt': '<b>1 & 2.txt'
    }
    for (const [name, expected] of Object.entries(names)) {
      expect(describeFile(changed({ name })).name).to.equal(expected)
    }
  })
})
