// What becomes of a walk that has gone on without a listed node.

import { wallNow } from '../../base/lib/async/clock.ts'
import { FirstNodeError } from '../../base/peers/first-node-error.ts'
import type { MissingNode } from '../../base/peers/read-policy.ts'
import { hasErrorCode, IncompleteHistoryError } from '../../errors.ts'
import { type MessagePage, toUnverifiable } from '../model/page.ts'
import { decodePosition, encodePosition, type Gap } from '../model/position.ts'
import type { WalkInit } from '../walk/strategy.ts'
import { needsFirst } from './grace.ts'

/** An app that starts a query for each page goes on to the end, unless it pauses for this long. A node that comes and goes would stall it. */
const RETRY_MS = 60_000

/**
 * Keeps a walk in doubt once it has missed a node, and saves in its positions where that began. A walk that resumes when the node is back
 * reads again from there. A call that can't show doubt throws at the end instead, if it has missed the first node.
 */
export function trackGap(
  read: (init: WalkInit) => AsyncGenerator<MessagePage>,
  init: WalkInit
): AsyncGenerator<MessagePage> {
  const { gap: saved, ...start } = init.position
  let mayGoBack = saved && (init.policy?.needs !== undefined || wallNow() >= saved.retryAtMs)
  // A far node is late on each new light node, so a walk that may go back waits for it.
  const policy = mayGoBack ? { needs: 'willing' as const, ...init.policy } : init.policy
  const pages = read({ ...init, policy, position: start })
  return (async function* () {
    let gap: Omit<Gap, 'retryAtMs'> | undefined = saved
    let before: MessagePage | undefined
    let first: MissingNode | undefined
    const withGap = (token: string, retryAtMs: number): string =>
      encodePosition({ ...decodePosition(token, start.digest), gap: gap && { ...gap, retryAtMs } })
    try {
      for await (const page of pages) {
        const indexes = page.missing?.map(({ listIndex }) => listIndex) ?? []
        if (mayGoBack && gap?.listIndexes.some((index) => !indexes.includes(index))) {
          break
        }
        mayGoBack = false
        first ??= page.missing?.find(({ isFirst }) => isFirst)
        if (gap || page.missing) {
          gap = {
            since: gap?.since ?? before?.position ?? encodePosition(start),
            listIndexes: [...new Set([...(gap?.listIndexes ?? []), ...indexes])]
          }
          const position = withGap(
            page.position,
            page.completeness === 'more' ? wallNow() + RETRY_MS : 0
          )
          before = { ...toUnverifiable(page), position }
        } else {
          before = page
        }
        yield before
      }
    } catch (error) {
      throw gap && hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY')
        ? new IncompleteHistoryError(withGap(error.position, 0), error.cause)
        : error
    }
    if (saved && mayGoBack) {
      yield* trackGap(read, {
        ...init,
        policy,
        position: decodePosition(saved.since, start.digest)
      })
    } else if (before && first && needsFirst(init)) {
      const cure = 'use page() or queryPages(), pass strategy: sources(1)'
      throw new FirstNodeError(before.position, first, cure)
    }
  })()
}
