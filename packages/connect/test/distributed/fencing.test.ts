import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import type { Random } from '@odradek/world'
import { type ConfigRecord, ConfigState, configRecords } from '../../src/distributed/config-state.ts'
import { ConfigStore } from '../../src/distributed/config-store.ts'
import { Fencing, type FencingOptions } from '../../src/distributed/fencing.ts'
import { SessionKeys } from '../../src/distributed/session.ts'
import { ElsewhereError } from '../../src/herder/herder.ts'
import { SIGNATURE, SIGNATURE_ALGORITHM } from '../../src/rest/forward.ts'
import { FakeHost } from '../worker/fakes.ts'
import { CONFIG, startWorker, TASK } from './fake-worker.ts'

const tasks = (count: number): ConfigRecord[] => [
  ...Array.from({ length: count }, (_, id) => configRecords.task('c', id, { id: String(id) })),
  configRecords.commit('c', count)
]

/** A leader whose connector had `before` tasks, and now has `after`. */
function leader(before: number, after: number, duringFencing: ConfigRecord[] = []) {
  const state = new ConfigState()
  let offset = 0
  const write = async (records: readonly ConfigRecord[]): Promise<void> => {
    for (const { key, value } of records) state.apply(key, value, offset++)
  }
  void write([
    configRecords.connector('c', { name: 'c' }),
    ...tasks(before),
    configRecords.fencing('c', before),
    ...tasks(after)
  ])
  const fenced: string[] = []
  const fenceProducers = (ids: string[]) => {
    fenced.push(...ids)
    return write(duringFencing)
  }
  const fencing = new Fencing({
    options: { world: new FakeHost().world, kafka: { admin: () => ({ fenceProducers, close: () => undefined }) } },
    configs: { view: state.view, write, refresh: async () => true },
    group: { isLeader: true },
    requests: { run: async (work: () => unknown) => work() },
    offsets: { of() {}, offsetsTopic() {} },
    groupId: 'g',
    isEnabled: true
  } as unknown as FencingOptions)
  return { fencing, fenced, state, write }
}

test('the producers of all earlier tasks are fenced once, before new tasks may start', async () => {
  const { fencing, fenced, state } = leader(3, 1)
  assert.equal(state.view.needsFencing('c'), true)
  await fencing.fence('c')
  await fencing.fence('c')
  assert.deepEqual([fenced, state.view.needsFencing('c')], [['g-c-0', 'g-c-1', 'g-c-2'], false])
})

test('a single task needs no fencing only when a single one follows it', async () => {
  for (const [after, expected] of [
    [1, []],
    [2, ['g-c-0']]
  ] as const) {
    const { fencing, fenced } = leader(1, after)
    await fencing.fence('c')
    assert.deepEqual(fenced, expected)
  }
})

test('a fencing does not count for task configs that were written during it', async () => {
  const { fencing, state } = leader(2, 2, tasks(3))
  await assert.rejects(fencing.fence('c'), { status: 409 })
  assert.equal(state.view.needsFencing('c'), true)
})

test('a signature holds only for its body, its key and an accepted algorithm', () => {
  const keys = new SessionKeys({ bytes: randomBytes } as unknown as Random, {})
  const key = keys.make(0)
  const headers = keys.sign(key, '[]')
  const signed = { body: '[]', signature: headers[SIGNATURE], algorithm: headers[SIGNATURE_ALGORITHM] }
  keys.verify(key, signed)
  assert.throws(() => keys.verify(key, { ...signed, body: '[{}]' }), { status: 403 })
  assert.throws(() => keys.verify(keys.make(0), signed), { status: 403 })
  assert.throws(() => keys.verify(key, { ...signed, algorithm: 'HmacMD5' }), { status: 400 })
  assert.throws(() => keys.verify(undefined, signed), { status: 503 })
  assert.equal(keys.keyExpiry(key), 3_600_000)
})

for (const [reason, answer] of [
  ['it is revoked', { assigned: new Map(), revoked: TASK }],
  ['the coordinator does not respond', undefined]
] as const)
  test(`a worker stops its task when ${reason}`, async (t) => {
    const { seen, rebalance } = await startWorker(t)
    assert.equal(seen.running, 1)
    await rebalance(answer)
    await rebalance({ assigned: new Map() })
    assert.equal(seen.running, 0)
  })

