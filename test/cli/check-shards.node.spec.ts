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
