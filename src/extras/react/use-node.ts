import { useEffect, useMemo, useRef, useState } from 'react'
import { isPromise } from '../../base/lib/async/when-ready.ts'
import { toError } from '../../base/lib/to-error.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type { LightNode } from '../../node/light-node.ts'

/** A light node, the reason why there is none, or neither while the promise is pending. */
export interface NodeOutcome {
  readonly node?: LightNode | undefined
  readonly error?: Error | undefined
}

type MaybeNode = LightNode | null | undefined

/** Lets a component that is mounted again show its list in the first render, which scroll restoration needs. */
const OUTCOMES = /* @__PURE__ */ new WeakMap<object, NodeOutcome>()
const NO_OUTCOME: NodeOutcome = {}

/** More new light nodes in a row than this mean that the component calls `createLightNode` on every render. */
const MAX_CHANGES = 3
const LOOP = 'changes on every render; create it once, outside the component'

/** Unwraps a promise. An async function returns a new one for each render, so the last outcome stays meanwhile, unless its node is closed. */
export function useNode(given: MaybeNode | PromiseLike<MaybeNode>): NodeOutcome {
  const [last, setLast] = useState(NO_OUTCOME)
  const streak = useRef({ outcome: NO_OUTCOME, changes: 0 })
  const plain = useMemo(() => (isPromise(given) ? undefined : toOutcome(given)), [given])
  const known = isPromise(given) ? OUTCOMES.get(given) : plain
  if (isPromise(given) && known === undefined) {
    given.then(undefined, () => {}) // The effect comes too late to handle a rejection, and on a server it never runs.
  }

  useEffect(() => {
    if (!isPromise(given) || known !== undefined) {
      streak.current.changes = 0
      setLast(isPromise(given) && known ? known : NO_OUTCOME)
      return undefined
    }
    let isCurrent = true
    const settle = (outcome: NodeOutcome): void => {
      OUTCOMES.set(given, outcome)
      if (isCurrent) {
        const changes = isSame(outcome, streak.current.outcome) ? 0 : streak.current.changes + 1
        const next =
          changes > MAX_CHANGES ? { error: new InvalidArgumentError('node', LOOP) } : outcome
        streak.current = { outcome, changes }
        if (!isSame(next, last)) {
          setLast(next)
        }
      }
    }
    given.then(
      (node) => settle(toOutcome(node)),
      (reason: unknown) => settle({ error: toError(reason) })
    )
    return () => {
      isCurrent = false
    }
  }, [given, last])
  return known ?? (last.node?.state.status === 'closed' ? NO_OUTCOME : last)
}

/** Returns a promise that {@link useNode} is still waiting for. */
export function findPending(
  given: MaybeNode | PromiseLike<MaybeNode>
): PromiseLike<MaybeNode> | undefined {
  return isPromise(given) && !OUTCOMES.has(given) ? given : undefined
}

/** Compares errors by their message, because an async function throws a new one on each call. */
function isSame(a: NodeOutcome, b: NodeOutcome): boolean {
  return a.node === b.node && a.error?.message === b.error?.message
}

function toOutcome(node: MaybeNode): NodeOutcome {
  if (!node) {
    return NO_OUTCOME
  }
  return typeof node.onStateChange === 'function'
    ? { node }
    : { error: new InvalidArgumentError('node', 'must be a light node, or a promise of one') }
}