test('a task with new configs stops before the rebalance, and starts after it', async (t) => {
  const { fake, seen, topics } = await startWorker(t)
  topics.configs.push(configRecords.task('c', 0, { ...CONFIG, a: 'b' }), configRecords.commit('c', 1))
  await fake.pass(3000)
  assert.deepEqual(seen, { running: 1, runningAtJoins: [0, 0] })
})

test('a task that was assigned for other configs starts only after another rebalance', async (t) => {
  const { seen } = await startWorker(t, { configOffset: 1 })
  assert.deepEqual(seen, { running: 1, runningAtJoins: [0, 0] })
})

test('a worker that has lost the lead gives up its producer, and changes neither configs nor offsets', async (t) => {
  const { fake, herder, topics, rebalance } = await startWorker(t)
  const resign = t.mock.method(ConfigStore.prototype, 'resign')
  await rebalance({ leader: 'other' })
  assert.equal(resign.mock.callCount(), 1)
  for (const request of [
    () => herder.create({ ...CONFIG, name: 'd' }, 'RUNNING'),
    () => herder.configure(CONFIG),
    () => herder.patch('c', {}),
    () => herder.delete('c'),
    () => herder.setTarget('c', 'STOPPED'),
    () => herder.alterOffsets('c')
  ])
    await assert.rejects(fake.outcome<unknown>(request()), ElsewhereError)
  assert.equal(topics.configs.length, 3)
})

test('the leader replaces no connector by creating one, stores no invalid one, and writes a target state first', async (t) => {
  const { fake, herder, topics } = await startWorker(t)
  await assert.rejects(fake.outcome(herder.create(CONFIG, 'RUNNING')), { status: 409 })
  await assert.rejects(fake.outcome(herder.create({ ...CONFIG, name: 'd', 'tasks.max': '0' }, 'RUNNING')), {
    status: 400
  })
  await assert.rejects(fake.outcome(herder.patch('c', { 'tasks.max': '0' })), { status: 400 })
  await fake.outcome(herder.create({ ...CONFIG, name: 'd' }, 'STOPPED'))
  await fake.outcome(herder.delete('d'))
  assert.deepEqual(
    topics.configs.slice(3).map(({ key, value }) => `${key} ${value === null ? 'deleted' : 'set'}`),
    ['target-state-d set', 'connector-d set', 'connector-d deleted', 'target-state-d deleted']
  )
})

test('offsets change only for a stopped connector, after its producers are fenced', async (t) => {
  const { fake, herder, topics, seen } = await startWorker(t)
  const entries = [{ partition: { file: 'a' }, offset: { position: 5 } }]
  const fence = t.mock.method(Fencing.prototype, 'fence', async () => assert.equal(topics.offsets.length, 0))
  await assert.rejects(fake.outcome(herder.alterOffsets('c', entries)), { status: 400 })
  await fake.outcome(herder.setTarget('c', 'STOPPED'))
  await fake.outcome(herder.alterOffsets('c', entries))
  assert.deepEqual([seen.running, fence.mock.callCount()], [0, 1])
  assert.deepEqual(await fake.outcome(herder.connectorOffsets('c')), entries)
  await fake.outcome(herder.setTarget('c', 'PAUSED'))
  await fake.pass(1000)
  await assert.rejects(fake.outcome(herder.alterOffsets('c')), { status: 400 })
})

test('each fencing has the transactional ids of the tasks just before it', async () => {
  const { fencing, fenced, write } = leader(1, 3)
  await fencing.fence('c')
  const ids = [0, 1, 2].map((task) => fencing.exactlyOnceDuties({ connector: 'c', task }, {})?.transactionalId)
  await write(tasks(2))
  await fencing.fence('c')
  assert.deepEqual(fenced, ['g-c-0', ...ids])
})

test('the fencing of one connector does not count for another, during it or after it', async () => {
  for (const isDuring of [true, false]) {
    const { fencing, fenced, write } = leader(2, 1)
    await write([configRecords.connector('d', {}), configRecords.fencing('d', 1), configRecords.commit('d', 0)])
    const first = fencing.fence('c')
    for (let turn = 0; turn < 20 && fenced.length === 0; turn++) await Promise.resolve()
    if (!isDuring) await first
    await Promise.all([first, fencing.fence('d')])
    assert.deepEqual(fenced, ['g-c-0', 'g-c-1', 'g-d-0'])
  }
})
