import { useEffect, useMemo, useRef, useState } from 'react'
import { reportAsync } from '../../base/lib/listeners.ts'
import type { Feed, FeedState } from '../../store/feed/types.ts'

/** Returns the `olderRef` of `useFeed`. */
export function useOlderRef(
  feed: FeedState<unknown> & Pick<Feed<unknown>, 'loadOlder'>
): (element: Element | null) => void {
  const { messages, loadOlder, hasOlder, isLoadingOlder } = feed
  const [element, olderRef] = useState<Element | null>(null)
  const [oldest] = messages
  const shown = useRef(oldest)
  // Only the render comes just before React changes the page. It reads the layout, but changes nothing.
  const holdPlace = useMemo(
    () =>
      element && shown.current && messages.indexOf(shown.current) > 0
        ? notePlace(element)
        : undefined,
    [oldest]
  )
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
      if (all.at(-1)?.isIntersecting) {
        reportAsync(loadOlder)
      }
    })
    observer.observe(element)
    return () => observer.disconnect()
  }, [element, loadOlder, hasOlder, isLoadingOlder])
  return olderRef
}

/**
 * Returns a function that scrolls past the rows that have since been added below an element. Browsers don't do that at the very top of
 * a list, and Safari never does.
 */
function notePlace(end: Element): () => void {
  const boxes: { box: Element; top: number; height: number; offset: number }[] = []
  for (let box = end.parentElement; box !== null; box = box.parentElement) {
    boxes.push({ box, top: box.scrollTop, height: box.scrollHeight, offset: offsetIn(box, end) })
  }
  return () => {
    const scroller = boxes.find(({ box }) => isScrolling(box))
    if (scroller === undefined) {
      return
    }
    const { box, top, height, offset } = scroller
    const added = box.scrollHeight - height
    // An app may remove the element with the last page.
    const isOnTop = end.isConnected
      ? Math.abs(offsetIn(box, end) - offset) < added / 2
      : offset >= 0 && offset < height / 4
    if (isOnTop && Math.abs(box.scrollTop - top - added) >= 1) {
      box.scrollTo({ top: top + added, behavior: 'instant' })
    }
  }
}

function isScrolling(box: Element): boolean {
  const mayScroll =
    box === box.ownerDocument.scrollingElement ||
    /auto|scroll/.test(getComputedStyle(box).overflowY)
  return mayScroll && box.scrollHeight > box.clientHeight
}

/** Returns where an element is in the content of a box, whatever its scroll position. */
function offsetIn(box: Element, element: Element): number {
  const origin = box === box.ownerDocument.scrollingElement ? 0 : box.getBoundingClientRect().top
  return element.getBoundingClientRect().top - origin + box.scrollTop
}
