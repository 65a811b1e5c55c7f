// Sorts and filters the tables that have all their rows. Their state is in the address, so that a link or a reload
// keeps it.
import { all, button, h, withParameters } from './dom.ts'

const FILTER_ROWS_MIN = 9
const collator = new Intl.Collator('en', { numeric: true })

/** Numbers with separators and sizes compare by their value. */
function sortValue(cell: HTMLTableCellElement | undefined): number | string {
  const text = cell?.textContent?.trim() ?? ''
  const [, amount, prefix] = /^(-?[\d,.]+)(?: ([KMGT])iB| B)?(?:$|\s|of)/.exec(text) ?? []
  if (amount === undefined || !cell?.matches('.number')) return text
  return Number(amount.replaceAll(',', '')) * 1024 ** (prefix === undefined ? 0 : 'KMGT'.indexOf(prefix) + 1)
}

function compare(a: number | string, b: number | string): number {
  if (typeof a === 'number' && typeof b === 'number') return a - b
  return typeof a === 'string' && typeof b === 'string' ? collator.compare(a, b) : typeof a === 'string' ? -1 : 1
}

export function prepareTables(root: ParentNode): void {
  for (const frame of all('[data-whole]', root)) {
    const index = all('[data-whole]').indexOf(frame)
    const table = frame.querySelector('table') as HTMLTableElement
    if (table.tBodies[0].rows.length > 1) makeSortable(table, `order${index || ''}`)
    if (table.tBodies[0].rows.length >= FILTER_ROWS_MIN && document.querySelector('[data-as-typed]') === null)
      frame.before(...filterField(table, `filter${index || ''}`))
  }
}

function makeSortable(table: HTMLTableElement, parameter: string): void {
  const titles = all<HTMLTableCellElement>('th', table)
  const sort = (order: string): void => {
    const sign = order.startsWith('-') ? -1 : 1
    const title = titles.find((one) => one.textContent === order.replace(/^-/, ''))
    if (title === undefined) return
    for (const one of titles) one.ariaSort = one !== title ? null : sign < 0 ? 'descending' : 'ascending'
    const rows = Array.from(table.tBodies[0].rows, (row) => ({ row, value: sortValue(row.cells[title.cellIndex]) }))
    for (const { row } of rows.sort((a, b) => sign * compare(a.value, b.value))) table.tBodies[0].append(row)
  }
  for (const title of titles) {
    const name = title.textContent ?? ''
    const onClick = (): void => {
      const isDescending = title.ariaSort === null ? title.matches('.number') : title.ariaSort === 'ascending'
      const order = isDescending ? `-${name}` : name
      history.replaceState(null, '', withParameters({ [parameter]: order }))
      sort(order)
    }
    title.replaceChildren(button(name, onClick))
  }
  sort(new URLSearchParams(location.search).get(parameter) ?? '')
}

function filterField(table: HTMLTableElement, parameter: string): HTMLElement[] {
  const { rows } = table.tBodies[0]
  const status = h('p', { className: 'hint', role: 'status' })
  const value = new URLSearchParams(location.search).get(parameter) ?? ''
  const input = h('input', {
    type: 'search',
    className: 'filter',
    placeholder: `Filter these ${rows.length} rows`,
    ariaLabel: 'Filter the table',
    value
  })
  const filter = (): void => {
    const wanted = input.value.trim().toLowerCase()
    for (const row of rows) row.hidden = !row.textContent?.toLowerCase().includes(wanted)

    // The table may be one page of a longer list.
    const matchCount = [...rows].filter(({ hidden }) => !hidden).length
    status.textContent = `Found in ${matchCount} of the ${rows.length} rows on this page. Only the text shown here was searched.`
    status.hidden = wanted === ''
  }
  input.oninput = () => {
    history.replaceState(null, '', withParameters({ [parameter]: input.value }))
    filter()
  }
  filter()
  return [input, status]
}
