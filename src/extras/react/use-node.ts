import { useEffect, useMemo, useRef, useState } from 'react'
import { isPromise } from '../../base/lib/async/when-ready.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type { LightNode } from '../../node/light-node.ts'

/** A light node, the reason why there is none, or neither while it is awaited. */
export interface NodeOutcome {
  readonly node?: LightNode | undefined
  readonly error?: Error | undefined
}

type MaybeNode = LightNode | null | undefined

/** Lets a component that is mounted again show its list in the first render, which scroll restoration needs. */
const OUTCOMES = /* @__PURE__ */ new WeakMap<object, NodeOutcome>()
const NO_OUTCOME: NodeOutcome = {}

/** If this many renders in a row bring a new promise with a new outcome, the component calls `createLightNode` while it renders. */
const MAX_CHANGES = 3
const LOOP = 'is a new light node on every render; create it once, outside the component'

/** Unwraps a promise. Keeps the last outcome while a new promise is pending, because an async function returns a new one for each render. */
export function useNode(given: MaybeNode | PromiseLike<MaybeNode>): NodeOutcome {
  const [last, setLast] = useState(NO_OUTCOME)
  const changes = useRef(0)
  const plain = useMemo(() => (isPromise(given) ? undefined : toOutcome(given)), [given])
  const known = isPromise(given) ? OUTCOMES.get(given) : plain

  useEffect(() => {
    if (!isPromise(given) || known !== undefined) {
      changes.current = 0
      setLast(isPromise(given) && known ? known : NO_OUTCOME)
      return undefined
    }
    let isCurrent = true
    const settle = (outcome: NodeOutcome): void => {
      OUTCOMES.set(given, outcome)
      const isNew = outcome.node !== last.node || outcome.error !== last.error
      if (isCurrent && isNew && changes.current++ <= MAX_CHANGES) {
        const isLoop = changes.current > MAX_CHANGES
        setLast(isLoop ? { error: new InvalidArgumentError('node', LOOP) } : outcome)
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
  return known ?? last
}

function toOutcome(node: MaybeNode): NodeOutcome {
  if (!node) {
    return NO_OUTCOME
  }
  return typeof node.onStateChange === 'function'
    ? { node }
    : { error: new InvalidArgumentError('node', 'must be a light node, or a promise of one') }
}

/** Does not use `instanceof`, which is false for the errors of another realm. */
function toError(reason: unknown): Error {
  return 'message' in Object(reason) ? (reason as Error) : new Error(String(reason))
}
