import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { test } from 'node:test'
import { allMutants } from '../../../scripts/mutants/all.ts'
import { AREAS, findAreas, isInArea } from '../../../scripts/test/areas.ts'
import { planNearest, planSchedule } from '../../../scripts/test/schedule.ts'
import { selectTests } from '../../../scripts/test/selection.ts'
import { findTestFiles, root } from '../../../scripts/test/test-files.ts'
import { FULL_SUITE_ONLY, GATE_END_TO_END } from '../../../scripts/test/tiers.ts'

const allFiles = findTestFiles()
const select = (...args: string[]) => selectTests(args, { allFiles, isCi: false })
const missingFrom = (files: readonly string[], expected: readonly string[]) =>
  expected.filter((file) => !files.includes(file))

test('every test file and every source file belongs to an area', () => {
  const others = globSync(['packages/*/*/src/**/*.ts', '{packages/*/*/test,test}/**/*.long.ts'], { cwd: root })
  assert.deepEqual(
    [...allFiles, ...others].filter((file) => findAreas(file).length === 0),
    []
  )
  assert.deepEqual(findAreas('packages/node/unlisted/test/a.test.ts'), [])
})

test('the gate has an end-to-end test of every area, and each of those files exists', () => {
  assert.deepEqual(
    AREAS.filter((area) => !GATE_END_TO_END.some((file) => isInArea(file, area))),
    []
  )
  assert.deepEqual(missingFrom(allFiles, GATE_END_TO_END), [])
})

test('CI runs the gate, which includes the quick tests and every simulation that is not listed as too expensive', () => {
  const gate = selectTests([], { allFiles, isCi: true })
  assert.deepEqual(gate, select('--gate'))
  assert.ok(gate.hasStaticChecks)
  assert.deepEqual(missingFrom(gate.files, select().files), [])
  assert.deepEqual(missingFrom(gate.files, select('--only', 'unit,golden,sim').files), FULL_SUITE_ONLY.toSorted())
})

for (const [source, area, distantTest] of [
  ['packages/libraries/client/src/share/worker/worker.ts', 'queue', 'packages/libraries/queue/test/work.sim.ts'],
  ['./packages/services/backup/src/index.ts', 'backup', 'test/backup/schemas.sim.ts'],
  [`${root}/packages/node/broker/src/replica/partition.ts`, 'cluster', 'test/cluster/replication.sim.ts'],
  ['packages/programs/cli/src/commands/kafka-acls.ts', 'commands', 'test/operations/shop/several-items.sim.ts'],
  ['packages/libraries/outbox/src/index.ts', 'outbox', 'test/outbox/outbox.e2e.ts'],
  ['deploy/helm/odradek/values.yaml', 'deploy', 'test/deploy/chart.e2e.ts']
]) {
  test(`a source file selects the unit tests and simulations of the area ${area}, and its part of the gate`, () => {
    const { files } = select(source)
    assert.deepEqual(missingFrom(files, select(area, '--only', 'unit,golden,sim').files), [])
    assert.ok(files.includes(distantTest))
    assert.deepEqual(
      missingFrom(
        GATE_END_TO_END,
        files.filter((file) => file.endsWith('.e2e.ts'))
      ),
      []
    )
    assert.ok(!files.includes('test/mirror/chain.sim.ts'))
  })
}

test('every source file selects the tests that kill its mutants, and runs them first', () => {
  // One source file of each package keeps the test quick.
  const samples = new Map(allMutants.map((mutant) => [mutant.file.split('/src/')[0], mutant]))
  for (const { file, killedBy } of samples.values()) assert.ok(select(file).nearest?.includes(killedBy.file), file)
})

test('long batches start first, but the nearest tests start with the cheapest', () => {
  const files = ['test/house/layers.test.ts', 'test/house/errors.test.ts', 'test/house/unused.slow.test.ts']
  const estimate = (file: string) => [9, 1, 6][files.indexOf(file)]
  assert.deepEqual(planSchedule(files, estimate).unit, [[files[0], files[1]], [files[2]]])
  assert.deepEqual(planNearest(files, [], estimate), [[files[1]], [files[2]], [files[0]]])
})

test("the tests of a source file's own folder run before cheaper ones", () => {
  const own = 'packages/node/broker/test/lifecycle/start-steps.sim.ts'
  const distant = 'packages/node/broker/test/replica/leading.test.ts'
  const { files, nearest = [] } = select('packages/node/broker/src/lifecycle/isolation-rules.ts')
  const order = planNearest(files, nearest, (file) => (file === distant ? 1 : 9)).flat()
  assert.ok(nearest.includes(own))
  assert.equal(order.indexOf(distant), nearest.length)
  assert.equal(select('storage').nearest, undefined)
})

test('the gate and the full suite fill batches by cost, and the files of a batch form the same batch again', () => {
  const files = ['test/house/errors.test.ts', 'test/house/layers.test.ts', 'test/house/unused.slow.test.ts']
  for (const tier of ['gate', 'full'] as const) {
    const plan = (some: string[]) => planSchedule(some, (file) => (file === files[0] ? 99 : 1), tier).unit
    assert.deepEqual(plan(files), [[files[0]], files.slice(1)])
    assert.deepEqual(plan(files.slice(1)), [files.slice(1)])
  }
})

test('a test file selects only itself, and any other word matches paths', () => {
  assert.deepEqual(select('test/queue/apache.e2e.ts').files, ['test/queue/apache.e2e.ts'])
  assert.deepEqual(select('runner/selec').files, ['test/house/runner/selection.test.ts'])
})

test('the shards schedule every file once, and the static checks once', () => {
  const shards = [1, 2, 3].map((number) => select('--all', '--shard', `${number}/3`))
  const scheduled = shards.flatMap(({ files }) => Object.values(planSchedule(files, () => 1)).flat(2))
  assert.deepEqual(scheduled.sort(), allFiles)
  assert.deepEqual(
    shards.map(({ hasStaticChecks }) => hasStaticChecks),
    [true, false, false]
  )
})

test('a mistyped argument is an error, even alongside a valid one', () => {
  for (const line of [
    'queue bakcup',
    '--al',
    '--only sim,e2',
    '--all --shard 5/4',
    '--all --shard 0/4',
    '--shard 1/2'
  ]) {
    assert.throws(() => select(...line.split(' ')), Error, line)
  }
})
