// Jumps to a page, a topic or a group by a part of its name. `/` and Ctrl-K open it.
import { all, basePath, button, fetchJson, h } from './dom.ts'

interface Target {
  readonly kind: string
  readonly name: string
  readonly href: string
}

const TARGETS_MAX = 12

export function offerJump(): void {
  const input = h('input', { type: 'search', placeholder: 'A topic, a group or a page', ariaLabel: 'Jump to' })
  const list = h('div', { className: 'targets' })
  const dialog = h('dialog', { ariaLabel: 'Jump to' }, input, list)
  let groups: Promise<Target[]> = Promise.resolve([])
  let shown = Promise.resolve()
  const show = async (): Promise<void> => {
    const typed = input.value
    const targets = await findTargets(typed.trim().toLowerCase(), groups)
    if (typed !== input.value) return
    const links = targets.map(({ kind, name, href }) => h('a', { href }, name, h('small', {}, kind)))
    list.replaceChildren(...(links.length > 0 ? links : ['Nothing has this name.']))
  }
  const open = (): void => {
    groups = fetchJson<{ groupId: string }[]>(`${basePath()}/api/groups`).then(
      (found) => found.map(({ groupId }) => target('group', groupId, '')),
      () => []
    )
    dialog.showModal()
    input.select()
    shown = show()
  }
  input.oninput = () => {
    shown = show()
  }
  dialog.addEventListener('click', (event) => event.target === dialog && dialog.close())
  dialog.onkeydown = (event) => {
    if (event.key === 'Enter' && event.target === input) void shown.then(() => list.querySelector('a')?.click())
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key]
    if (step === undefined) return
    event.preventDefault()
    const stops = [input, ...all('a', list)]
    stops.at((stops.indexOf(event.target as HTMLElement) + step) % stops.length)?.focus()
  }
  document.addEventListener('keydown', (event) => {
    const isTyping = (event.target as Element).matches('input, textarea, select')
    const isAsked = (event.key === 'k' && (event.ctrlKey || event.metaKey)) || (event.key === '/' && !isTyping)
    if (!isAsked || dialog.open) return
    event.preventDefault()
    open()
  })
  const opener = Object.assign(button('Jump to… ', open), { className: 'jump' })
  opener.append(h('kbd', {}, '/'))
  document.querySelector('header nav')?.after(opener, dialog)
}

const target = (kind: string, name: string, page: string): Target => ({
  kind,
  name,
  href: `${basePath()}/${kind}s/${encodeURIComponent(name)}${page}`
})

async function findTargets(wanted: string, groups: Promise<Target[]>): Promise<Target[]> {
  const pages = all<HTMLAnchorElement>('header nav a').map(({ textContent, href }) => ({
    kind: 'page',
    name: textContent ?? '',
    href
  }))
  const { topics } = await fetchJson<{ topics: { name: string }[] }>(
    `${basePath()}/api/topics?search=${encodeURIComponent(wanted)}`
  ).catch(() => ({ topics: [] }))
  const rank = ({ name }: Target): number =>
    name.toLowerCase() === wanted ? 0 : name.toLowerCase().startsWith(wanted) ? 1 : 2
  return [...topics.map(({ name }) => target('topic', name, '/records')), ...(await groups), ...pages]
    .filter(({ name }) => name.toLowerCase().includes(wanted))
    .sort((a, b) => rank(a) - rank(b))
    .slice(0, TARGETS_MAX)
}
