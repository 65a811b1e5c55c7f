// Records the fixtures of a release. Run it in an unmodified checkout of that release, and commit the changes in fixtures/.
// It records only the formats that the release still lacks, so it never replaces a fixture.
// Later code must keep working with a recorded release, so the full suite must have passed first.
//
//   node test/release/record.ts COMMIT [--allow-skipped]
import { existsSync, mkdirSync } from 'node:fs'
import { findReleaseObstacle } from '../../scripts/test/full-suite.ts'
import { allFormats } from './formats/all.ts'
import { writeJson } from './formats/format.ts'
import { findCheckoutMismatch } from './previous/checkout.ts'
import { fixtureFolder, RELEASES_FILE, ROOT, releases } from './releases.ts'

const [commit = ''] = process.argv.slice(2)
if (!/^[0-9a-f]{7,40}$/.test(commit)) throw new Error('Give the hash of the release commit: record.ts COMMIT')

// An interrupted run has passed this check, and its fixtures have invalidated some of the results.
const untested = existsSync(fixtureFolder(commit))
  ? undefined
  : findReleaseObstacle({ allowsSkipped: process.argv.includes('--allow-skipped') })
const obstacles = [findCheckoutMismatch(ROOT, commit), untested].filter((obstacle) => obstacle !== undefined)
if (obstacles.length > 0) {
  console.error(obstacles.join('\n'))
  process.exit(1)
}

const byCommit = new Map(releases.map((release) => [release.commit, release]))
mkdirSync(fixtureFolder(commit), { recursive: true })
for (const { name, record } of allFormats) {
  const recorded = byCommit.get(commit)?.formats ?? []
  if (recorded.includes(name)) continue

  await record(fixtureFolder(commit))
  byCommit.set(commit, { commit, formats: [...recorded, name] })
  writeJson(RELEASES_FILE, [...byCommit.values()])
  console.log(`Recorded ${name}`)
}
