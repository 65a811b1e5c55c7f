import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { allMutants } from '../../scripts/mutants/all.ts'
import { plant } from '../../scripts/mutants/plant.ts'

const root = join(import.meta.dirname, '../..')

test('every planted bug of `npm run mutants` finds its place in the sources', () => {
  const problems = allMutants.flatMap((mutant) => {
    const planted = plant(readFileSync(join(root, mutant.file), 'utf8'), mutant)
    return 'problem' in planted ? [`${mutant.name}: ${mutant.file}: ${planted.problem}`] : []
  })
  assert.deepEqual(problems, [])
})

test('every planted bug names a simulation that exists', () => {
  const named = new Set(allMutants.map(({ simulation }) => simulation))
  assert.deepEqual(
    [...named].filter((file) => !existsSync(join(root, file))),
    []
  )
})
