import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { type BuildResult, build } from 'esbuild'
import type { LightPushClient, StoreClient } from 'waku-light'
import type { createLightNode } from 'waku-light/node'
import { createServiceNode } from 'waku-light-service-node'

interface Bundle {
  readonly createLightNode: typeof createLightNode
  readonly LightPushClient: typeof LightPushClient
  readonly StoreClient: typeof StoreClient
}

for (const entry of ['waku-light/node', 'waku-light/node/mini']) {
  describe(`the built ${entry}, bundled for browsers`, () => {
    let built: BuildResult<{ write: false; metafile: true }>

    before(async () => {
      built = await build({
        stdin: {
          contents: `export { createLightNode } from '${entry}'
          export { LightPushClient, StoreClient } from 'waku-light'`,
          resolveDir: fileURLToPath(new URL('../..', import.meta.url))
        },
        bundle: true,
        format: 'esm',
        write: false,
        metafile: true,
        define: { localStorage: 'undefined' }, // libp2p's logger reads it, which makes Node.js warn.
        tsconfigRaw: {} // resolves waku-light to the built package, not to its sources
      })
    })

    it('holds the installed files of noise, yamux and the websocket transport', () => {
      const files = Object.values(built.metafile.outputs)
        .flatMap(({ inputs }) => Object.entries(inputs))
        .flatMap(([file, { bytesInOutput }]) => (bytesInOutput > 0 ? [file] : []))
      expect(files).to.include.members([
        'node_modules/@chainsafe/libp2p-noise/dist/src/noise.js',
        'node_modules/@chainsafe/libp2p-yamux/dist/src/muxer.js',
        'node_modules/@libp2p/websockets/dist/src/websocket-to-conn.js'
      ])
    })

    it('holds the package libp2p only if it is the default entry', () => {
      const files = Object.keys(built.metafile.inputs)
      expect(files.some((file) => file.includes('node_modules/libp2p/'))).to.equal(
        entry === 'waku-light/node'
      )
    })

    it('holds nothing for TCP, and says that it needs a websocket', async () => {
      const { text, contents } = built.outputFiles[0]!
      expect(text).not.to.match(/@libp2p\/tcp|other-transports/)
      const code = Buffer.from(contents).toString('base64')
      const bundle = (await import(`data:text/javascript;base64,${code}`)) as Bundle
      const node = await bundle.createLightNode({ serviceNodes: ['/ip4/127.0.0.1/tcp/1'] })
      const { status, lastError } = node.state
      await node.close()
      expect(status).to.equal('incompatible')
      expect(lastError?.message).to.include('not a WebSocket address (it has no /ws or /wss)')
    })

    for (const optimisticNegotiation of [true, false]) {
      it(`sends and reads a message of several frames, with optimisticNegotiation: ${optimisticNegotiation}`, async () => {
        const code = Buffer.from(built.outputFiles[0]!.contents).toString('base64')
        const bundle = (await import(`data:text/javascript;base64,${code}`)) as Bundle
        const service = await createServiceNode({ standalone: true })
        const serviceNodes = service.multiaddrs.filter((address) => address.includes('/ws/'))
        const node = await bundle.createLightNode({ serviceNodes, optimisticNegotiation })
        try {
          const contentTopic = '/app/1/large/plain'
          const payload = Uint8Array.from({ length: 150_000 }, (_, index) => index % 251)
          await new bundle.LightPushClient(node).push({ contentTopic, payload })
          const [stored] = await new bundle.StoreClient(node).last(
            { contentTopics: [contentTopic] },
            1
          )
          expect(Buffer.from(payload).equals(stored!.payload)).to.equal(true)
        } finally {
          await node.close()
          await service.close()
        }
      })
    }
  })
}
