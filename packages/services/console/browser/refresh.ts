// Refreshes the live part of a page. A part that cannot be refreshed is marked as out of date, with the reason.
import { h, parsePage } from './dom.ts'

type Show = (element: Element, old: Element) => void

const REFRESH_MS = 7000
/** The part is marked while a response takes longer than this. */
const SLOW_MS = 5000
const TIMEOUT_MS = 90_000
const NO_RESPONSE = 'The console does not respond.'

/** A page is not replaced under the hands of its reader. */
const isInUse = (main: Element): boolean =>
  main.querySelector(':focus-visible, details[open], :checked[type=checkbox], [aria-busy=true], [role=alert]') !==
    null || getSelection()?.type === 'Range'

function markStale(part: Element, reason: string): void {
  part.classList.add('stale')
  part.querySelector('.stale-note')?.remove()
  part.prepend(h('p', { className: 'note error stale-note', role: 'status' }, `This page is out of date. ${reason}`))
}

/** Returns the new part, or the reason why there is none. */
async function load(old: HTMLElement, address: string): Promise<Element | string> {
  const response = await fetch(old.dataset.refresh || address, { signal: AbortSignal.timeout(TIMEOUT_MS) })
  const page = await parsePage(response)
  if (!response.ok) return page.querySelector<HTMLElement>('[data-failure]')?.firstChild?.textContent ?? NO_RESPONSE

  // The new page may no longer be live, as when a job has finished. A proxy's login page has no brand.
  return page.querySelector('[data-refresh]') ?? page.querySelector('header:has(.brand) ~ main') ?? NO_RESPONSE
}

export function keepFresh(show: Show): void {
  const refresh = async (): Promise<void> => {
    const old = document.querySelector<HTMLElement>('[data-refresh]')
    if (old !== null && !document.hidden && !isInUse(old)) {
      const address = location.href
      const slow = setTimeout(() => old.matches('.stale') || markStale(old, 'A refresh is taking long.'), SLOW_MS)
      const loaded = await load(old, address).catch(() => NO_RESPONSE)
      clearTimeout(slow)

      if (typeof loaded === 'string') markStale(old, loaded)
      else if (old.isConnected && address === location.href && !isInUse(old)) show(loaded, old)
    }
    setTimeout(refresh, REFRESH_MS)
  }
  setTimeout(refresh, REFRESH_MS)
}
