import { expect } from 'chai'
import { cleanUp, command, onCleanUp, parseLines, start } from '../cli/command.ts'
import { GoWaku } from './lib/go-waku.ts'
import { CLUSTER_ID, freshTopic } from './lib/network.ts'

describe('go-waku: the command waku-light', () => {
  let go: GoWaku
  let env: Record<string, string>

  before(async () => {
    const network = { clusterId: CLUSTER_ID, shards: [3, 5], pushRate: 0 }
    go = await GoWaku.start('serve', network)
    onCleanUp(() => go.close())
    const partner = await GoWaku.start('serve', { ...network, peers: [go.tcpAddress] })
    onCleanUp(() => partner.close())
    await Promise.all(
      network.shards.map((shard) => go.meshed(`/waku/2/rs/${CLUSTER_ID}/${shard}`, partner))
    )
    env = { WAKU_LIGHT_NODE: go.wsAddress }
  })

  after(cleanUp)

  it('checks the node, and recognises its tcp port', async () => {
    const { code, stdout } = await command(['check', '--publish'], { env })
    expect(stdout).to.match(/ok +shards +3, 5 \(\d+ ms\)\n[^]*ok +received[^]*ok +stored/)
    expect(code).to.equal(0)
    const wrong = await command(['check', go.tcpAddress.replace('/p2p/', '/ws/p2p/')])
    expect(wrong.stdout).to.include("libp2p's plain TCP port")
  })

  it('publishes, receives and reads on a static shard', async () => {
    const args = [freshTopic(), '--shard', '5']
    const listening = start(['sub', ...args, '--count', '2', '--json'], { env })
    await listening.says('listening on')
    const hashes: string[] = []
    for (const text of ['one', 'two']) {
      const { code, stdout } = await command(['pub', ...args, text, '--json'], { env })
      expect(code).to.equal(0)
      hashes.push(parseLines(stdout)[0]!.hash!)
    }
    expect(parseLines((await listening.ended).stdout).map(({ hash }) => hash)).to.have.members(
      hashes
    )
    await go.archived(hashes)
    expect(await command(['history', ...args, '--since', '1h'], { env })).to.deep.equal({
      code: 0,
      stdout: 'one\ntwo\n',
      stderr: ''
    })
    expect(await command(['history', ...args, '--last', '1'], { env })).to.include({
      code: 0,
      stdout: 'two\n'
    })
  })
})
