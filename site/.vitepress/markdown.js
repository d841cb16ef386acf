// How the website renders Markdown.
import { toHeadingId } from '../../scripts/lib/headings.ts'

/** A phone has room for a column of names and two of cells this short. Sentences leave room for only one. */
const MAX_SHORT_CHARACTERS = 10
const MAX_NAME_CHARACTERS = 40

export const markdown = {
  anchor: { slugify: toHeadingId },
  config: (md) => md.core.ruler.push('stack-tables', ({ tokens }) => stackTables(tokens))
}

/** Marks the tables that are too wide for a phone. theme/style.css shows their cells below each other, after their `data-label`. */
function stackTables(tokens) {
  for (const { table, rows } of readTables(tokens)) {
    const [head, ...body] = rows
    const values = body.flatMap((row) => row.slice(1))
    const maxColumns = body.some(([{ text }]) => text.length > MAX_NAME_CHARACTERS) ? 2 : 3
    if (
      head.length <= maxColumns &&
      values.every(({ text }) => text.length <= MAX_SHORT_CHARACTERS)
    )
      continue
    table.attrJoin('class', 'stacked')
    for (const row of body) {
      for (const [column, { cell }] of row.entries()) {
        if (column > 0 && head.length > 2) cell.attrSet('data-label', head[column].text)
      }
    }
  }
}

function readTables(tokens) {
  const tables = []
  for (const [index, token] of tokens.entries()) {
    if (token.type === 'table_open') tables.push({ table: token, rows: [] })
    if (token.type === 'tr_open') tables.at(-1).rows.push([])
    if (token.type === 'th_open' || token.type === 'td_open') {
      const parts = tokens[index + 1].children.filter(({ type }) => type !== 'html_inline')
      const text = parts.map(({ content }) => content).join('')
      tables.at(-1).rows.at(-1).push({ cell: token, text })
    }
  }
  return tables
}
