// Writes the figures of bench/published.json into the benchmark page and the README. With --check, it only compares.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fillPage, readResults } from '../../bench/published.ts'

for (const file of ['docs/concepts/benchmarks.md', 'README.md']) {
  const path = join(import.meta.dirname, '../..', file)
  const page = readFileSync(path, 'utf8')
  const wanted = fillPage(page, readResults())
  if (!process.argv.includes('--check')) writeFileSync(path, wanted)
  else if (page !== wanted) {
    console.error(`${file} is stale: run node scripts/generate/benchmarks.ts`)
    process.exitCode = 1
  }
}
