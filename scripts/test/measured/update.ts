// Ends `npm test -- --measure`: merges the recordings of the run into the two committed tables.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root, testKind } from '../test-files.ts'
import { COSTS_FILE, formatCosts, readCosts, updateCosts } from './costs.ts'
import type { Recording } from './recorder.ts'
import { formatTestMap, readTestMap, TEST_MAP_FILE, updateTestMap } from './test-map.ts'

/** Tests that share a broker may depend on each other, so their file is not listed by test, and always runs completely. */
const SHARES_STATE = /^ *before\(|^let |^const .* = await /m

/** `log` has the lines that recorder.ts has appended. Returns a line for the summary. */
export function updateMeasurements(log: string, allFiles: readonly string[]): string {
  const lines = existsSync(log) ? readFileSync(log, 'utf8').trimEnd().split('\n') : []
  const recordings = lines
    .map((line): Recording => JSON.parse(line))
    .map((each) => (SHARES_STATE.test(readFileSync(join(root, each.file), 'utf8')) ? { ...each, tests: {} } : each))

  writeFileSync(COSTS_FILE, formatCosts(updateCosts(readCosts(), recordings, allFiles)))
  // End-to-end tests need toolchains, and run most of their code in other processes.
  const inProcess = recordings.filter(({ file }) => testKind(file) !== 'e2e')
  // The rounded costs of the file give the same map in every run.
  const map = updateTestMap(readTestMap(allFiles), inProcess, readCosts())
  writeFileSync(TEST_MAP_FILE, formatTestMap(new Map([...map].filter(([source]) => existsSync(join(root, source))))))
  return `Measured ${recordings.length} files. Commit the changes in scripts/test/measured.`
}
