import assert from 'node:assert/strict'
import { existsSync, globSync } from 'node:fs'
import { test } from 'node:test'
import { AREAS, findArea, isInArea } from '../../../scripts/test/areas.ts'
import { planSchedule } from '../../../scripts/test/schedule.ts'
import { listSubjects, selectTests } from '../../../scripts/test/selection.ts'
import { findTestFiles, root } from '../../../scripts/test/test-files.ts'
import { FULL_SUITE_ONLY, GATE_END_TO_END } from '../../../scripts/test/tiers.ts'

const allFiles = findTestFiles()
const select = (...args: string[]) => selectTests(args, { allFiles, isCi: false })
const missingFrom = (files: readonly string[], expected: readonly string[]) =>
  expected.filter((file) => !files.includes(file))

test('every test file and every source file belongs to an area', () => {
  const others = globSync(['packages/*/src/**/*.ts', '{packages/*/test,test}/**/*.long.ts'], { cwd: root })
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
  ['packages/client/src/share/worker/worker.ts', 'queue', 'test/queue/apache.e2e.ts'],
  ['./packages/backup/src/index.ts', 'backup', 'test/backup/commands.e2e.ts'],
  [`${root}/packages/connectors/src/postgres/database.ts`, 'cdc', 'test/connect/postgres/debezium.e2e.ts'],
  ['packages/operations/src/live/subscription.ts', 'http', 'test/rest/service.e2e.ts'],
  ['deploy/helm/odradek/values.yaml', 'deploy', 'test/deploy/shipped.e2e.ts']
]) {
  test(`a source file of the area ${area} selects the whole area`, () => {
    assert.deepEqual(missingFrom(select(source).files, select(area).files), [])
    assert.ok(select(source).files.includes(distantTest))
  })
}

test('a source file also selects the tests of other areas that import it directly', () => {
  const outsideArea = (source: string) => missingFrom(select(String(findArea(source))).files, select(source).files)
  assert.deepEqual(outsideArea('packages/world/src/node/tls/tls-server.ts'), [
    'packages/world/test/node/tls-server.test.ts'
  ])
  // The tests of the previous release import this file only through their runner.
  assert.deepEqual(outsideArea('scripts/test/batches.ts'), [])
})

test('the tests that import a source file or name it as their subject come first', () => {
  assert.deepEqual(select('packages/storage/src/producers/batch-search.ts').nearest, [
    'packages/broker/test/produce/late-retries.test.ts'
  ])
  assert.ok(select('packages/broker/src/fetch/subscription.ts').nearest.includes('test/cluster/fetch-work.sim.ts'))
  assert.deepEqual(select('storage').nearest, [])

  const subjects = allFiles.flatMap(listSubjects).filter((path) => /^packages\/[\w-]+\/src\//.test(path))
  assert.deepEqual(
    [...new Set(subjects)].filter((path) => !existsSync(`${root}/${path}`)),
    []
  )
})

test('a test file selects only itself, and any other word matches paths', () => {
  assert.deepEqual(select('test/queue/apache.e2e.ts').files, ['test/queue/apache.e2e.ts'])
  assert.deepEqual(select('runner/selec').files, ['test/house/runner/selection.test.ts'])
})

test('the shards schedule every file once, and the static checks once', () => {
  const shards = [1, 2, 3].map((number) => select('--all', '--shard', `${number}/3`))
  const scheduled = shards.flatMap(({ files }) => Object.values(planSchedule(files)).flat(2))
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
