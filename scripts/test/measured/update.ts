// Ends `npm test -- --measure`: merges the recordings of the run into costs.tsv.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../test-files.ts'
import { COSTS_FILE, formatCosts, readCosts, updateCosts } from './costs.ts'
import type { Recording } from './recorder.ts'

/** Tests that share a broker may depend on each other, so their file is not listed by test, and always runs completely. */
const SHARES_STATE = /^ *before\(|^let |^const .* = await /m

/** `log` has the lines that recorder.ts has appended. Returns a line for the summary. */
export function updateMeasurements(log: string, allFiles: readonly string[]): string {
  const lines = existsSync(log) ? readFileSync(log, 'utf8').trimEnd().split('\n') : []
  const recordings = lines
    .map((line): Recording => JSON.parse(line))
    .map((each) => (SHARES_STATE.test(readFileSync(join(root, each.file), 'utf8')) ? { ...each, tests: {} } : each))

  writeFileSync(COSTS_FILE, formatCosts(updateCosts(readCosts(), recordings, allFiles)))
  return `Measured ${recordings.length} files. Commit scripts/test/measured/costs.tsv.`
}
