import type { MessageIdRange } from './counter.ts'
import { assertArgument } from './errors.ts'
import type { MembershipSource } from './membership.ts'

/**
 * A progress event that reports the prover's current step. The `ready` step is reported after the
 * warm-up and after each proof. Future versions may add new steps.
 */
export type ProverProgress =
  | { readonly step: 'keystore' | 'membership' | 'warming-up' | 'proving' | 'ready' }
  | { readonly step: 'loading'; readonly loadedBytes: number; readonly totalBytes: number }

/** Options for {@link createProver}. */
export interface ProverOptions {
  /**
   * The contents of a logos-delivery keystore file, as a string, bytes, a `File` or parsed JSON.
   */
  readonly keystore: string | object
  /** The password of the keystore. */
  readonly password: string
  /**
   * The URL of the folder that holds the prover's files, as written by the `waku-light-rln`
   * command. In Node.js, you can also pass a path.
   */
  readonly files: string | URL
  /**
   * An HTTP(S) JSON-RPC endpoint for the blockchain specified in the keystore.
   *
   * The endpoint's provider learns which member you are whenever the prover fetches your Merkle
   * path. This happens at startup, after other members have registered, and when the membership
   * expires. Otherwise the prover only requests the Merkle roots: before a message (at most once
   * every 30 s), and after a service node rejects a proof.
   *
   * If the endpoint is down, the prover keeps using its cached path until a service node rejects
   * it.
   */
  readonly rpcUrl?: string | URL | undefined
  /** A custom source of membership data, to use instead of `rpcUrl`. */
  readonly membership?: MembershipSource | undefined
  /** The tree index of the membership to use, if the keystore holds several memberships. */
  readonly treeIndex?: number | undefined
  /**
   * The range of RLN message ids that this device may use. Each proof uses one id, and a member may
   * use each id only once per epoch. Defaults to all the ids that the membership allows.
   *
   * **Devices and origins that share a keystore must use ranges that don't overlap.**
   */
  readonly messageIds?: MessageIdRange | undefined
  /** The length of the network's epoch, in seconds. @default 600 */
  readonly epochSeconds?: number | undefined
  /**
   * The file in which the prover records the message ids that it has used. A message id is a number
   * that each proof needs, and that a member may use only once per epoch.
   *
   * This option only applies in Node.js. Defaults to `.waku-light-rln/counters.sqlite` in the
   * user's home directory.
   */
  readonly counterFile?: string | undefined
  /**
   * If true, the prover doesn't check your RLN membership or load the files specified by `files`
   * until the first message is sent, so your app can start offline. It also means that if your app
   * is open in several browser tabs, only the one that sends messages starts a worker to generate
   * proofs.
   */
  readonly lazy?: boolean | undefined
  /**
   * Called at each step, both while the prover is being created and when it generates proofs later.
   */
  readonly onProgress?: ((progress: ProverProgress) => void) | undefined
  /** Aborts the `createProver` call. */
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
