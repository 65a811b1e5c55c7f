// The navigation follows the manual's own lists: docs/README.md lists the folders, and the README.md of each folder
// ends with the list of its pages, which headings may divide into groups.
import { readdirSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'

const root = new URL('../../../', import.meta.url)
const read = (link) => readFileSync(new URL(`.${link}`, root), 'utf8')

/** The line of each page in its list, by the page's link. */
export const summaries = new Map()

function toItems(list, page) {
  return Array.from(list.matchAll(/^- \[(.+?)\]\((.+?)\)(.*)/gm), ([, text, path, summary]) => {
    const link = posix.join(posix.dirname(page), path)
    summaries.set(link, text + summary)
    return { text, link }
  })
}

const toGroup = (section, page) => ({ text: section.split('\n')[0], items: toItems(section, page), collapsed: true })

function toFolder({ text, link }) {
  const [list, ...groups] = read(link).split('## In this section').at(-1).split(/^## /m)
  const overview = { text: 'Overview', docFooterText: text, link }
  const items = [overview, ...toItems(list, link), ...groups.map((group) => toGroup(group, link))]
  return { text, items, collapsed: true }
}

const INDEX = '/docs/README.md'
const index = read(INDEX)
const [folders, ...sections] = index.split(/^## /m)

const designNotes = readdirSync(new URL('docs/internals', root))
  .filter((name) => !index.includes(`internals/${name}`))
  .map((name) => ({ text: posix.basename(name, '.md'), link: `/docs/internals/${name}` }))

export const sidebar = [
  ...toItems(folders, INDEX).map(toFolder),
  ...sections.map((section) => toGroup(section, INDEX)).filter(({ items }) => items.length > 0),
  { text: 'Design notes', items: designNotes, collapsed: true }
]
