// A key or a value as a coloured tree that folds. Only the parts that are open exist, so that the size of a record does
// not matter.

import { isExactNumber, parseExactly } from '@odradek/base/exact-json'
import type { Content } from '@odradek/operations/contents'
import { button, h, number, withParameters } from './dom.ts'

const ENTRIES_MAX = 100
const TEXT_LENGTH_MAX = 2000
/** The tree opens by itself until it has this many lines. */
const OPEN_LINES_MAX = 40

const bytesOf = ({ text, base64 = '' }: Content) =>
  text === undefined
    ? Uint8Array.from(atob(base64), (character) => character.charCodeAt(0))
    : new TextEncoder().encode(text)

/** Copies the text as it is shown, and downloads the bytes as they are stored. */
export function contentButtons(content: Content, fileName: string): HTMLElement {
  const copy = button('Copy', async () => {
    const text = content.decoded?.text ?? content.text ?? content.base64 ?? ''
    // Browsers have a clipboard only on localhost and with TLS.
    const isCopied = await navigator.clipboard?.writeText(text).then(
      () => true,
      () => false
    )
    copy.textContent = isCopied ? 'Copied' : 'Not allowed here'
  })
  const download = button('Download', () => {
    const href = URL.createObjectURL(new Blob([bytesOf(content)]))
    h('a', {
      href,
      download: `${fileName}.${content.text === undefined ? 'bin' : /^\s*[[{]/.test(content.text) ? 'json' : 'txt'}`
    }).click()
    setTimeout(() => URL.revokeObjectURL(href), 60_000)
  })
  return h('span', { className: 'tools' }, copy, download)
}

/** `root` is `key` or `value` where the fields may become columns. */
export function contentTree(content: Content, root?: string): HTMLElement {
  const text = content.decoded?.text ?? content.text ?? content.base64 ?? ''
  const tree = h('div', { className: 'tree' })
  try {
    if (!/^\s*[[{]/.test(text)) throw new SyntaxError()
    tree.append(node({ label: undefined, value: parseExactly(text), path: root }, { lines: OPEN_LINES_MAX }))
  } catch {
    tree.append(longText(text, ''))
  }
  return tree
}

function longText(text: string, className: string): HTMLElement {
  const shown = h('span', { className }, text.slice(0, TEXT_LENGTH_MAX))
  if (text.length > TEXT_LENGTH_MAX)
    shown.append(button(`Show all ${number(text.length)} characters`, () => shown.replaceChildren(text)))
  return shown
}

interface Entry {
  readonly label: string | undefined
  readonly value: unknown
  readonly path: string | undefined
}

function node({ label, value, path }: Entry, budget: { lines: number }): HTMLElement {
  const name = label !== undefined && h('span', { className: 'name' }, `${label}: `)
  if (typeof value !== 'object' || value === null || isExactNumber(value)) {
    const kind = typeof value === 'string' ? 'string' : typeof value === 'boolean' || value === null ? 'word' : 'digits'
    const text = typeof value === 'string' ? `"${value}"` : JSON.stringify(value)
    return h('div', {}, name, longText(text, kind), path !== undefined && columnLink(path))
  }
  const isList = Array.isArray(value)
  const entries = Object.entries(value)
  const size = `${isList ? '[' : '{'}${number(entries.length)}${isList ? ']' : '}'}`
  const details = h('details', {}, h('summary', {}, name, h('span', { className: 'size' }, size)))
  const addFrom = (start: number): void => {
    for (const [key, child] of entries.slice(start, start + ENTRIES_MAX)) {
      const step = /^[A-Za-z_]\w*$/.test(key)
        ? `.${key}`
        : /[,"\]]/.test(key)
          ? undefined
          : `[${isList ? key : `"${key}"`}]`
      details.append(node({ label: key, value: child, path: path && step && path + step }, budget))
    }
    const left = entries.length - start - ENTRIES_MAX
    if (left <= 0) return
    const more = button(`Show more of the other ${number(left)}`, () => {
      more.remove()
      addFrom(start + ENTRIES_MAX)
    })
    details.append(more)
  }
  if (label === undefined || entries.length <= budget.lines) {
    budget.lines -= entries.length
    details.open = true
    addFrom(0)
  } else details.addEventListener('toggle', () => addFrom(0), { once: true })
  return details
}

function columnLink(path: string): HTMLElement {
  const columns = new Set([...(new URLSearchParams(location.search).get('columns')?.split(',') ?? []), path])
  const href = withParameters({ columns: [...columns].filter(Boolean).join() })
  return h('a', { className: 'column', href, ariaLabel: `Show ${path} as a column` }, 'as column')
}
