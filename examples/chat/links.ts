// Finds the web addresses in a text.

const OPENING: Readonly<Record<string, string>> = { ')': '(', ']': '[', '}': '{', '）': '（' }
const PUNCTUATION = `.,:;!?'’”»…。，！？`

/** Makes links of web addresses. Everything else stays text. */
export function toNodes(text: string): (string | Node)[] {
  const nodes: (string | Node)[] = []
  const pattern = /https?:\/\//g
  let done = 0
  for (let found = pattern.exec(text); found !== null; found = pattern.exec(text)) {
    const end = findEnd(text, found.index)
    nodes.push(text.slice(done, found.index), toLink(text.slice(found.index, end)))
    pattern.lastIndex = done = end
  }
  return [...nodes, text.slice(done)]
}

/** An address includes the brackets that it opens, but not the punctuation of the sentence around it. */
function findEnd(text: string, start: number): number {
  const open: string[] = []
  let index = start
  let end = start
  for (const character of text.slice(start)) {
    const opening = OPENING[character]
    if (/[\s<>"\p{C}]/u.test(character) || (opening !== undefined && open.pop() !== opening)) {
      break
    }
    if (Object.values(OPENING).includes(character)) open.push(character)
    index += character.length
    if (!PUNCTUATION.includes(character)) end = index
  }
  return end
}

function toLink(address: string): string | Node {
  const url = URL.canParse(address) ? new URL(address) : undefined
  if (url === undefined || url.username !== '') {
    return address // https://bank.example@evil.example leads to evil.example
  }
  const link = document.createElement('a')
  link.href = url.href
  link.rel = 'noopener noreferrer nofollow'
  link.target = '_blank'
  // Letters of other alphabets can look like Latin ones. The browser's form of the address gives them away.
  link.textContent = url.hostname.includes('xn--') ? url.href : address
  return link
}
