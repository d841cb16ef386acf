import { UnsupportedError } from 'waku-light/errors'

/** Some warnings quote a node, so their number is limited. */
const MAX_WARNINGS = 100

/** What has been printed. */
export const warnings = /* @__PURE__ */ new Set<string>()

export const OWN_LIBP2P = 'use createServicePeers from waku-light with your own libp2p node'
export const RUN_A_NODE = 'use `node.lightPush` and `node.filter`, or run waku-light-service-node'
export const NAME_NODES = 'use bootstrapPeers or DNS discovery'

/** Prints each text once. */
export function warn(text: string): void {
  if (warnings.size < MAX_WARNINGS && !warnings.has(text)) {
    warnings.add(text)
    // eslint-disable-next-line no-console -- the SDK's API has no other place to say this
    console.warn(`waku-light-sdk: ${text}`)
  }
}

export function warnUnsupported(what: string, alternative: string): void {
  warn(`${what} is not supported; ${alternative}`)
}

/** Warns about each option that is set, and is not among the known ones. */
export function warnAboutOthers(
  prefix: string,
  options: object | undefined,
  known: readonly string[],
  alternative: string
): void {
  for (const [name, value] of Object.entries(options ?? {})) {
    if (value !== undefined && !known.includes(name)) {
      warnUnsupported(`the ${prefix}${name} option`, alternative)
    }
  }
}

/** Stands in for a function or a class of the SDK. Throws {@link UnsupportedError}, and prints it, because apps swallow errors. */
export type Unsupported = ((...args: unknown[]) => never) & (new (...args: unknown[]) => never)

export function unsupported(what: string, alternative: string): Unsupported {
  function refuse(): never {
    const error = new UnsupportedError(`${what} is not supported; ${alternative}`)
    warn(error.message)
    throw error
  }
  return refuse as Unsupported
}
