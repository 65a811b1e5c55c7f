// Small helpers for the DOM. Texts become text nodes, so that the content of a topic never becomes part of the page.
import { coloured } from '../src/pages/colours.ts'
import { html } from '../src/pages/html.ts'

type Child = Node | string | false | undefined

export function h<K extends keyof HTMLElementTagNameMap>(
  name: K,
  properties: Partial<HTMLElementTagNameMap[K]> = {},
  ...children: Child[]
): HTMLElementTagNameMap[K] {
  const element = Object.assign(document.createElement(name), properties)
  element.append(...children.filter((child) => child !== false && child !== undefined))
  return element
}

export const button = (label: string, onclick: (event: MouseEvent) => void): HTMLButtonElement =>
  h('button', { type: 'button', onclick }, label)

export const all = <E extends HTMLElement>(selector: string, root: ParentNode = document): E[] => [
  ...root.querySelectorAll<E>(selector)
]

/** The path below which a proxy shows the console. */
export const basePath = (): string => document.querySelector('.brand')?.getAttribute('href')?.slice(0, -1) ?? ''

/** The address of a page's data. */
export const apiAddress = (page: string): string => `${basePath()}/api${page.slice(basePath().length)}`

export const parsePage = async (response: Response): Promise<Document> =>
  new DOMParser().parseFromString(await response.text(), 'text/html')

export async function fetchJson<T>(url: string, options?: RequestInit): Promise<T> {
  const response = await fetch(url, options)
  const body = await response.json()
  if (!response.ok) throw new Error(body.message)
  return body
}

export const number = (value: number): string => value.toLocaleString('en-US')

/** The present address with other parameters; an empty value removes one. */
export function withParameters(changes: Readonly<Record<string, string>>): string {
  const url = new URL(location.href)
  for (const [name, value] of Object.entries(changes)) {
    if (value === '') url.searchParams.delete(name)
    else url.searchParams.set(name, value)
  }
  return url.href
}

/** Colours the JSON in a list of records here, because the marks would make its page several times as long. */
export function colourValues(root: ParentNode): void {
  for (const { firstChild: text } of all('td.value > span:not(:has(mark))', root)) {
    if (text instanceof Text && /^[[{]/.test(text.data)) {
      text.replaceWith(document.createRange().createContextualFragment(html`${coloured(text.data)}`.render()))
    }
  }
}
