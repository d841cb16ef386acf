import type { MessageIdRange } from './counter.ts'
import { assertArgument } from './errors.ts'
import type { MembershipSource } from './membership.ts'

/** What the prover is doing. `ready` follows the warm-up and each proof. Later versions may add new kinds. */
export type ProverProgress =
  | { readonly step: 'keystore' | 'membership' | 'warming-up' | 'proving' | 'ready' }
  | { readonly step: 'loading'; readonly loadedBytes: number; readonly totalBytes: number }

/** Options of {@link createProver}. */
export interface ProverOptions {
  /** The content of logos-delivery's keystore file: text, bytes, a `File` or parsed JSON. */
  readonly keystore: string | object
  /** The password of the keystore. */
  readonly password: string
  /** The folder that the command `waku-light-rln` wrote: a URL, or in Node also a path. */
  readonly files: string | URL
  /**
   * An HTTP(S) JSON-RPC endpoint of the chain that the keystore names.
   *
   * Its provider learns which member you are when the prover fetches its Merkle path: at the start, after others have registered, and when
   * the membership expires. Otherwise the prover asks only for the roots: before a message, at most every 30 s, and after a refusal.
   * During an outage, it uses the path that it has until a node refuses it.
   */
  readonly rpcUrl?: string | URL | undefined
  /** Another source of memberships, instead of `rpcUrl`. */
  readonly membership?: MembershipSource | undefined
  /** Chooses a membership if the keystore has several. */
  readonly treeIndex?: number | undefined
  /** The ids of this device. **Devices and origins that share a keystore need ranges that do not overlap.** All ids by default. */
  readonly messageIds?: MessageIdRange | undefined
  /** The length of the network's epoch; 600 by default. */
  readonly epochSeconds?: number | undefined
  /** In Node, the file with the used ids; `.waku-light-rln/counters.sqlite` in the home folder by default. */
  readonly counterFile?: string | undefined
  /** Leaves the membership and the files for the first message, so that an app can start offline. Only the tab that sends then runs a worker. */
  readonly lazy?: boolean | undefined
  /** Called with each step, also for later proofs. */
  readonly onProgress?: ((progress: ProverProgress) => void) | undefined
  /** Aborts the creation. */
  readonly signal?: AbortSignal | undefined
}

type Rule = readonly [isValid: (value: unknown) => boolean, expected: string]

const isText = (value: unknown): boolean => typeof value === 'string' && value.trim() !== ''
const isCount = (value: unknown): value is number =>
  Number.isSafeInteger(value) && Number(value) >= 0
const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null

const REQUIRED = ['keystore', 'password', 'files']
const RULES: Readonly<Record<keyof ProverOptions, Rule>> = {
  keystore: [(value) => isText(value) || isObject(value), 'the content of a keystore file'],
  password: [(value) => typeof value === 'string', 'a string'],
  files: [
    (value) => (isText(value) || value instanceof URL) && !!parseUrl(value, 'file:///'),
    'the URL or path of a folder'
  ],
  rpcUrl: [isRpcUrl, 'an http: or https: URL without a user name'],
  membership: [
    (value) => isObject(value) && 'getMembership' in value && 'getRoots' in value,
    'an object with getMembership and getRoots'
  ],
  treeIndex: [isCount, 'an integer from 0'],
  messageIds: [
    (value) =>
      isObject(value) &&
      isCount(value['first']) &&
      isCount(value['last']) &&
      value['first'] <= value['last'],
    '{ first, last }, integers with 0 <= first <= last'
  ],
  epochSeconds: [
    (value) => isCount(value) && value > 0 && value <= 86_400,
    'an integer from 1 to 86400'
  ],
  // Only shells expand a tilde. Each working directory would get its own counters.
  counterFile: [
    (value) => isText(value) && !String(value).startsWith('~'),
    'a path that does not start with ~'
  ],
  lazy: [(value) => typeof value === 'boolean', 'true or false'],
  onProgress: [(value) => typeof value === 'function', 'a function'],
  signal: [(value) => isObject(value) && 'aborted' in value, 'an AbortSignal']
}

/** Refuses unknown options too: a mistyped `messageIds` would cost the secret. */
export function assertOptions(options: unknown): void {
  assertArgument(isObject(options), 'options must be an object')
  for (const name of Object.keys(options)) {
    assertArgument(
      Object.hasOwn(RULES, name),
      `${name} is not an option; there are ${Object.keys(RULES).join(', ')}`
    )
  }
  for (const [name, [isValid, expected]] of Object.entries(RULES)) {
    const value = options[name]
    assertArgument(
      value === undefined ? !REQUIRED.includes(name) : isValid(value),
      `${name} must be ${expected}`
    )
  }
  assertArgument(
    (options['rpcUrl'] === undefined) !== (options['membership'] === undefined),
    'pass either rpcUrl or membership'
  )
}

/** `URL.parse`, which older browsers lack. */
function parseUrl(value: unknown, base?: string): URL | undefined {
  try {
    return new URL(String(value), base)
  } catch {
    return undefined
  }
}

function isRpcUrl(value: unknown): boolean {
  const url = parseUrl(value)
  return url !== undefined && /^https?:$/.test(url.protocol) && url.username + url.password === ''
}
