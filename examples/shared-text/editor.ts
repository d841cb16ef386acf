import type * as Y from 'yjs'

/** Keeps a text area and an empty shared text the same. The caret stays in place while others write. */
export function bindEditor(editor: HTMLTextAreaElement, text: Y.Text): void {
  let shown = ''
  editor.value = shown
  editor.autocomplete = 'off' // Otherwise Back refills the field, which would count as typing it all again.

  editor.addEventListener('input', () => {
    // Compares whole characters, because half of an emoji cannot be sent.
    const [before, after] = [[...shown], [...editor.value]]
    const shorter = Math.min(before.length, after.length)
    const behindCaret = [...editor.value.slice(editor.selectionEnd)].length
    let [start, end] = [0, 0]
    const extendEnd = (limit: number): void => {
      while (end < limit && before.at(-1 - end) === after.at(-1 - end)) end++
    }
    extendEnd(Math.min(shorter, behindCaret)) // The caret tells which of two equal letters is new.
    while (start < shorter - end && before[start] === after[start]) start++
    extendEnd(shorter - start)
    const index = before.slice(0, start).join('').length
    shown = editor.value
    text.doc?.transact(() => {
      text.delete(index, before.slice(start, before.length - end).join('').length)
      text.insert(index, after.slice(start, after.length - end).join(''))
    }, editor)
  })

  text.observe((event, { origin }) => {
    if (origin === editor) return
    let index = 0
    for (const { retain = 0, insert = '', delete: removed = 0 } of event.delta) {
      // What a text area cannot hold still has to take up its place.
      const added = typeof insert === 'string' ? insert.replaceAll('\r', ' ') : '\ufffc'
      editor.setRangeText(added, index, index + removed, 'preserve')
      index += retain + added.length
    }
    shown = editor.value
  })
}
