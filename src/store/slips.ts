// Names the cure for common mistakes. Only `StoreClient`, `follow` and feeds use it.

import { assertKnownKeys, assertObject, assertTopicsDefined } from '../base/lib/checks.ts'
import { type Criteria, normalizeCriteria, type StoreCriteria } from './model/criteria.ts'

const CRITERIA = ['contentTopics', 'pubsubTopic', 'timeStart', 'timeEnd']
const EXAMPLE = '{ contentTopics: [topic] }'

/** For the names of our other calls, of `@waku/sdk` and of REST APIs. */
const CURES = {
  0: `use ${EXAMPLE} instead of an array`,
  contentTopic: `use ${EXAMPLE} as the criteria`,
  startTime: 'timeStart',
  endTime: 'timeEnd',
  limit: 'size',
  size: 'pageSize',
  pageSize: 'size',
  paginationLimit: 'pageLimit',
  timeout: 'timeoutMs'
}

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
  assertObject('options', options)
  assertKnownKeys(criteria, CRITERIA, 'criteria.', addCure(known, 'options, after the criteria'))
  assertKnownKeys(options, known, '', addCure(CRITERIA, 'criteria'))
  assertTopicsDefined(criteria, 'criteria.')
  return normalizeCriteria(criteria)
}

function addCure(names: readonly string[], place: string): Record<string, string> {
  return { ...CURES, ...Object.fromEntries(names.map((name) => [name, `pass it in the ${place}`])) }
}
