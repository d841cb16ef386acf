// What the page remembers between visits. Storage may be forbidden or full; the page works without.

export function recall(name: string): string {
  try {
    return localStorage.getItem(`waku-light-chat ${name}`) ?? ''
  } catch {
    return ''
  }
}

/** An empty value deletes the entry. */
export function remember(name: string, value: string): void {
  try {
    if (value === '') localStorage.removeItem(`waku-light-chat ${name}`)
    else localStorage.setItem(`waku-light-chat ${name}`, value)
  } catch {}
}
