// The documents hold together: links arrive, the index is complete, and the runbook has the checks of the code.
import assert from 'node:assert/strict'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { dirname, join, normalize } from 'node:path'
import { test } from 'node:test'
import { parse } from 'yaml'
import { listPages } from './pages.ts'

const root = join(import.meta.dirname, '../..')
const read = (file: string): string => readFileSync(join(root, file), 'utf8')
const find = (...patterns: string[]): string[] => globSync(patterns, { cwd: root })
const withoutBlocks = (file: string): string => read(file).replace(/^ *```[\s\S]*?^ *```$/gm, '')

const pages = find('*.md', 'llms.txt', 'docs/**/*.md', '{examples,packages,test}/*/README.md')

/** The links of a page within the repository, with paths from its root. */
function links(page: string): { file: string; anchor?: string }[] {
  const text = withoutBlocks(page).replace(/`[^`\n]*`/g, '')
  return Array.from(text.matchAll(/\]\((?!\w+:)([^)#\s]*)(?:#([^)\s]*))?\)/g), ([, path, anchor]) => ({
    file: path === '' ? page : normalize(join(dirname(page), path)),
    anchor
  }))
}

/** The anchors that GitHub gives to headings. */
const anchors = (page: string): string[] =>
  Array.from(withoutBlocks(page).matchAll(/^#+ (.*)$/gm), ([, title]) =>
    title
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_ -]/gu, '')
      .replaceAll(' ', '-')
  )

test('every link leads to a file, and to a heading if it names one', () => {
  const all = pages.flatMap((page) => links(page).map((link) => ({ page, ...link })))
  assert.ok(all.length > 200)
  const dead = all.filter(
    ({ file, anchor }) => !existsSync(join(root, file)) || (anchor !== undefined && !anchors(file).includes(anchor))
  )
  assert.deepEqual(dead, [])
})

const { files } = JSON.parse(read('package.json')) as { files: string[] }
const shipped = find(...files.flatMap((path) => [path, `${path}/**`]))

test('the installed package has the pages for users, and all that they link to', () => {
  assert.ok(shipped.includes('docs/README.md') && !shipped.includes('docs/internals/broker.md'))
  const outside = pages
    .filter((page) => shipped.includes(page))
    .flatMap((page) => links(page).map(({ file }) => ({ page, file })))
    .filter(({ file }) => !shipped.includes(file))
  assert.deepEqual(outside, [])
})

test('every alert links to a section of the installed manual', () => {
  const { groups } = parse(read('deploy/helm/odradek/prometheus/alerts.yml'))
  for (const { alert, annotations } of groups.flatMap((group: { rules: unknown[] }) => group.rules)) {
    const [file, anchor] = annotations.runbook.split('#')
    assert.ok(shipped.includes(file) && anchors(file).includes(anchor), `${alert}: ${annotations.runbook}`)
    assert.equal(annotations.runbook_url, `file:///usr/local/lib/node_modules/odradek/${annotations.runbook}`)
  }
})

test('every page for users is two clicks from the index, in the list of its folder', () => {
  const folders = links('docs/README.md').flatMap(({ file }) => /^docs\/(\w+)\/README\.md$/.exec(file)?.[1] ?? [])
  const listed = ['README', ...folders.flatMap(listPages)].map((page) => `docs/${page}.md`)
  assert.deepEqual(
    find('docs/*.md', 'docs/!(internals)/**/*.md').filter((page) => !listed.includes(page)),
    []
  )
})

test('the runbook has an entry for each check of odradek doctor, and no other', () => {
  const sources = find(
    'packages/services/operations/src/checkup/*.ts',
    'packages/services/operations/src/apply/connector-findings.ts',
    'packages/programs/odradek/src/examine-directory.ts'
  ).map(read)
  const checks = Array.from(sources.join().matchAll(/'([a-z-]+)',\s+(?:severity: |\w+ \? )?'(?:error|warning)'/g))
  checks.push(...sources.join().matchAll(/\bcheck: '([a-z-]+)'/g))
  const entries = Array.from(read('docs/operate/runbook.md').matchAll(/^### ([a-z-]+)$/gm), ([, name]) => name)
  assert.deepEqual(entries.sort(), [...new Set(checks.map(([, name]) => name))].sort())
})
