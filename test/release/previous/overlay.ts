// Builds a folder with the tests of a release and links to the current product and test kit.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { globSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readJson } from '../formats/format.ts'
import { fixtureFolder, ROOT } from '../releases.ts'
import type { Rewording } from './differences.ts'
import { analyzeModule, collectPublicTest, HARNESS_FILES, type PublicNames } from './selection.ts'

const FROM_RELEASE = ['test', ':(glob)packages/*/test/**', 'examples', 'docs', 'scripts', 'README.md', 'tsconfig.json']
const FROM_CHECKOUT = ['{node_modules,package.json,lib,bin,config}', 'packages/*/{src,bin,package.json}']

export const hasCommit = (commit: string): boolean =>
  spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status === 0

export interface Overlay {
  readonly folder: string
  readonly commit: string
}

export function extractRelease({ folder, commit }: Overlay, paths: readonly string[]): void {
  execFileSync('git', ['archive', `--output=${join(folder, 'release.tar')}`, commit, ...paths], { cwd: ROOT })
  execFileSync('tar', ['-xf', 'release.tar'], { cwd: folder })
}

export function createOverlay({ folder, commit }: Overlay, rewordings: readonly Rewording[]): void {
  extractRelease({ folder, commit }, FROM_RELEASE)
  for (const path of [...globSync(FROM_CHECKOUT, { cwd: ROOT }), ...HARNESS_FILES]) {
    rmSync(join(folder, path), { force: true })
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    symlinkSync(join(ROOT, path), join(folder, path))
  }

  for (const { file, from, to } of rewordings) {
    const parts = readFileSync(join(folder, file), 'utf8').split(from)
    assert.ok(parts.length > 1, `${file} of ${commit} does not contain the reworded text: ${from}`)
    writeFileSync(join(folder, file), parts.join(to))
  }
}

/** Returns the matching tests of public behaviour, and points their imports at the entry points. */
export function prepareTests({ folder, commit }: Overlay, patterns: readonly string[]): string[] {
  const publicNames = readJson<PublicNames>(join(fixtureFolder(commit), 'names.json'))
  const load = (file: string) => analyzeModule({ file, source: readFileSync(join(folder, file), 'utf8') }, publicNames)

  const selected = patterns.flatMap((pattern) => {
    const files = globSync(pattern, { cwd: folder }).filter((file) => {
      const modules = collectPublicTest(file, load)
      for (const [path, { source }] of modules ?? []) writeFileSync(join(folder, path), source)
      return modules !== undefined
    })
    assert.ok(files.length > 0, `${pattern} matches no test of public behaviour in ${commit}`)
    return files
  })
  return [...new Set(selected)].sort()
}
