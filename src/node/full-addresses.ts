import type { Multiaddr } from '@multiformats/multiaddr'
import type { FurtherDialOptions } from '../base/peers/dialing/dialer.ts'
import type { Host } from './host.ts'
import type { CreateWebSockets } from './websockets.ts'

/**
 * Gives the transport the peer id that the dialer had to hide from the host, see {@link FurtherDialOptions}. The handshake then refuses
 * an impostor before it has sent our own id. libp2p drops the options that it does not know, so the address has to go around it.
 */
export class FullAddresses {
  /** By the address without the peer id. The dialer runs only one dial of such an address at a time. */
  readonly #dialing = new Map<string, Multiaddr | undefined>()

  /** Notes the full address for as long as each dial of a host lasts. */
  watch(host: Host): void {
    const dial = host.dial.bind(host)
    host.dial = async (address, options?: FurtherDialOptions) => {
      const key = (address as Multiaddr).toString()
      this.#dialing.set(key, options?.fullAddress)
      try {
        return await dial(address, options)
      } finally {
        this.#dialing.delete(key)
      }
    }
  }

  /** Wraps a transport, so that it dials the full address. */
  transport(create: CreateWebSockets): CreateWebSockets {
    return (components) => {
      const transport = create(components)
      const dial = transport.dial.bind(transport)
      transport.dial = (address, options) =>
        dial(this.#dialing.get(address.toString()) ?? address, options)
      return transport
    }
  }
}
