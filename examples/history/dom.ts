export const find = <T extends HTMLElement>(selector: string): T =>
  document.querySelector(selector) as T

/** Changes nothing if the text is the same, so that screen readers do not repeat it. */
export function setText(selector: string, text: string): void {
  if (find(selector).textContent !== text) find(selector).textContent = text
}

export function onSubmit(form: string, run: (field: HTMLInputElement) => unknown): void {
  find(form).onsubmit = (event) => {
    event.preventDefault()
    run(find(`${form} input`))
  }
}

/** Links to another place in the same history. */
export function linkTo(place: Record<string, string>): string {
  const query = new URLSearchParams(location.search)
  const kept = [...query].filter(([name]) => name === 'node' || name === 'topic')
  return `?${new URLSearchParams([...kept, ...Object.entries(place)])}`
}

export function keepDraft(field: HTMLInputElement): void {
  try {
    field.value = sessionStorage.getItem('draft') ?? ''
    addEventListener('pagehide', () => sessionStorage.setItem('draft', field.value))
  } catch {} // The browser may forbid storage.
}
