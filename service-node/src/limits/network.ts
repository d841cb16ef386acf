import { isIP, SocketAddress } from 'node:net'

/** Returns an IPv4 address, or the /64 prefix of an IPv6 address, because providers give each customer a whole /64 network. */
export function toNetwork(address: string): string {
  if (isIP(address) !== 6) {
    return address
  }
  const canonical = new SocketAddress({ address, family: 'ipv6' }).address
  if (canonical.startsWith('::ffff:')) {
    return canonical.slice('::ffff:'.length) // IPv4
  }
  const zeros = ':0'.repeat(9 - canonical.split(':').length)
  return canonical.replace('::', `${zeros}:`).split(':').slice(0, 4).join(':')
}
