import type { MultiaddrConnection, Upgrader } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { CODE_P2P } from '@multiformats/multiaddr'
import { findBuiltIn } from '../base/lib/built-in.ts'
import { allowTcp, type OtherTransports } from '../base/peers/dialing/other-transports.ts'
import { markAsNaming } from '../base/peers/dialing/unreached.ts'
import { isWebSocket } from '../base/peers/model/addresses.ts'
import { watchTraffic } from '../base/peers/transport/connection-hooks.ts'
import { ClosedError, ConnectionError } from '../errors.ts'
import { describeCode } from './open-failure.ts'
import { hasProxy } from './proxy.ts'
import { type ClosingWebSockets, withUpgrade } from './websockets.ts'

const BYPASSES_PROXY =
  "plain TCP would bypass this program's proxy (undici's global dispatcher); use a WebSocket address"

/** What a light node needs to dial TCP. */
interface TcpSupport extends OtherTransports {
  /** Makes one transport of both, so that the hosts and the wrappers of the transport need not know the difference. */
  addTo(webSockets: ClosingWebSockets): ClosingWebSockets
}

/**
 * TCP, in Node, Deno and Bun. Bundlers for browsers replace this file by `tcp.browser.ts` (see `browser` in package.json). Undefined
 * if one has not.
 */
export const tcpSupport: TcpSupport | undefined = /* @__PURE__ */ createTcpSupport()

function createTcpSupport(): TcpSupport | undefined {
  const others = allowTcp()
  const toStandIn: TcpSupport['toStandIn'] = (address, refuse) =>
    hasProxy() ? refuse(BYPASSES_PROXY) : others.toStandIn(address, refuse)
  return findBuiltIn('node:net') && { ...others, toStandIn, addTo }
}

function addTo(webSockets: ClosingWebSockets): ClosingWebSockets {
  const wires = new Set<MultiaddrConnection>()
  return {
    ...webSockets,
    transport: (components) => {
      const transport = webSockets.transport(components)
      const dialWebSocket = transport.dial.bind(transport)
      const plain = tcp({ outboundSocketInactivityTimeout: 0 })(components) // KeepAlive finds dead connections.
      transport.dial = async (address, options) => {
        if (isWebSocket(address)) {
          return await dialWebSocket(address, options)
        }
        let isOpened = false
        const upgrade: Upgrader['upgradeOutbound'] = async (wire, init) => {
          isOpened = true
          wires.add(wire)
          wire.addEventListener('close', () => wires.delete(wire))
          const connection = await options.upgrader.upgradeOutbound(wire, init)
          watchTraffic(connection, wire)
          return connection
        }
        try {
          if (hasProxy()) {
            throw new Error(BYPASSES_PROXY) // It was set after the address was added.
          }
          return await plain.dial(address, withUpgrade(options, upgrade))
        } catch (cause) {
          options.signal.throwIfAborted()
          const name = address.decapsulateCode(CODE_P2P).toString()
          const message = `cannot connect to ${name}: ${describe(cause as Error, isOpened)}`
          throw markAsNaming(new ConnectionError(message, { cause }))
        }
      }
      return transport
    },
    close: async () => {
      for (const wire of wires) {
        wire.abort(new ClosedError())
      }
      await webSockets.close()
    }
  }
}

/** Says why a dial has failed, before or after its socket was opened. */
function describe({ code = '', message }: Error & { code?: string }, isOpened: boolean): string {
  if (!isOpened) {
    return describeCode(code) || message
  }
  const hint = message.includes('identity key')
    ? ''
    : '; if this is a WebSocket port, add /ws or /wss; otherwise the node may have reached its connection limit'
  return `the handshake failed (${message})${hint}`
}
