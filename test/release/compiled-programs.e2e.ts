// The TypeScript fragments of the manual, and of the latest release's manual, compiled against the built packages.
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { sharedBuild } from '../support/shared-build.ts'
import { compile, isPageWithFragments, parseFragments } from './compile.ts'
import { BREAKS } from './documented/breaks.ts'
import { listReleasedFiles, missingForPages, readReleasedFile } from './documented/pages.ts'
import { createVersions } from './documented/versions.ts'
import { createScratchFolder } from './formats/format.ts'
import { ROOT } from './releases.ts'

const build = sharedBuild()

/** Takes the text of each page by its path. */
function findErrors(pages: readonly (readonly [string, string])[]): string[] {
  const fragments = new Map(pages.flatMap(([path, text]) => parseFragments(path, text)))
  assert.ok(fragments.size >= 40, `only ${fragments.size} fragments were found`)
  using scratch = createScratchFolder()
  return Array.from(compile(fragments, { folder: scratch.path, build }), (error) => error.join(': '))
}

test('the fragments of the manual compile', () => {
  const pages = globSync(['*.md', 'docs/**/*.md', 'packages/*/*/*.md'], { cwd: ROOT }).filter(isPageWithFragments)
  assert.deepEqual(findErrors(pages.map((page) => [page, readFileSync(join(ROOT, page), 'utf8')])), [])
})

test("the fragments of the latest release's manual compile", { skip: missingForPages() }, () => {
  const pages: [string, string][] = []
  const brokenFolders = new Map<string, string>()
  for (const page of listReleasedFiles().filter(isPageWithFragments)) {
    const breaks = BREAKS.filter((listed) => listed.page === page)
    const { upgraded, incomplete } = createVersions(readReleasedFile(page), breaks, 'types')
    pages.push([`upgraded/${page}`, upgraded])
    for (const { entry, text } of incomplete) {
      const folder = `broken-${brokenFolders.size}/`
      brokenFolders.set(folder, entry)
      pages.push([folder + page, text])
    }
  }

  const errors = findErrors(pages)
  const unexpected = errors.filter((error) => !error.startsWith('broken-'))
  assert.deepEqual(unexpected, [])
  for (const [folder, entry] of brokenFolders) {
    const hasFailed = errors.some((error) => error.startsWith(folder))
    assert.ok(hasFailed, `The page compiles without the step of "${entry}"`)
  }
})
