import { useCallback, useEffect, useMemo, useRef, useState } from 'react'
import { reportAsync } from '../../base/lib/listeners.ts'
import type { Feed, FeedState } from '../../store/feed/types.ts'
import { ListEnd } from './list-end.ts'

/** Returns the `olderRef` of `useFeed`. */
export function useOlderRef(
  feed: FeedState<unknown> & Pick<Feed<unknown>, 'loadOlder'>
): (element: Element | null) => void {
  const { messages, loadOlder, hasOlder, isLoadingOlder } = feed
  const [element, setElement] = useState<Element | null>(null)
  const [end] = useState(() => new ListEnd())
  const [oldest] = messages
  const shown = useRef(oldest)
  // Only a render comes just before React changes the page. It reads the layout, but changes nothing.
  const holdPlace = useMemo(() => {
    const hasGrown = shown.current !== undefined && messages.indexOf(shown.current) > 0
    return hasGrown ? end.notePlace() : undefined
  }, [oldest])
  useEffect(() => {
    shown.current = oldest
    holdPlace?.()
  }, [oldest])
  useEffect(() => {
    if (!element || !hasOlder || isLoadingOlder) {
      return undefined
    }
    // A new observer reports at once, so pages are loaded until the element is out of view.
    const observer = new IntersectionObserver((all) => {
      end.locate(element, messages.length)
      if (all.at(-1)?.isIntersecting) {
        reportAsync(loadOlder)
      }
    })
    observer.observe(element)
    return () => observer.disconnect()
  }, [element, loadOlder, hasOlder, isLoadingOlder])
  return useCallback((next) => setElement((end.element = next)), [])
}
