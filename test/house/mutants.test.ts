import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { allMutants } from '../../scripts/mutants/all.ts'
import { judge, type TestRun } from '../../scripts/mutants/gate.ts'
import { plant } from '../../scripts/mutants/plant.ts'
import { findTestFiles, root } from '../../scripts/test/test-files.ts'
import { isInGate } from '../../scripts/test/tiers.ts'

const testFiles = new Set(findTestFiles())
const read = (file: string): string => readFileSync(join(root, file), 'utf8')

test('the edits of every mutant apply to the current sources', () => {
  const problems = allMutants.flatMap((mutant) => {
    const planted = plant(read(mutant.file), mutant)
    return 'problem' in planted ? [`${mutant.name}: ${mutant.file}: ${planted.problem}`] : []
  })
  assert.deepEqual(problems, [])
})

test('every mutant refers to a test that the gate runs', () => {
  const problems = allMutants.flatMap(({ name, killedBy: { file, title } }) => {
    if (!testFiles.has(file) || !isInGate(file)) return [`${name}: the gate does not run ${file}`]
    return title !== '' && read(file).includes(title) ? [] : [`${name}: ${file} has no test "${title}"`]
  })
  assert.deepEqual(problems, [])
})

test('the simulations that --explore searches exist', () => {
  const simulations = new Set(allMutants.flatMap(({ simulation }) => simulation ?? []))
  assert.deepEqual([...simulations.difference(testFiles)], [])
})

test('a mutant is killed only if the same test passes without the bug and fails with it', () => {
  const runs: Record<string, TestRun> = {
    passes: { results: [{ title: 'a', outcome: 'passed' }] },
    fails: { results: [{ title: 'a', outcome: 'failed' }], error: 'AssertionError' },
    'fails in another test': { results: [{ title: 'b', outcome: 'failed' }], error: 'AssertionError' },
    crashes: { results: [{ title: 'a', outcome: 'crashed' }], error: 'ReferenceError' },
    'does not load': { results: [], error: 'SyntaxError' },
    'runs no test': { results: [] }
  }
  const kills = Object.keys(runs)
    .flatMap((control) => Object.keys(runs).map((mutated) => ({ control, mutated })))
    .filter(({ control, mutated }) => judge({ control: runs[control], mutated: runs[mutated] }).isKilled)
  assert.deepEqual(kills, [{ control: 'passes', mutated: 'fails' }])
})
