import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { LightPushClient, StoreClient } from 'waku-light'
import { downloadFile, type FileProgress, uploadFile } from 'waku-light/files'
import { createLightNode } from 'waku-light/node'
import { createServiceNode } from 'waku-light-service-node'
import { findPort } from '../../../scripts/lib/ports.ts'
import { ReferenceNode } from '../../../service-node/test/reference-node/reference-node.ts'
import { formatReference, parseReference } from '../../../src/extras/files/reference.ts'
import { isLong } from '../../helpers/property.ts'
import { SlowLink } from '../../helpers/slow-link.ts'
import { contentTopic, createBlob, expectSame, failureOf } from './blobs.ts'

const network = { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] }

describe('files, over real connections', () => {
  const cleanUps: (() => unknown)[] = []

  async function startNode(options: Parameters<typeof createServiceNode>[0] | object = {}) {
    const listen = ['/ip4/127.0.0.1/tcp/0/ws']
    const node = await createServiceNode({ ...network, standalone: true, listen, ...options })
    cleanUps.push(() => node.close())
    return { node, address: String(node.multiaddrs[0]) }
  }

  async function connect(...serviceNodes: string[]) {
    const node = await createLightNode({ serviceNodes, network })
    cleanUps.push(() => node.close())
    return { node, lightPush: new LightPushClient(node), store: new StoreClient(node) }
  }

  async function transfer(clients: Awaited<ReturnType<typeof connect>>, file: Blob): Promise<void> {
    const reference = await uploadFile(clients, file, { contentTopic })
    await expectSame(await downloadFile(clients, reference), file)
  }

  afterEach(async () => {
    for (const cleanUp of cleanUps.splice(0).reverse()) {
      await cleanUp()
    }
  })

  it('continues in both directions when the node restarts [slow]', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'waku-light-files-'))
    cleanUps.push(() => rmSync(folder, { recursive: true }))
    const files = { database: join(folder, 'messages.sqlite'), keyFile: join(folder, 'node.key') }
    const listen = [`/ip4/127.0.0.1/tcp/${await findPort()}/ws`]
    let running = await startNode({ ...files, listen })
    const link = new SlowLink({ kbitPerSecond: 40_000 })
    cleanUps.push(() => link.close())
    const clients = await connect(await link.relay(running.address))
    const restarts: Promise<void>[] = []
    const restart = async (): Promise<void> => {
      await running.node.close()
      running = await startNode({ ...files, listen })
    }
    const restartMidway = (count: number) => (event: FileProgress) =>
      event.detail.bytes > 2_000_000 && restarts.length < count && restarts.push(restart())

    const file = createBlob(4_000_000)
    const reference = await uploadFile(clients, file, {
      contentTopic,
      onProgress: restartMidway(1)
    })
    await restarts[0]
    await expectSame(await downloadFile(clients, reference, { onProgress: restartMidway(2) }), file)
    await restarts[1]
    expect(restarts).to.have.length(2)
    expect(Math.max(link.bytes.up, link.bytes.down)).to.be.below(1.45 * file.size)
  })

  it('works at a node that serves one application, and has a lower size limit', async () => {
    const { address } = await startNode({
      applications: ['files-test'],
      requireContentTopics: true,
      maxMessageBytes: 20_000
    })
    await transfer(await connect(address), createBlob(400_000))
  })

  it('passes an authorize that admits the topics of files as the guide says', async () => {
    const authorize = ({ contentTopic = '' }) =>
      /^\/files-test\/1\/file-[0-9a-f]{32}\/wlf1$/.test(contentTopic)
    const { address } = await startNode({
      authorize,
      applications: ['files-test'],
      requireContentTopics: true
    })
    await transfer(await connect(address), createBlob(1))
  })

  it('does not call a file expired that the node refuses to this client', async () => {
    let isAllowed = true
    const { address } = await startNode({ authorize: () => isAllowed })
    const reference = await uploadFile(await connect(address), createBlob(1), { contentTopic })
    isAllowed = false
    expect(await failureOf(downloadFile(await connect(address), reference))).to.include({
      statusCode: 403
    })
  })

  it("works within the rate limits of our model of logos-delivery, and tells 'expired' from 'closed' [long]", async () => {
    const [model, empty] = [await ReferenceNode.start(network), await startNode()]
    cleanUps.push(() => model.stop())
    const file = createBlob(isLong ? 3_000_000 : 300_000)
    const reference = await uploadFile(await connect(model.address), file, { contentTopic })
    await expectSame(
      await downloadFile(await connect(empty.address, model.address), reference),
      file
    )
    const clients = await connect(empty.address)
    const parsed = parseReference(reference)
    const old = formatReference({ ...parsed, root: { ...parsed.root, timestamp: 1n } })
    expect(await failureOf(downloadFile(clients, old))).to.include({
      code: 'ERR_FILE_EXPIRED'
    })
    await clients.node.close()
    expect(await failureOf(downloadFile(clients, reference))).to.include({ code: 'ERR_CLOSED' })
    expect(await failureOf(uploadFile(clients, file, { contentTopic }))).to.include({
      code: 'ERR_CLOSED'
    })
  })

  it('sends each part once at 100 kbit/s, although the file takes longer than a timestamp lasts [slow]', async () => {
    const link = new SlowLink({ kbitPerSecond: 100, roundTripMs: 300 })
    cleanUps.push(() => link.close())
    const nodes = [await startNode(), await startNode()]
    const addresses = await Promise.all(nodes.map(({ address }) => link.relay(address)))
    const clients = await connect(...addresses)
    await transfer(clients, createBlob(390_000))
    expect(Math.max(link.bytes.up, link.bytes.down)).to.be.below(1.1 * 390_000)
  })
})
