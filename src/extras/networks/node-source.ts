import { assertMethod } from '../../base/lib/checks.ts'
import { type BundledSource, Discovery } from '../../base/peers/dialing/discovery.ts'
import type { NodeSource } from '../../base/peers/model/network.ts'

/**
 * Prepares your own source of service nodes for a network's `discovery`.
 *
 * @throws an {@link InvalidArgumentError} if the source has no `find` method
 */
export function nodeSource(source: NodeSource): NodeSource {
  assertMethod('source', source, 'find')
  const find: NodeSource['find'] = (signal) => source.find(signal)
  const bundled: BundledSource = { name: source.name, find, Discovery }
  return bundled
}
