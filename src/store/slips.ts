// Errors and warnings that name the cure for common mistakes. Only `StoreClient` and feeds use them.

import { assertObject } from '../base/lib/checks.ts'
import { warnOnce } from '../base/lib/input.ts'
import { InvalidArgumentError } from '../errors.ts'
import {
  ALL_TOPICS,
  type Criteria,
  normalizeCriteria,
  type StoreCriteria
} from './model/criteria.ts'
import type { WalkOptions } from './options.ts'

const CRITERIA = ['contentTopics', 'pubsubTopic', 'timeStart', 'timeEnd']
const EXAMPLE = '{ contentTopics: [topic] }'

/** What people mean by the names of our other calls, of `@waku/sdk` and of REST APIs. The first of our names that a call has applies. */
const MEANINGS: readonly (readonly [RegExp, ...string[]])[] = [
  [/^(content)?topics?$/i, 'contentTopics'],
  [/^(startTime|since|from)$/, 'timeStart'],
  [/^(endTime|until|to)$/, 'timeEnd'],
  [/limit|size|^count$/i, 'pageLimit', 'size', 'limit', 'pageSize'],
  [/^newer$/, 'position', 'after'],
  [/cursor|^(position|anchor|offset|older|before|after)$/i, 'position', 'before', 'after'],
  [/forward|ascending|direction/i, 'direction', 'after'],
  [/^decoders?$/, 'codec'],
  [/^timeout$/, 'timeoutMs']
]

/**
 * Checks the criteria of a call, and the names of its options.
 *
 * @throws an {@link InvalidArgumentError} naming the wrong field, and what to use instead
 */
export function checkCall(
  criteria: StoreCriteria,
  options: object,
  known: readonly string[]
): Criteria {
  assertObject('criteria', criteria, EXAMPLE)
  for (const [values, names, prefix] of [
    [criteria, CRITERIA, 'criteria.'],
    [options, known, '']
  ] as const) {
    const key = Object.keys(values).find((one) => !names.includes(one))
    if (key !== undefined) {
      const cure = findCure(key, known, values === criteria) ?? `one of ${names.join(', ')}`
      throw new InvalidArgumentError(prefix + key, `is not a known option; use ${cure}`)
    }
  }
  const checked = normalizeCriteria(criteria)
  const { contentTopics = ALL_TOPICS } = criteria
  if (checked.contentTopics.length === 0 && contentTopics !== ALL_TOPICS) {
    warnOnce(
      'criteria.contentTopics is empty, so it matches messages from every app; specify a topic, or omit contentTopics if you want all messages'
    )
  }
  return checked
}

/** Warns if `strategy` is set to anything other than a strategy. Calls ignore such a value, and released programs may rely on that. */
export function warnAboutStrategy({ strategy }: Pick<WalkOptions, 'strategy'>): void {
  if (strategy && !strategy.begin) {
    warnOnce(
      'the `strategy` option is invalid and was ignored; create one with sources() or parallel()'
    )
  }
}

function findCure(
  key: string,
  options: readonly string[],
  isCriteria: boolean
): string | undefined {
  if (isCriteria && key === '0') {
    return `${EXAMPLE} instead of an array`
  }
  const [, ...meant] = MEANINGS.find(([pattern]) => pattern.test(key)) ?? []
  const name = [key, ...meant].find((one) => options.includes(one) || CRITERIA.includes(one))
  if (name !== undefined && CRITERIA.includes(name)) {
    return isCriteria ? name : `${name} in the criteria`
  }
  return (
    name &&
    `the ${name} option${name === key ? ', which goes in the argument after the criteria' : ''}`
  )
}
