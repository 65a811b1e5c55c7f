// A format is something that a release leaves behind, and that later releases must continue from.
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { fixtureFolder, releases } from '../releases.ts'

export interface StoredFormat {
  readonly name: string
  /** What `verify` shows, as the title of its test. */
  readonly title: string
  /** Writes the fixture into the folder. Runs once, with the code of the release. */
  record(folder: string): Promise<void>
  /** Runs with the current code, for the folder of every release that has recorded the format. */
  verify(folder: string, t: TestContext): Promise<void>
}

/** The gate verifies the oldest fixture of each format, and the full suite the others. */
export function testFormats(formats: readonly StoredFormat[], tier: 'gate' | 'full' = 'gate'): void {
  for (const { name, title, verify } of formats) {
    const recorded = releases.filter((release) => release.formats.includes(name))
    for (const { commit } of tier === 'gate' ? recorded.slice(0, 1) : recorded.slice(1))
      test(`${name} of ${commit}: ${title}`, (t) => verify(fixtureFolder(commit), t))
  }
}

export const createScratchFolder = () => mkdtempDisposableSync(join(tmpdir(), 'odradek-release-'))
export const readJson = <T>(path: string): T => JSON.parse(readFileSync(path, 'utf8'))
export const writeJson = (path: string, value: unknown): void =>
  writeFileSync(path, `${JSON.stringify(value, null, 2)}\n`)
