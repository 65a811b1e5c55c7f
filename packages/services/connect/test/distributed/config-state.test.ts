// A reader of the compacted config topic agrees with a reader of all records, or knows that it lacks task configs (CN4).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import { openGoldens, testSeeds } from '@odradek/testkit'
import { type ConfigRecord, ConfigState, configRecords } from '../../src/distributed/config-state.ts'

const { connector, task, commit, target, fencing, restart } = configRecords

/** What leaders write, including writes of task configs that end before their commit. */
function createHistory(random: Prng): ConfigRecord[] {
  const records: ConfigRecord[] = []
  const versions = new Map<string, string>()
  for (let step = 0; step < 25; step++) {
    const name = ['c', 'c-1'][random.below(2)]
    const put = (version: string): ConfigRecord[] => {
      versions.set(name, version)
      return [connector(name, { version })]
    }
    const tasks = Array.from({ length: random.below(4) }, (_, id) => task(name, id, { step: String(step) }))
    const version = versions.get(name)
    const steps =
      version === undefined
        ? [() => put(`${step}`), () => [target(name, 'STOPPED'), ...put(`${step}`)]]
        : [
            () => put(version),
            () => put(`${step}`),
            () => [target(name, 'RUNNING'), ...tasks, commit(name, tasks.length)],
            () => [target(name, 'PAUSED'), ...tasks, commit(name, tasks.length)],
            () => tasks,
            () => [commit(name, 0), target(name, 'STOPPED')],
            () => [restart({ connector: name, includeTasks: true, onlyFailed: false })],
            () => [fencing(name, tasks.length)],
            () => (versions.delete(name) ? [connector(name, null), target(name, null)] : [])
          ]
    records.push(...steps[random.below(steps.length)]())
  }
  return records
}

/** Compacts the records before `end`, and removes the tombstones before `tombstonesEnd`. */
function compact(records: readonly ConfigRecord[], end: number, tombstonesEnd: number): ConfigRecord[] {
  const last = new Map(records.slice(0, end).map(({ key }, at) => [key, at]))
  return records.filter(({ key, value }, at) => at >= end || (last.get(key) === at && (value || at >= tombstonesEnd)))
}

function replay(records: readonly ConfigRecord[], state = new ConfigState()): ConfigState {
  for (const [offset, { key, value }] of records.entries()) state.apply(key, value, offset)
  state.forgetDeleted()
  return state
}

function describe({ view }: ConfigState, name: string) {
  return {
    settings: view.connectors.get(name),
    target: view.targetState(name),
    tasks: view.taskConfigs(name),
    needsFencing: view.needsFencing(name),
    tasksToFence: view.taskCountRecord(name)
  }
}

/** Returns how often the compacted records left task configs unknown. */
function checkCompactions(records: readonly ConfigRecord[], random: Prng, where: string): number {
  const whole = replay(records)
  let lackingCount = 0
  for (let end = 0; end <= records.length; end++) {
    const state = replay(compact(records, end, [0, end, random.below(end + 1)][random.below(3)]))
    assert.deepEqual(new Set(state.view.connectors.keys()), new Set(whole.view.connectors.keys()), where)

    for (const name of whole.view.connectors.keys()) {
      const message = `${where}, ${name}, compacted up to ${end}`
      const expected = describe(whole, name)
      const isLacking = state.view.lacksTaskConfigs(name)
      assert.deepEqual(describe(state, name), isLacking ? { ...expected, tasks: [] } : expected, message)
      if (!isLacking) continue

      lackingCount++
      assert.ok(whole.isCommitExposed(name), message)
      replay([task(name, 0, { is: 'new' }), commit(name, 1)], state)
      assert.deepEqual([state.view.taskConfigs(name), state.isCommitExposed(name)], [[{ is: 'new' }], false], message)
    }
  }
  return lackingCount
}

test('compaction leaves the state of each connector as it is, or its task configs known to be missing', () => {
  for (const seed of testSeeds(80)) {
    const random = createPrng(seed)
    checkCompactions(createHistory(random), random, `seed ${seed}`)
  }
})

test('the same holds at each point of a config topic that Apache Kafka wrote', () => {
  const records = [
    ...openGoldens().lines<{ topic: string; key: string; value: string | null }>('connect-topics.ndjson')
  ]
    .filter(({ topic, key }) => topic === 'connect-configs' && key !== 'session-key')
    .map(({ key, value }) => ({ key, value: value === null ? null : Buffer.from(value) }))
  const counts = records.map((_, at) => checkCompactions(records.slice(0, at + 1), createPrng(at), `record ${at}`))
  assert.ok(counts.some((count) => count > 0))
})

test('a connector that is created after the end of the topic was reached owes nothing to a leftover commit', () => {
  const state = replay([connector('c', {})], replay([task('c', 0, {}), commit('c', 1)]))
  assert.equal(state.view.lacksTaskConfigs('c'), false)
})
