import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { dirname } from 'node:path'
import { test } from 'node:test'
import { allMutants } from '../../../scripts/mutants/all.ts'
import { AREAS, findArea, isInArea } from '../../../scripts/test/areas.ts'
import { planNearest, planSchedule } from '../../../scripts/test/schedule.ts'
import { selectTests } from '../../../scripts/test/selection.ts'
import { findTestFiles, root } from '../../../scripts/test/test-files.ts'
import { FULL_SUITE_ONLY, GATE_END_TO_END } from '../../../scripts/test/tiers.ts'

const allFiles = findTestFiles()
const testMap = new Map([
  ['packages/node/coordinator/src/offsets/bulk-deletions.ts', ['test/cluster/replication.sim.ts']]
])
const select = (...args: string[]) => selectTests(args, { allFiles, isCi: false, testMap })
const missingFrom = (files: readonly string[], expected: readonly string[]) =>
  expected.filter((file) => !files.includes(file))

test('every test file and every source file belongs to an area', () => {
  const others = globSync(['packages/*/*/src/**/*.ts', '{packages/*/*/test,test}/**/*.long.ts'], { cwd: root })
  assert.deepEqual(
    [...allFiles, ...others].filter((file) => findArea(file) === undefined),
    []
  )
  assert.equal(findArea('packages/unlisted/test/a.test.ts'), undefined)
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
  ['packages/libraries/client/src/share/worker/worker.ts', 'queue', 'test/queue/apache.e2e.ts'],
  ['./packages/services/backup/src/index.ts', 'backup', 'test/backup/commands.e2e.ts'],
  [
    `${root}/packages/plugins/connect-postgres/src/database.ts`,
    'cdc',
    'packages/plugins/connect-postgres/test/integration/debezium.e2e.ts'
  ],
  ['packages/services/operations/src/live/subscription.ts', 'http', 'test/http/service.e2e.ts'],
  ['deploy/helm/odradek/values.yaml', 'deploy', 'test/deploy/shipped.e2e.ts']
]) {
  test(`a source file of the area ${area} that is not in the map selects the whole area`, () => {
    assert.deepEqual(missingFrom(select(source).files, select(area).files), [])
    assert.ok(select(source).files.includes(distantTest))
  })
}

test('a source file in the map selects its tests, those that import it, and new tests in its folder', () => {
  const source = 'packages/node/broker/src/lifecycle/isolation-rules.ts'
  const measured = 'packages/node/broker/test/lifecycle/listeners.test.ts'
  const { files, nearest } = selectTests([source], {
    allFiles,
    isCi: false,
    testMap: new Map([
      [source, ['test/cluster/replication.sim.ts']],
      ['other.ts', [measured]]
    ])
  })
  assert.deepEqual(files, nearest)
  const expected = [
    'packages/node/broker/test/lifecycle/isolation-rules.test.ts',
    'packages/node/broker/test/lifecycle/start-steps.sim.ts',
    'test/cluster/replication.sim.ts'
  ]
  assert.deepEqual(missingFrom(files, expected), [])
  assert.deepEqual(missingFrom(files, [measured, 'packages/node/broker/test/replica/leading.test.ts']).length, 2)
  assert.deepEqual(select('storage').nearest, [])
})

test('a source file selects the tests that kill its mutants, even if the map omits them', () => {
  const source = 'packages/node/broker/src/handlers/44-incremental-alter-configs.ts'
  const killers = allMutants.filter(({ file }) => file === source).map(({ killedBy }) => killedBy.file)
  const { nearest } = selectTests([source], { allFiles, isCi: false, testMap: new Map([[source, []]]) })
  assert.ok(killers.length > 0)
  assert.deepEqual(missingFrom(nearest, killers), [])
})

test('a source file that is not in the map starts with the tests that import it, and those of its importers', () => {
  assert.ok(
    select('packages/foundation/world/src/node/tls/tls-server.ts').nearest.includes(
      'packages/foundation/world/test/node/tls-server.test.ts'
    )
  )
  assert.ok(select('scripts/test/areas.ts').nearest.includes('test/house/runner/selection.test.ts'))
  assert.ok(
    select('packages/node/coordinator/src/offsets/delete.ts').nearest.includes('test/cluster/replication.sim.ts')
  )
})

test('long batches start first, but the nearest tests start with the cheapest', () => {
  const files = ['test/house/layers.test.ts', 'test/house/errors.test.ts', 'test/house/unused.slow.test.ts']
  const estimate = (file: string) => [9, 1, 6][files.indexOf(file)]
  assert.deepEqual(planSchedule(files, estimate).unit, [[files[0], files[1]], [files[2]]])
  assert.deepEqual(planNearest(files, [], estimate), [[files[1]], [files[2]], [files[0]]])
})

test("the tests of a source file's own folder run before cheaper ones", () => {
  const folder = 'packages/node/broker/test/lifecycle'
  const source = 'packages/node/broker/src/lifecycle/isolation-rules.ts'
  const distant = 'test/cluster/replication.sim.ts'
  const { nearest, neighbours } = selectTests([source], {
    allFiles,
    isCi: false,
    testMap: new Map([[source, [distant]]])
  })
  const order = planNearest(nearest, neighbours, (file) => (file === distant ? 1 : 9)).flat()
  assert.ok(neighbours.includes(`${folder}/start-steps.sim.ts`))
  assert.equal(order.indexOf(distant), nearest.filter((file) => dirname(file) === folder).length)
})

test('the gate fills its batches by cost, and the files of a batch form the same batch again', () => {
  const files = ['test/house/errors.test.ts', 'test/house/layers.test.ts', 'test/house/unused.slow.test.ts']
  const plan = (some: string[]) => planSchedule(some, (file) => (file === files[0] ? 99 : 1), { isGate: true }).unit
  assert.deepEqual(plan(files), [[files[0]], files.slice(1)])
  assert.deepEqual(plan(files.slice(1)), [files.slice(1)])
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
