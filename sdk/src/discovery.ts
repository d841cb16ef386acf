import type { PeerDiscovery, PeerInfo, Startable } from '@libp2p/interface'
import type { Session } from './session.ts'
import { NAME_NODES, warn, warnUnsupported } from './unsupported.ts'

type Module = PeerDiscovery & Partial<Startable> & { readonly [Symbol.toStringTag]?: string }

/** Runs a module of `libp2p.peerDiscovery`, such as `bootstrap` or `wakuDnsDiscovery`, and adds the nodes that it reports. */
export function runDiscovery(factory: unknown, { node, signal }: Session): void {
  const add = ({ id, multiaddrs }: PeerInfo): void => {
    const errors = multiaddrs.map(String).map((address) => {
      try {
        node.addServiceNode(address.includes('/p2p/') ? address : `${address}/p2p/${id.toString()}`)
        return ''
      } catch (error) {
        return `skipped a discovered address: ${String(error)}`
      }
    })
    if (errors.every(Boolean)) {
      errors.forEach(warn) // Most nodes also list addresses that a page cannot dial.
    }
  }
  const run = async (): Promise<void> => {
    const module = (factory as (components: object) => Module)(createComponents())
    const name = module[Symbol.toStringTag] ?? ''
    if (/peer-(exchange|cache)/.test(name)) {
      warnUnsupported(name, NAME_NODES)
      return
    }
    module.addEventListener('peer', ({ detail }) => add(detail), { signal })
    const closed = new Promise((resolve) => signal.addEventListener('abort', resolve))
    await Promise.all([module.start?.(), closed.then(() => module.stop?.())])
  }
  run().catch((error) => warn(`libp2p.peerDiscovery failed: ${String(error)}; ${NAME_NODES}`))
}

/** Modules also store and dial what they find. The light node does both by itself. */
function createComponents(): object {
  const nothing = async (): Promise<void> => {}
  return {
    logger: { forComponent: () => Object.assign(() => {}, { error: nothing, trace: nothing }) },
    events: new EventTarget(),
    peerStore: { has: nothing, save: nothing, merge: nothing },
    connectionManager: { openConnection: nothing }
  }
}
