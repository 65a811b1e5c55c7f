// The navigation follows docs/README.md. The first link of a list item is a guide, and the others are its references.
import { readdirSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'

const docs = new URL('../../../docs/', import.meta.url)
const index = readFileSync(new URL('README.md', docs), 'utf8')

function toItem(line) {
  const [guide, ...items] = Array.from(line.matchAll(/\[(.+?)\]\((.+?)\)/g), ([, text, path]) => ({
    text: text[0].toUpperCase() + text.slice(1),
    link: posix.join('/docs', path)
  }))
  return items.length === 0 ? guide : { ...guide, items, collapsed: true }
}

const sections = index
  .split(/^## /m)
  .map((section) => ({ text: section.split('\n')[0], items: section.match(/^- \[.*/gm)?.map(toItem) }))
  .filter(({ items }) => items !== undefined)

const designNotes = readdirSync(new URL('internals', docs))
  .filter((name) => !index.includes(`internals/${name}`))
  .map((name) => ({ text: posix.basename(name, '.md'), link: `/docs/internals/${name}` }))

export const sidebar = [...sections, { text: 'Design notes', items: designNotes, collapsed: true }]

export const summaries = new Map(
  index.match(/^- \[.*/gm).map((line) => [toItem(line).link, line.replace(/ \(\[.*|\]\(.*?\)/g, '')])
)
