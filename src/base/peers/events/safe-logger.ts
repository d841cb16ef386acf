import type { AddressError, PeerFailure } from '../../../errors.ts'
import type { Logger } from '../../../options.ts'
import { reportAsync } from '../../lib/listeners.ts'
import { NOT_A_MULTIADDR } from '../model/addresses.ts'
import { hidePaths } from './results.ts'

/** Describes an address that cannot be used. It may be mistyped, so all that follows its host, port or `/ws` counts as a path. */
export function describeSkipped({ peerId, error }: PeerFailure): Record<string, string> {
  const { address, message } = error as AddressError
  const hide = (text: string): string =>
    text
      .replace(/^(\/.*?\/tcp\/\d+\/)(?!(wss?|tls|p2p)(\/|$)).+/, '$1…')
      .replace(/^(\/.*?\/wss?\/(?!p2p\/)|(?!\/).*?[^/\\:][/\\]).+/, '$1…')
  const problem = message.slice(address.length).replace(new RegExp(`(${NOT_A_MULTIADDR}):.*`), '$1')
  return { peerId: hide(peerId), reason: hide(address) + problem }
}

/** Wraps an optional logger, so that calling it never throws, and it sees no path of a URL. */
export function toLogger(logger: Logger | undefined): Logger {
  const method =
    (level: keyof Logger): Logger['info'] =>
    (message, data = {}) => {
      const entries = Object.entries(data).map(
        ([name, value]) => [name, typeof value === 'string' ? hidePaths(value) : value] as const
      )
      reportAsync(() => logger?.[level]?.(message, Object.fromEntries(entries)))
    }
  return {
    debug: method('debug'),
    info: method('info'),
    warn: method('warn'),
    error: method('error')
  }
}
