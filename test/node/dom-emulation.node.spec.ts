import { runInNewContext } from 'node:vm'
import { expect } from 'chai'
import { HOST_NAMES, HOSTS } from '../helpers/hosts.ts'
import { caught } from './helpers/caught.ts'
import { startScriptedNode, stopScriptedNodes } from './helpers/scripted-node.ts'

/** Replaces a global while `run` runs, as Vitest does. `npm run test:reach -- Vitest` uses the real environments. */
async function withGlobal<T>(name: string, value: unknown, run: () => Promise<T>): Promise<T> {
  const original: unknown = Reflect.get(globalThis, name)
  Reflect.set(globalThis, name, value)
  try {
    return await run()
  } finally {
    Reflect.set(globalThis, name, original)
  }
}

for (const host of HOST_NAMES) {
  describe(`the host ${host} in an emulated page`, () => {
    const network = { clusterId: 1, shards: [0] }

    afterEach(stopScriptedNodes)

    for (const name of ['Uint8Array', 'ArrayBuffer']) {
      it(`names jsdom and the cure if ${name} is of another realm`, async () => {
        const error = await withGlobal(name, runInNewContext(name), () =>
          caught(HOSTS[host]({ serviceNodes: [], network }).then((node) => node.close()))
        )
        expect(error).to.include({ code: 'ERR_UNSUPPORTED' })
        expect(String(error)).to.match(/jsdom.*@vitest-environment happy-dom/)
        expect(String(error)).to.include('docs/more/testing.md#tests-with-jest')
      })
    }

    it("connects through a WebSocket without bufferedAmount, like happy-dom's", async () => {
      class Unmeasured extends WebSocket {}
      Object.defineProperty(Unmeasured.prototype, 'bufferedAmount', { writable: true })
      const { address, peerId } = await startScriptedNode()
      await withGlobal('WebSocket', Unmeasured, async () => {
        const node = await HOSTS[host]({ serviceNodes: [], network })
        try {
          await node.dial(address)
          expect(node.connectedPeers).to.deep.equal([peerId])
        } finally {
          await node.close()
        }
      })
    })
  })
}
