import { expect } from 'chai'
import { LightPushClient, StoreClient } from 'waku-light'
import { describeFile, downloadFile, type FileProgress, uploadFile } from 'waku-light/files'
import { createLightNode, type LightNode } from 'waku-light/node'
import { serviceNodes } from '../../browser/service-nodes.ts'
import type { ServiceNodes } from '../../browser/start-service-nodes.ts'
import { contentTopic, createBlob, expectSame } from './blobs.ts'

describe('files, between two service nodes', () => {
  let nodes: ServiceNodes
  let sender: LightNode
  let recipient: LightNode
  const upload = (file: Blob, onProgress?: (event: FileProgress) => void): Promise<string> =>
    uploadFile({ lightPush: new LightPushClient(sender), store: new StoreClient(sender) }, file, {
      contentTopic,
      onProgress
    })
  const download = (reference: string, onProgress?: (event: FileProgress) => void): Promise<Blob> =>
    downloadFile({ store: new StoreClient(recipient) }, reference, { onProgress })

  before(async () => {
    nodes = await serviceNodes()
    const { clusterId, shards, addresses } = nodes
    const network = { clusterId, shards }
    sender = await createLightNode({ serviceNodes: addresses[0] ?? [], network })
    recipient = await createLightNode({ serviceNodes: addresses.toReversed().flat(), network })
  })

  after(async () => {
    await Promise.all([sender.close(), recipient.close()])
    await nodes.close()
  })

  it('transfers a photo, with its name, type and progress', async () => {
    const photo = new File([createBlob(1_500_000)], 'Café 🌅.jpg', { type: 'image/jpeg' })
    const events: [FileProgress[], FileProgress[]] = [[], []]
    const reference = await upload(photo, (event) => events[0].push(event))
    expect(reference).to.match(/^wlf1\.[\w-]{100,200}$/)
    expect(describeFile(reference)).to.deep.equal({
      size: 1_500_000,
      name: 'Café 🌅.jpg',
      type: 'image/jpeg'
    })
    const blob = await download(reference, (event) => events[1].push(event))
    await expectSame(blob, photo)
    expect(blob.type).to.equal('image/jpeg')
    for (const seen of events) {
      const bytes = seen.map(({ detail }) => detail.bytes)
      expect(bytes).to.deep.equal(bytes.toSorted((a, b) => a - b))
      expect(new Set(bytes).size).to.be.greaterThan(10)
      expect(seen[0]?.detail).to.deep.equal({ bytes: 0, totalBytes: 1_500_000 })
      expect(seen.at(-1)?.detail).to.deep.equal({ bytes: 1_500_000, totalBytes: 1_500_000 })
    }
  })

  it('transfers an empty file and a single byte', async () => {
    for (const file of [new Blob([]), createBlob(1)]) {
      await expectSame(await download(await upload(file)), file)
    }
  })

  it('never returns a type that can run scripts', async () => {
    const NEUTRAL = 'application/octet-stream'
    const types = {
      'text/html': NEUTRAL,
      'image/svg+xml': NEUTRAL,
      'application/xhtml+xml': NEUTRAL,
      'video/a+xml': NEUTRAL,
      'image/png,text/html': NEUTRAL,
      '': NEUTRAL,
      'text/plain;,text/html': 'text/plain',
      'audio/webm;codecs=opus': 'audio/webm'
    }
    for (const [type, expected] of Object.entries(types)) {
      const file = new Blob(['<script>alert(1)</script>'], { type })
      const reference = await upload(file)
      expect(describeFile(reference).type).to.equal(file.type)
      expect((await download(reference)).type, type).to.equal(expected)
    }
  })
})
