// Reads pages of the manual. A page's name is its path below docs, without ".md".
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'

/** The text of the pages in this order, for an example that continues from one page to the next. */
export const readPages = (...names: string[]): string =>
  names.map((name) => readFileSync(join(import.meta.dirname, '../../docs', `${name}.md`), 'utf8')).join('\n')

/** The first page of a folder, followed by the pages that it lists. */
export function listPages(folder: string): string[] {
  const list = readPages(`${folder}/README`).split('## In this section').at(-1) ?? ''
  const listed = Array.from(list.matchAll(/^- \[.+?\]\((.+?)\.md\)/gm), ([, name]) => posix.join(folder, name))
  return [`${folder}/README`, ...listed]
}

/** The pages whose `ts` blocks are complete programs that need only a broker and a registry. */
export const listSnippetPages = (...folders: string[]): string[] =>
  folders.flatMap(listPages).filter((page) => page !== 'client/event-sourcing')
