// What the records of the config and status topics add up to after deletions, compaction and late writers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import { Changes } from '../../src/distributed/changes.ts'
import { type ConfigRecord, ConfigState, configRecords } from '../../src/distributed/config-state.ts'
import { SessionKeys } from '../../src/distributed/session.ts'
import { StatusState, statusRecords } from '../../src/distributed/status-state.ts'
import { CONNECTOR } from '../../src/distributed/work.ts'

const { connector, task, commit, target, fencing } = configRecords
const [CREATED, DELETED, TASK, COMMIT] = [
  connector('c', {}),
  connector('c', null),
  task('c', 0, { a: 'b' }),
  commit('c', 1)
]

function replay(records: readonly ConfigRecord[], state = new ConfigState()): ConfigState {
  for (const { key, value } of records) state.apply(key, value, Math.max(0, state.offset))
  return state
}

for (const [name, records] of Object.entries({
  'without a commit': [CREATED, TASK],
  'of an earlier commit': [CREATED, TASK, COMMIT, COMMIT],
  'with a missing one': [CREATED, TASK, commit('c', 2)],
  'of a deleted connector': [CREATED, TASK, COMMIT, DELETED, CREATED],
  'that were not committed before a deletion': [CREATED, TASK, DELETED, CREATED, COMMIT],
  'that compaction has left of a connector': [TASK, COMMIT, CREATED]
}))
  test(`task configs ${name} do not run`, () => assert.deepEqual(replay(records).view.taskConfigs('c'), []))

test('a snapshot keeps all of its state, and the number of tasks to fence outlasts their connector', () => {
  const state = replay([CREATED, fencing('c', 3), TASK, COMMIT, target('c', 'PAUSED')])
  const snapshot = state.snapshot()
  replay([fencing('c', 1), DELETED, target('c', null)], state)
  assert.deepEqual(
    [snapshot, state.view].map((each) => [
      each.offset,
      each.connectors.size,
      each.targetState('c'),
      each.taskConfigs('c'),
      each.taskCountRecord('c'),
      each.needsFencing('c')
    ]),
    [
      [5, 1, 'PAUSED', [{ a: 'b' }], 3, true],
      [8, 0, 'RUNNING', [], 1, false]
    ]
  )
})

test('of two requests for a restart, the one that restarts more stays', () => {
  const requests = [true, false].flatMap((onlyFailed) =>
    [false, true].map((includeTasks) => ({ connector: 'c', includeTasks, onlyFailed }))
  )
  const changes = new Changes()
  for (const first of requests.keys())
    for (const second of requests.keys()) {
      for (const at of [first, second]) changes.add({ kind: 'restart', request: requests[at] }, new ConfigState().view)
      assert.deepEqual(changes.take().restarts, [requests[Math.max(first, second)]])
    }
})

test('only a late UNASSIGNED of the former worker of a running task is ignored', () => {
  const status = { trace: null, version: null, generation: 5 }
  for (const [id, before, after, isIgnored] of [
    [0, {}, {}, true],
    [0, { generation: 6 }, {}, true],
    [0, { generation: 4 }, {}],
    [0, { state: 'FAILED' }, {}],
    [0, {}, { state: 'FAILED' }],
    [0, {}, { workerId: 'new' }],
    [CONNECTOR, {}, {}]
  ] as const) {
    const [state, unit] = [new StatusState(), { connector: 'c', task: id }]
    const both = [
      { ...status, state: 'RUNNING', workerId: 'new', ...before },
      { ...status, state: 'UNASSIGNED', workerId: 'old', ...after }
    ] as const
    for (const { key, value } of both.map((each) => statusRecords.unit(unit, each))) state.apply(key, value)
    assert.deepEqual(state.get(unit), both[isIgnored ? 0 : 1])
  }
  for (const key of ['status-topic-t', 'status-task-c'])
    assert.throws(() => new StatusState().apply(key, null), /the key/)
})

test('a session key of other settings is replaced at once, and unusable settings are refused', () => {
  const keys = (name: string, value: string) =>
    new SessionKeys(new VirtualWorld().random, { [`inter.worker.${name}`]: value })
  const lasting = keys('key.ttl.ms', '0')
  assert.deepEqual(
    [lasting.make(5), keys('key.size', '128').make(5), { ...lasting.make(5), algorithm: 'HmacSHA1' }].map((key) =>
      lasting.keyExpiry(key)
    ),
    [Infinity, 0, 0]
  )
  for (const [name, value] of [
    ['key.size', '39'],
    ['key.generation.algorithm', 'x'],
    ['verification.algorithms', 'HmacSHA256,x'],
    ['signature.algorithm', 'HmacSHA1']
  ])
    assert.throws(() => keys(name, value), { name: 'ConfigException' })
})

test('the commit, fencing and deletion of another connector leave the tasks of this one', () => {
  const others = [
    connector('c-1', {}),
    task('c-1', 0, {}),
    commit('c-1', 1),
    fencing('c-1', 1),
    target('c-1', null),
    connector('c-1', null)
  ]
  const { view } = replay([CREATED, target('c', 'PAUSED'), TASK, ...others, COMMIT, ...others])
  assert.deepEqual(view.taskConfigs('c'), [{ a: 'b' }])
  assert.equal(view.needsFencing('c'), true)
  assert.equal(view.targetState('c'), 'PAUSED')
})

test('each connector keeps its own request for a restart', () => {
  const changes = new Changes()
  const requests = ['c', 'd'].map((name) => ({ connector: name, includeTasks: true, onlyFailed: false }))
  for (const request of requests) changes.add({ kind: 'restart', request }, new ConfigState().view)
  assert.deepEqual(changes.take().restarts, requests)
})
