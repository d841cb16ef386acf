import { createContractSource } from './contract.ts'
import { Counter } from './counter.ts'
import { Engine } from './engine.ts'
import { RlnError } from './errors.ts'
import { openKeystore } from './keystore.ts'
import { MembershipCache } from './membership.ts'
import { assertOptions, type ProverOptions, type ProverProgress } from './options.ts'
import { createCounterStore, startWorker, toUrl } from './platform.ts'
import { assembleProver, type Prover } from './prover.ts'
import { untilAborted } from './until-aborted.ts'
import { toCommitment } from './values.ts'

/**
 * Creates a prover, which generates a rate limit proof for each message. The call decrypts the
 * keystore, checks the RLN membership that it contains, and warms up the worker that generates the
 * proofs.
 *
 * On a device that hasn't used the membership before, messages wait until the next epoch (the
 * period over which the quota is counted).
 *
 * @throws an {@link RlnError} if the prover can't be created
 * @throws the signal's reason if the call is aborted
 */
export async function createProver(options: ProverOptions): Promise<Prover> {
  assertOptions(options)
  if (typeof AbortSignal.any !== 'function') {
    throw new RlnError(
      'ERR_RLN_UNSUPPORTED',
      'this browser lacks AbortSignal.any; update the browser, or load the polyfills described in waku-light/docs/reference/platforms.md'
    )
  }
  if (!('subtle' in crypto)) {
    throw new RlnError(
      'ERR_RLN_UNSUPPORTED',
      'proofs require WebCrypto; serve the page over HTTPS or from localhost'
    )
  }
  const {
    keystore,
    password,
    treeIndex,
    onProgress,
    membership: givenSource,
    counterFile,
    lazy,
    epochSeconds = 600,
    signal = new AbortController().signal
  } = options
  const range = options.messageIds
  const messageIds = range === 'all' ? undefined : { first: range.first, last: range.last }
  const rpcUrl = String(options.rpcUrl)
  const folder = toUrl(String(options.files))
  folder.pathname = folder.pathname.replace(/\/?$/, '/')

  function report(progress: ProverProgress): void {
    try {
      onProgress?.(progress)
    } catch (error) {
      // eslint-disable-next-line no-console -- a listener that throws must not fail the proof
      console.error(error)
    }
  }

  report({ step: 'keystore' })
  const { secret, ...contract } = await untilAborted(
    openKeystore(keystore, password, treeIndex),
    signal
  )
  const commitment = toCommitment(secret)
  const source = givenSource ?? createContractSource(new URL(rpcUrl), contract)
  const membership = new MembershipCache(source, commitment)
  const counter = new Counter(createCounterStore(counterFile), {
    commitment,
    epochSeconds,
    messageIds
  })
  const engine = new Engine(startWorker, folder.href, report)
  await untilAborted(counter.start(), signal)
  if (!lazy) {
    report({ step: 'membership' })
    counter.ids((await membership.get(signal)).limit) // Throws if the range does not fit.
    await untilAborted(engine.warmUp(), signal).catch((error: unknown) => {
      engine.stop(error)
      throw error
    })
  }
  return assembleProver({ secret, epochSeconds, counter, membership, engine, report })
}
