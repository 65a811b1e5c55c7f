// Continues a search of several topics, and merges its pages in order of time.
import { describeUndecoded } from '@odradek/operations/undecoded'
import { all, button, colourValues, h, number, parsePage } from './dom.ts'
import { showTimes } from './times.ts'

/** The search ends after the page that reaches this number of rows. */
const ROWS_MAX = 1000

export function continueTrail(table: HTMLTableElement, progress: HTMLElement): void {
  const next = document.querySelector<HTMLAnchorElement>('a[rel=next]')
  if (next === null) return

  const rows = table.tBodies[0]
  const text = progress.firstElementChild as HTMLElement
  const bar = h('progress', { ariaLabel: 'Searched' })
  let state = progress.dataset
  let scanned = Number(state.scanned)
  let running: AbortController | undefined
  const stop = button('Stop', () => running?.abort())
  const canContinue = (): boolean => Number(state.remainingTopics) > 0 && rows.rows.length < ROWS_MAX

  const show = (note = ''): void => {
    const [topics, remainingTopics, remaining] = [state.topics, state.remainingTopics, state.remaining].map(Number)
    Object.assign(bar, { max: topics, value: topics - remainingTopics })
    const current = remaining > 0 ? `, ${number(remaining)} offsets remain in the current one` : ''
    const isCut = remainingTopics > 0 && !canContinue()
    text.textContent = `${number(scanned)} records searched, ${number(topics - remainingTopics)} of ${number(topics)} topics done${current}. ${isCut ? `Stopped at ${number(rows.rows.length)} matches: narrow the search.` : note}`
    next.hidden = running !== undefined || !canContinue()
    bar.hidden = stop.hidden = running === undefined
  }
  const searchPage = async (signal: AbortSignal): Promise<void> => {
    const page = await parsePage(await fetch(next.href, { signal }))
    const found = page.getElementById('progress')?.dataset
    if (found === undefined) throw new Error(page.querySelector('.note.error')?.textContent ?? 'The search failed.')
    state = found
    scanned += Number(found.scanned)
    next.href = page.querySelector('a[rel=next]')?.getAttribute('href') ?? ''
    mergePage(rows, page)
  }
  const search = async (): Promise<void> => {
    running = new AbortController()
    let note = ''
    try {
      for (show(); canContinue(); show()) await searchPage(running.signal)
    } catch (error) {
      note = running.signal.aborted ? 'Stopped.' : (error as Error).message
    }
    running = undefined
    show(note)
  }

  progress.append(bar, stop)
  next.addEventListener('click', (event) => {
    event.preventDefault()
    void search()
  })
  void search()
}

function mergePage(rows: HTMLTableSectionElement, page: Document): void {
  showTimes(page)
  colourValues(page)
  const added = all('#trail tbody tr', page)
  const timestamp = (row: HTMLElement): number => Number(row.dataset.timestamp)
  if (added.length > 0) rows.append(...[...rows.rows, ...added].sort((a, b) => timestamp(a) - timestamp(b)))
  document.getElementById('empty')?.replaceWith((rows.rows.length === 0 && page.getElementById('empty')) || '')

  for (const list of ['#gaps ul', '#searched']) {
    for (const item of all(`${list} li`, page)) mergeItem(document.querySelector(list) as HTMLElement, item)
  }
  if (document.querySelector('#gaps li') !== null) document.getElementById('gaps')?.removeAttribute('hidden')
}

/** Several pages can report on one topic. Their counts add up, and other items are listed once. */
function mergeItem(list: HTMLElement, item: HTMLElement): void {
  const { topic } = item.dataset
  const old = all('li', list).find((one) =>
    topic === undefined ? one.textContent === item.textContent : one.dataset.topic === topic
  )
  if (old === undefined) list.append(item)
  else if (topic !== undefined) {
    const count = Number(old.dataset.count) + Number(item.dataset.count)
    old.dataset.count = String(count)
    old.lastElementChild?.replaceChildren(describeUndecoded({ count, reason: String(old.dataset.reason) }))
  }
}
