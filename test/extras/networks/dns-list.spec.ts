import { secp256k1 } from '@noble/curves/secp256k1.js'
import { expect } from 'chai'
import { dnsList, type FoundNode, type TxtResolver } from '../../../src/extras/networks/index.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { createRecord, createTree, type NodeTree, resolverOf } from '../../helpers/node-tree.ts'
import { caught } from '../../node/helpers/caught.ts'
import vectors from '../../vectors/node-lists-go-ethereum-1.17.11.json' with { type: 'json' }

/** The peer id of a record that go-waku's tests contain. */
const REAL_ID = '16Uiu2HAkykgaECHswi3YKJ5dMLbq2kPVCo89fcyTd38UcQD6ej5W'

/** Reads all nodes of a list. */
async function readAll(
  { url }: Pick<NodeTree, 'url'>,
  ...resolvers: readonly TxtResolver[]
): Promise<FoundNode[]> {
  const nodes: FoundNode[] = []
  for await (const node of dnsList(url, { resolvers }).find(new AbortController().signal)) {
    nodes.push(node)
  }
  return nodes
}

const records = (count: number): string[] => Array.from({ length: count }, () => createRecord())

describe('dnsList', () => {
  it('finds the nodes of a tree, with addresses, cluster, shards and services', async () => {
    const secretKey = secp256k1.utils.randomSecretKey()
    const record = createRecord({ secretKey, clusterId: 16, shards: [32, 64] })
    const tree = createTree('nodes.example', [record, ...records(30)])
    const nodes = await readAll(tree, resolverOf(tree))
    expect(nodes).to.have.length(31)
    const { peerId, ...node } = nodes.find(({ clusterId }) => clusterId === 16) ?? {}
    expect(peerId).to.match(/^16Uiu2HA/)
    expect(node).to.deep.equal({
      multiaddrs: [`/dns4/a.example/tcp/443/wss/p2p/${peerId}`],
      clusterId: 16,
      shards: [32, 64],
      services: ['store', 'filter', 'light-push']
    })
  })

  it('reads the TCP ports of a record, and skips those that are malformed', async () => {
    const ip = Uint8Array.of(192, 0, 2, 1)
    const ip6 = Uint8Array.of(0x20, 0x01, 0x0d, 0xb8, ...new Uint8Array(11), 1)
    const tcp = Uint8Array.of(1, 0)
    for (const [entries, expected] of [
      [{ ip, ip6, tcp }, '/ip4/192.0.2.1/tcp/256,/ip6/2001:db8::1/tcp/256'],
      [{ ip, ip6, tcp6: Uint8Array.of(80) }, '/ip6/2001:db8::1/tcp/80'],
      [{ ip, tcp: new Uint8Array() }, ''],
      [{ ip, tcp: Uint8Array.of(1, 0, 0) }, ''],
      [{ ip: ip6, tcp }, ''],
      [{ ip: new Uint8Array(4), tcp }, '']
    ] as const) {
      const tree = createTree('nodes.example', [createRecord({ multiaddrs: [], entries })])
      const [node] = await readAll(tree, resolverOf(tree))
      expect(node?.error).to.equal(undefined)
      expect(node?.multiaddrs.map((one) => one.split('/p2p/')[0]).join()).to.equal(expected)
    }
  })

  it('reads trees that go-ethereum has signed, and follows the link between them', async () => {
    const trees = vectors.trees.map(({ url, texts }) => ({
      url,
      texts: new Map(Object.entries(texts))
    }))
    const nodes = await readAll({ url: vectors.trees[0]?.url ?? '' }, resolverOf(...trees))
    expect(nodes.filter(({ error }) => error !== undefined)).to.deep.equal([])
    expect(nodes).to.have.length(18)
    const [real] = nodes.filter(({ clusterId }) => clusterId === 1)
    expect(real).to.deep.equal({
      peerId: REAL_ID,
      multiaddrs: ['/tcp/30303', '/tcp/8000/wss'].map(
        (end) => `/dns4/node-01.do-ams3.waku.test.statusim.net${end}/p2p/${REAL_ID}`
      ),
      clusterId: 1,
      shards: [0, 1, 2, 3, 4, 5, 6, 7],
      services: ['store', 'filter', 'light-push']
    })
  })

  it('returns the nodes in another order each time', async () => {
    const tree = createTree('nodes.example', records(30))
    const orders = await Promise.all(
      [1, 2].map(async () => (await readAll(tree, resolverOf(tree))).map(({ peerId }) => peerId))
    )
    expect(orders[0]).to.have.members(orders[1] ?? [])
    expect(orders[0]).not.to.deep.equal(orders[1])
  })

  it('follows links to other trees, and ends if they link to each other or to themselves', async () => {
    const secretKey = secp256k1.utils.randomSecretKey()
    const { url } = createTree('b.example', [], [], secretKey)
    const first = createTree('a.example', records(1), [url])
    const second = createTree('b.example', records(1), [first.url, url], secretKey)
    expect(await readAll(first, resolverOf(first, second))).to.have.length(2)
  })

  it('rejects a root with a wrong signature', async () => {
    const tree = createTree('nodes.example', records(1))
    const other = createTree('nodes.example', records(1))
    const error = await caught(readAll({ url: tree.url }, resolverOf(other)))
    expect(error).to.include({ code: 'ERR_CONNECTION' })
    expect(error.message).to.match(/^nodes.example: .*forged/)
  })

  it('skips a forged entry with a reason, and reads the others', async () => {
    const [genuine = '', replaced = ''] = records(2)
    const tree = createTree('nodes.example', [genuine, replaced])
    const [name = ''] = [...tree.texts].find(([, text]) => text === replaced) ?? []
    tree.texts.set(name, createRecord())
    const nodes = await readAll(tree, resolverOf(tree))
    expect(nodes).to.have.length(2)
    const [forged] = nodes.filter(({ error }) => error !== undefined)
    expect(forged).to.deep.include({ peerId: name, multiaddrs: [] })
    expect(forged?.error?.message).to.match(/forged/)
  })

  it('skips records that are malformed or whose signature is wrong', async () => {
    const record = createRecord()
    const altered = `${record.slice(0, -1)}${record.endsWith('A') ? 'E' : 'A'}`
    const unsorted = createRecord({ entries: { '': Uint8Array.of(1) } })
    const wrong = [altered, unsorted, record.slice(0, 60), 'enr:', 'enr:!', 'enr:_____w', 'hello']
    const nodes = await readAll(createTree('nodes.example', wrong), resolverOf()).catch(
      () => undefined
    )
    expect(nodes).to.equal(undefined)
    const tree = createTree('nodes.example', wrong)
    const found = await readAll(tree, resolverOf(tree))
    expect(found.map(({ error }) => (error as { code?: string } | undefined)?.code)).to.deep.equal(
      wrong.map(() => 'ERR_INVALID_MESSAGE')
    )
  })

  it('reads at most 500 entries, however many a tree has', async () => {
    const entries = records(2)
    const names = [...createTree('nodes.example', entries).texts.keys()]
    const [zero = '', one = ''] = names.map((name) => name.split('.', 1)[0])
    // Branches, because each record takes milliseconds to sign and to verify.
    for (let index = 0; index < 600; index++) {
      const digits = [...index.toString(2).padStart(10, '0')]
      entries.push(`enrtree-branch:${digits.map((digit) => (digit === '0' ? zero : one)).join()}`)
    }
    const tree = createTree('nodes.example', entries)
    let lookups = 0
    const resolve = resolverOf(tree)
    const counting: TxtResolver = (...args) => {
      lookups++
      return resolve(...args)
    }
    expect(await caught(readAll(tree, counting))).to.include({ code: 'ERR_LIMIT_EXCEEDED' })
    expect(lookups).to.equal(500)
  })

  it('reads an entry once, although branches refer to it a million times', async () => {
    let text = createRecord()
    const all: string[] = [text]
    for (let level = 0; level < 2; level++) {
      const [name = ''] = createTree('nodes.example', [text]).texts.keys()
      text = `enrtree-branch:${Array.from({ length: 1_000 }, () => name.split('.')[0]).join()}`
      all.push(text)
    }
    const tree = createTree('nodes.example', all)
    expect(await readAll(tree, resolverOf(tree))).to.have.length(1)
  })

  it('rejects with the reason of the signal', async () => {
    const { url } = createTree('nodes.example', records(1))
    const hanging: TxtResolver = () => new Promise(() => undefined)
    const controller = new AbortController()
    const nodes = dnsList(url, { resolvers: [hanging] }).find(controller.signal)
    const next = caught(nodes[Symbol.asyncIterator]().next())
    const reason = new Error('mine')
    controller.abort(reason)
    expect(await next).to.equal(reason)
  })

  it('rejects a malformed URL', () => {
    const { url } = createTree('nodes.example', [])
    for (const wrong of [
      url.slice(1),
      url.replace('@', ''),
      url.replace(/.@/, '@'),
      `${url}/a`,
      ''
    ]) {
      expect(() => dnsList(wrong))
        .to.throw()
        .with.property('code', 'ERR_INVALID_ARGUMENT')
    }
  })
})

describe('a resolver of dnsList', () => {
  useFakeClock({ mode: 'auto' })

  it('is replaced by the next one if it fails, returns wrong data or hangs', async () => {
    const tree = createTree('nodes.example', records(2))
    const failing: TxtResolver = async () => {
      throw new Error('refused')
    }
    const lying = resolverOf(createTree('nodes.example', records(2)))
    const hanging: TxtResolver = () => new Promise(() => undefined)
    for (const bad of [failing, lying, hanging]) {
      expect(await readAll(tree, bad, resolverOf(tree))).to.have.length(2)
    }
  })
})
