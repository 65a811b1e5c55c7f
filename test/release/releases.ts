// The recorded releases. record.ts adds to the list.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

export interface Release {
  readonly commit: string
  /** The names of the formats that have a fixture. */
  readonly formats: readonly string[]
}

export const ROOT = join(import.meta.dirname, '../..')
export const RELEASES_FILE = join(import.meta.dirname, 'fixtures/releases.json')

/** Oldest first. */
export const releases: readonly Release[] = JSON.parse(readFileSync(RELEASES_FILE, 'utf8'))
export const LATEST_RELEASE = releases[releases.length - 1].commit

export const fixtureFolder = (commit: string): string => join(import.meta.dirname, 'fixtures', commit)
