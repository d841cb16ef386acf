import {
  assertInteger,
  assertMethod,
  assertPositive,
  definedOnly
} from '../../../base/lib/checks.ts'
import type { StoredMessage } from '../../../base/message/message.ts'
import { InvalidArgumentError, UnsupportedError } from '../../../errors.ts'
import type { WalkOptions } from '../../../store/options.ts'
import {
  type ResumeComponents,
  type ResumeOptions,
  type ResumeSettings,
  toSettings
} from '../options.ts'
import { migrateMark, withCoverage } from './marks.ts'
import type { Progress } from './progress.ts'
import type { ResumeArchive, ResumeFollowOptions, ResumePage, ResumeStore } from './types.ts'

/** @deprecated Use {@link ResumeOptions}. */
export type ResumeInit = ResumeOptions

/**
 * The dependencies of {@link createResume}, for an archive or store client that was written for the
 * first release of this library.
 *
 * @deprecated Use {@link ResumeComponents} instead. Implement `getCoverage` in your archive, so
 * that {@link Resume} can detect when messages have been pruned.
 */
export interface DeprecatedResumeComponents extends Omit<ResumeComponents, 'archive' | 'store'> {
  readonly archive: ResumeArchive
  readonly store: ResumeStore
}

/**
 * Checks the arguments of `createResume`, and translates earlier ones.
 *
 * @param calls - the running calls, which are told what the components do
 */
export function upgradeArguments(
  given: ResumeComponents | DeprecatedResumeComponents,
  options: ResumeOptions,
  calls: ReadonlySet<Progress>
): [ResumeComponents, ResumeSettings] {
  const { healingMs, overlapMs, walker, pageLimit, now, random, sleep, locks, ...rest } = options
  for (const [name, ms = 0] of Object.entries({ healingMs, overlapMs })) {
    if (!(Number.isFinite(ms) && ms >= 0)) {
      throw new InvalidArgumentError(name, 'must be a non-negative number of milliseconds')
    }
  }
  assertInteger('pageLimit', pageLimit ?? 1, 1, 1_000)
  if (walker !== undefined) {
    assertMethod('walker', walker, 'begin')
  }
  assertMethod('components.archive', given?.archive, 'putMany')
  if (!('getCoverage' in given.archive || 'getMark' in given.archive)) {
    assertMethod('components.archive', given.archive, 'getCoverage')
  }
  const { store, filter, node } = given
  const archive = 'getCoverage' in given.archive ? given.archive : withCoverage(given.archive)
  const settings = toSettings({ archive, store, filter, node } as ResumeComponents, {
    lateArrivalMs: healingMs === 0 ? 1 : healingMs,
    clock: now,
    ...rest,
    platform: { ...definedOnly({ random, pause: sleep, locks, overlapMs }), ...rest.platform }
  })
  const components: ResumeComponents = {
    filter,
    node,
    store: store && observeStore(store, options, calls),
    archive: {
      has: (hashes, others) => archive.has(hashes, others),
      walkKeys: (criteria, others) => archive.walkKeys(criteria, others),
      getCoverage: async (name, others) =>
        (await archive.getCoverage(name, others)) ??
        (await migrateMark(archive, name, settings, others?.signal)),
      async putMany(messages, others) {
        const added = await archive.putMany(messages, others)
        calls.forEach((call) => call.onStored(added.length))
        return added
      }
    }
  }
  return [components, settings]
}

/** Returns the settings that earlier options of `follow` stand for. */
export function upgradeFollowOptions(
  { tail, intervalMs, recheckIntervalMs }: ResumeFollowOptions,
  settings: ResumeSettings
): Pick<ResumeSettings, 'settleMs' | 'pollIntervalMs'> {
  const given = definedOnly({ intervalMs, recheckIntervalMs })
  assertPositive(given, Object.keys(given))
  const settleMs = recheckIntervalMs ?? settings.settleMs
  return {
    settleMs,
    pollIntervalMs: tail === false ? settleMs : (intervalMs ?? settings.pollIntervalMs)
  }
}

function observeStore(
  store: Omit<ResumeStore, 'follow'>,
  { walker, pageLimit }: ResumeOptions,
  calls: ReadonlySet<Progress>
): ResumeComponents['store'] {
  const onProgress: WalkOptions['onProgress'] = (event) =>
    calls.forEach((call) => call.onStore(event))
  const added = {
    onProgress,
    ...definedOnly({ pageLimit }),
    ...(walker && { strategy: walker, peerId: undefined })
  }
  const observed: Omit<ResumeStore, 'follow'> = {
    async *queryPages(criteria, options) {
      // A client without `queryHashes` was written when resume only read forward.
      const pages =
        store.queryHashes === undefined && options.direction === 'backward'
          ? joinPages(store.queryPages(criteria, { ...options, ...added, direction: 'forward' }))
          : store.queryPages(criteria, { ...options, ...added })
      for await (const page of pages) {
        calls.forEach((call) => call.onPage(page))
        yield page
      }
    },
    queryHashes(criteria, options) {
      if (store.queryHashes === undefined) {
        throw new UnsupportedError('the store client does not support queryHashes')
      }
      return store.queryHashes(criteria, { ...options, onProgress })
    },
    async *lookup(hashes, options) {
      const found: StoredMessage[] = []
      for await (const message of store.lookup(hashes, { ...options, onProgress })) {
        found.push(message)
      }
      calls.forEach((call) => call.onLookup(hashes, found))
      yield* found
    }
  }
  return observed as ResumeComponents['store']
}

async function* joinPages(pages: AsyncIterable<ResumePage>): AsyncGenerator<ResumePage> {
  const messages: StoredMessage[] = []
  for await (const page of pages) {
    messages.push(...page.messages)
    if (page.completeness !== 'more') {
      yield { ...page, messages }
    }
  }
}
