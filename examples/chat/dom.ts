/** Returns the first element that matches a selector, and checks its type. */
export function find<T extends Element>(
  selector: string,
  type: new () => T,
  root: ParentNode = document
): T {
  const element = root.querySelector(selector)
  if (!(element instanceof type)) {
    throw new Error(`no ${type.name} matches ${selector}`)
  }
  return element
}

/** Changes nothing if the text is the same, so that screen readers do not repeat it. */
export function setText(selector: string, text: string): void {
  const element = find(selector, HTMLElement)
  if (element.textContent !== text) {
    element.textContent = text
  }
}
