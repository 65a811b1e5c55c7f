import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { compare, measure, ratchetFile } from '../../scripts/check/ratchet.ts'

test('files, functions and import cycles stay within the limits, or within their entries in ratchet.json', () => {
  assert.deepEqual(compare(JSON.parse(readFileSync(ratchetFile, 'utf8')), measure()), [])
})

test('the ratchet refuses growth and asks for an update when a number fell', () => {
  assert.deepEqual(compare({}, { 'a.ts': { lines: 701 } }), ['a.ts: lines 701, at most 700: split it'])
  assert.equal(compare({ 'a.ts': { functionLines: 90 } }, { 'a.ts': { functionLines: 91 } }).length, 1)
  assert.match(compare({ 'a.ts': { functionLines: 90 } }, { 'a.ts': { functionLines: 80 } })[0], /fell to 80/)
  assert.match(compare({ 'a.ts': { lines: 800 } }, {})[0], /fell to the limit/)
  assert.match(compare({}, { 'packages/a': { filesInCircles: 2 } })[0], /filesInCircles 2, at most 0/)
  assert.deepEqual(compare({ 'a.ts': { lines: 800 } }, { 'a.ts': { lines: 800 } }), [])
})

const LOOSE_FILES_MAX = 30
/** Folders that are a list, with one file for each API, command, peer, area or port. */
const LISTS = [
  'scripts/mutants/by-package',
  'packages/node/broker/src/handlers',
  'packages/programs/cli/bin',
  'packages/programs/cli/src/commands',
  'test/support/java'
]

test(`a folder of code has at most ${LOOSE_FILES_MAX} loose files, unless it is a list`, () => {
  const files = globSync('{packages,scripts,test,bench}/**/*.{ts,mjs,java}', {
    cwd: join(import.meta.dirname, '../..'),
    exclude: ['**/node_modules/**', '**/generated/**', '**/dist/**']
  })
  const crowded = [...Map.groupBy(files, (file) => dirname(file))]
    .filter(([folder, { length }]) => length > LOOSE_FILES_MAX && !LISTS.includes(folder))
    .map(([folder, { length }]) => `${folder} has ${length} files: group them in folders`)
  assert.deepEqual(crowded, [])
})
