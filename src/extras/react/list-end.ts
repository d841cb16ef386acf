/** The oldest end of a list. Holds the reader's place when rows are added there, which browsers don't do at the very top. */
export class ListEnd {
  /** The element that marks it. An app may replace it with a spinner, move it to another row, or remove it with the last page. */
  element: Element | null = null
  /** Where that was in the content of each of its ancestors. */
  readonly #offsets = new Map<Element, number>()
  /** Whether most of the list's elements came after it. */
  #wasFirst = false

  locate(element: Element, rowCount: number): void {
    this.#offsets.clear()
    for (let box = element.parentElement; box !== null; box = box.parentElement) {
      this.#offsets.set(box, offsetIn(box, element))
    }
    const list = [...this.#offsets.keys()].find(
      (box) => box.querySelectorAll('*').length >= rowCount
    )
    const all = [...(list?.querySelectorAll('*') ?? [])]
    this.#wasFirst = 2 * all.indexOf(element) < all.length - 1
  }

  /** Returns a function that scrolls past the rows that have been added since, if they are above the reader. */
  notePlace(): () => void {
    const boxes = [...this.#offsets].map(([box, offset]) => {
      return { box, offset, top: box.scrollTop, height: box.scrollHeight }
    })
    return () => {
      const scroller = boxes.find(({ box }) => isScrolling(box))
      if (scroller === undefined) {
        return
      }
      const { box, offset, top, height } = scroller
      const added = box.scrollHeight - height
      const isOnTop = this.element
        ? Math.abs(offsetIn(box, this.element) - offset) < added / 2
        : this.#wasFirst && offset >= 0 // It is negative in a box that scrolls from the bottom.
      if (isOnTop && Math.abs(box.scrollTop - top - added) >= 1) {
        box.scrollTo({ top: top + added, behavior: 'instant' })
      }
    }
  }
}

function isScrolling(box: Element): boolean {
  const isPage = box === box.ownerDocument.scrollingElement
  const mayScroll = isPage || /auto|scroll/.test(getComputedStyle(box).overflowY)
  return mayScroll && box.scrollHeight > box.clientHeight
}

/** Returns where an element is in the content of a box, whatever its scroll position. */
function offsetIn(box: Element, element: Element): number {
  const origin = box === box.ownerDocument.scrollingElement ? 0 : box.getBoundingClientRect().top
  return element.getBoundingClientRect().top - origin + box.scrollTop
}
