import { expect } from 'chai'
import { cleanUp, command, parseLines, startNode } from './command.ts'

describe('waku-light check at a node that serves seven of eight shards', () => {
  afterEach(cleanUp)

  it('says that the number of shards is a guess, unless the flags give it', async () => {
    const { url } = await startNode({ shards: [0, 1, 2, 3, 4, 5, 6] })
    const findAdvice = async (...flags: string[]) => {
      const { stdout } = await command(['check', url, '--json', ...flags])
      const shards = parseLines(stdout).find(({ step }) => step === 'shards')
      expect(shards, stdout).to.include({ status: 'ok' })
      return shards!.advice
    }
    expect(await findAdvice()).to.match(/assume that the network has 7 shards.*--shard-count/)
    expect(await findAdvice('--cluster-id', '66', '--shard-count', '8')).to.equal(undefined)
    expect(await findAdvice('--shard', '3')).to.equal(undefined)
  })
})

describe('waku-light check at a node whose shards do not start at 0', () => {
  afterEach(cleanUp)

  it('says that pub needs flags', async () => {
    const { url } = await startNode({ shards: [4, 5] })
    const { code, stdout } = await command(['check', url])
    expect([code, stdout.includes('cannot tell which shard')]).to.deep.equal([0, true])
  })
})

describe('waku-light check at an own node with the cluster id of a public network', () => {
  afterEach(cleanUp)

  it('fails where pub fails, and both name the flags that help', async () => {
    const { url } = await startNode({ clusterId: 16 })
    const topic = '/app/1/room/plain'
    for (const args of [['check'], ['check', '--topic', topic], ['pub', topic, 'x']]) {
      const failed = await command([...args, '--node', url])
      expect(failed.code, args.join(' ')).to.equal(1)
      expect(failed.stdout + failed.stderr).to.contain('--shard-count')
      const flags = ['--node', url, '--cluster-id', '16', '--shard-count', '8']
      expect((await command([...args, ...flags])).code).to.equal(0)
    }
  })

  it('names the shards that clients use and the node lacks', async () => {
    const { url } = await startNode({ clusterId: 1, shardCount: 6 })
    const { code, stdout } = await command(['check', url])
    expect([code, stdout.includes('Clients also use shards 6, 7')]).to.deep.equal([0, true])
  })
})

describe('waku-light check at a node whose clock differs', () => {
  afterEach(cleanUp)

  it('says by how much', async () => {
    const { url } = await startNode({ now: () => BigInt(Date.now() + 3_600_000) * 1_000_000n })
    const { code, stdout } = await command(['check', url, '--publish'])
    expect(code).to.equal(1)
    expect(stdout).to.match(/36\d\d s behind the node's clock/)
  })
})
