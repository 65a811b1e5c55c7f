// Workers that start after the brokers have compacted their topics, beside workers that have read every record (CN4).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { createPrng } from '@odradek/base'
import { testSeeds } from '@odradek/testkit'
import { withCluster } from '@odradek/testkit/cluster'
import { configRecords } from '../../src/distributed/config-state.ts'
import { statusRecords } from '../../src/distributed/status-state.ts'
import { ALL_RUNNING, EXACTLY_ONCE, SOURCE, type Worker, Workers } from './workers.ts'

const CLEANER = { 'log.cleaner.backoff.ms': '200', 'log.initial.task.delay.ms': '0' }

const withWorkers = (run: (workers: Workers) => Promise<void>): Promise<void> =>
  withCluster({ settings: CLEANER }, (cluster) => run(new Workers(cluster)))
const scenario = (name: string, run: (workers: Workers) => Promise<void>) => test(name, () => withWorkers(run))

/** Compacts all present records of the config topic, and no later ones. */
async function compact(workers: Workers, { keepsTombstones = true } = {}): Promise<void> {
  const { cluster } = workers
  const eager = {
    'segment.ms': '50',
    'min.cleanable.dirty.ratio': '0',
    ...(keepsTombstones ? {} : { 'delete.retention.ms': '0' })
  }
  const alter = (op: 'SET' | 'DELETE') =>
    cluster.admin.incrementalAlterConfigs([
      { type: 'TOPIC', name: 'configs', ops: Object.entries(eager).map(([name, value]) => ({ op, name, value })) }
    ])

  await alter('SET')
  await cluster.until(async () => {
    await workers.append('configs', configRecords.logger('roll', 'INFO'))
    const records = (await cluster.read('configs')).filter(({ rawKey }) => !String(rawKey).startsWith('logger-'))
    const isUnique = new Set(records.map(({ rawKey }) => String(rawKey))).size === records.length
    return isUnique && (keepsTombstones || records.every(({ rawValue }) => rawValue !== null))
  })
  await alter('DELETE')
}

/** Leaves the commit of c before its connector record. */
async function startCompacted(workers: Workers, settings = {}, options?: { hasRest: boolean }): Promise<Worker> {
  const worker = await workers.start('old', settings, options)
  await worker.put()
  await worker.put()
  await compact(workers)
  return worker
}

const owners = ({ tasks }: Workers): string =>
  [...tasks.values()]
    .map(({ worker }) => worker)
    .sort()
    .join()

async function unassigned({ herder }: Worker): Promise<number[]> {
  const metrics = await herder.metrics()
  return metrics.filter(({ name }) => name === 'odradek_connect_unassigned_tasks').map(({ value }) => value)
}

for (const [variant, settings, hasRest] of [
  ['with REST', {}, true],
  ['without REST', {}, false],
  ['exactly once', EXACTLY_ONCE, true]
] as const) {
  scenario(`a worker that starts after compaction has the task configs written again, ${variant}`, async (workers) => {
    await startCompacted(workers, settings, { hasRest })
    const worker = await workers.start('new', settings, { hasRest })
    await workers.cluster.until(() => owners(workers) === 'new,old' && worker.states() === ALL_RUNNING, 10_000)
    assert.equal((await workers.configKeys()).filter((key) => key === 'commit-c').length, hasRest ? 2 : 1)
  })
}

scenario('a task without its config fails visibly, and starts when the config arrives', async (workers) => {
  const leader = await startCompacted(workers)
  workers.hooks.beforeTasks = () => assert.fail('the database is down')
  const worker = await workers.start('new')
  await workers.settle()

  const failed = leader.herder.connectorStatus('c').tasks.filter(({ state }) => state === 'FAILED')
  assert.equal(failed.length, 1)
  assert.match(failed[0].trace ?? '', /config is missing/)
  assert.match(worker.machine.errors.join(), /config is missing/)
  assert.equal(owners(workers), 'old')

  workers.hooks.beforeTasks = undefined
  await workers.cluster.until(() => owners(workers) === 'new,old' && leader.states() === ALL_RUNNING)
})

scenario('a repair that a change of the connector overtakes does not leave outdated task configs', async (workers) => {
  const leader = await startCompacted(workers)
  const { putTasks } = leader.herder.cluster
  const change = Promise.withResolvers<void>()
  leader.herder.cluster.putTasks = (name, tasks) => change.promise.then(() => putTasks(name, tasks))
  await workers.start('new')
  await leader.put({ 'tasks.max': '3' })

  change.resolve()
  await workers.cluster.sleep(5000)
  assert.equal(workers.tasks.size, 3)
})

scenario('the tasks of a deleted connector do not run under a new one with its name', async (workers) => {
  const first = await workers.start('old')
  await first.put()
  await first.ask('DELETE /connectors/c')
  workers.hooks.beforeTasks = () => assert.fail('the database is down')
  await first.put({ 'tasks.max': '1' })
  await first.herder.stop()
  await compact(workers, { keepsTombstones: false })

  workers.takeEvents()
  await workers.start('new')
  workers.hooks.beforeTasks = undefined
  await workers.cluster.sleep(5000)
  assert.deepEqual(workers.takeEvents(), ['c-0 starts'])
})

scenario('the leader counts unassigned tasks, unless their connector is paused or stopped', async (workers) => {
  await (await startCompacted(workers)).herder.stop()
  workers.hooks.beforeTasks = () => assert.fail('the database is down')
  const leader = await workers.start('new')
  assert.deepEqual([await unassigned(leader), await unassigned(await workers.start('follower'))], [[2], []])
  for (const [request, count] of Object.entries({ pause: 0, resume: 2, stop: 0 })) {
    await leader.ask(`PUT /connectors/c/${request}`)
    assert.deepEqual(await unassigned(leader), [count], request)
  }

  workers.hooks.beforeTasks = undefined
  await leader.ask('PUT /connectors/c/resume')
  await workers.cluster.until(() => leader.states() === ALL_RUNNING)
  assert.deepEqual(await unassigned(leader), [0])

  const status = { state: 'UNASSIGNED', trace: null, version: null, workerId: 'other', generation: 99 } as const
  await workers.append('statuses', statusRecords.unit({ connector: 'c', task: 1 }, status))
  await workers.settle()
  assert.deepEqual(await unassigned(leader), [1])
})

scenario('tasks that wait for a departed worker do not count as unassigned', async (workers) => {
  const settings = { 'scheduled.rebalance.max.delay.ms': '5000' }
  const [leader, follower] = [await workers.start('a', settings), await workers.start('b', settings)]
  await leader.put()
  await follower.herder.stop()
  await workers.settle()
  assert.match(leader.states(), /UNASSIGNED/)
  assert.deepEqual(await unassigned(leader), [0])
})

scenario('the last status record of a running task is not the late one of its former worker', async (workers) => {
  await (await workers.start('w')).put()
  const late = { state: 'UNASSIGNED', trace: null, version: null, workerId: 'former', generation: 0 } as const
  const record = statusRecords.unit({ connector: 'c', task: 0 }, late)
  await workers.append('statuses', record)
  await workers.settle()

  const records = (await workers.cluster.read('statuses')).filter(({ rawKey }) => String(rawKey) === record.key)
  assert.deepEqual(
    records.map(({ rawValue }) => JSON.parse(String(rawValue)).state),
    ['RUNNING', 'UNASSIGNED', 'RUNNING']
  )
})

scenario('the deletion of an offset is not committed while its copy remains in the shared topic', async (workers) => {
  const { cluster } = workers
  const worker = await workers.start('w', EXACTLY_ONCE)
  await worker.put({ 'offsets.storage.topic': 'own' })
  await workers.feed('c-0', {})

  cluster.inject('Produce', { error: 'TOPIC_AUTHORIZATION_FAILED', clientId: 'g-offsets', times: 1 })
  await workers.feed('c-0', { value: 'last', deletesOffset: true })
  assert.deepEqual([await cluster.values('own'), await cluster.values('out')], [['{"at":1}'], ['v']])
  assert.equal(worker.states(), 'RUNNING FAILED RUNNING')

  await worker.ask('POST /connectors/c/tasks/0/restart')
  await workers.feed('c-0', { value: 'last', deletesOffset: true })
  assert.deepEqual([await worker.herder.connectorOffsets('c'), await cluster.values('out')], [[], ['v', 'last']])
})

/** The connector as its user expects it. */
interface Model {
  settings: { 'tasks.max': string; login: string } | undefined
  target: 'RUNNING' | 'PAUSED' | 'STOPPED'
  hasTasks: boolean
}

/** Returns a difference between the model and what the workers run and report. */
function findDifference({ tasks }: Workers, live: readonly Worker[], { settings, target, hasTasks }: Model) {
  const urls =
    settings === undefined || target === 'STOPPED'
      ? []
      : Array(Number(settings['tasks.max'])).fill(`db/${settings.login}`)
  const views = live.map(({ herder }) => ({
    configs: herder.names.includes('c') ? herder.taskConfigs('c').map(({ url }) => url) : [],
    states: herder.statusReport('c')?.tasks.map(({ state }) => state) ?? []
  }))
  const running = [...tasks.values()].map((run) => run.settings.url)

  // A paused connector keeps its earlier task configs, unless a repair has replaced them.
  const configs = target === 'PAUSED' ? views[0].configs : urls
  const view = { configs, states: configs.map(() => target) }
  const isRight =
    views.every((each) => isDeepStrictEqual(each, view)) &&
    (target === 'PAUSED' ? !hasTasks || configs.length > 0 : isDeepStrictEqual(running, urls))
  return isRight ? undefined : JSON.stringify({ views, running, settings, target })
}

async function runHistory(workers: Workers, seed: number): Promise<void> {
  const random = createPrng(seed)
  const workerSettings = seed % 2 === 0 ? EXACTLY_ONCE : {}
  const live = [await workers.start('w', workerSettings)]
  const model: Model = { settings: undefined, target: 'RUNNING', hasTasks: false }
  const ask = async (method: string, path: string, body?: unknown): Promise<void> =>
    assert.ok((await live[random.below(live.length)].ask(`${method} /connectors/c${path}`, body)) < 300, path)
  const put = (settings: Model['settings']): Promise<void> => {
    model.settings = settings
    return ask('PUT', '/config', { ...SOURCE, ...settings })
  }
  const setTarget = (request: string, target: Model['target']) => (): Promise<void> => {
    model.target = target
    return ask('PUT', `/${request}`)
  }
  const change = () => put({ 'tasks.max': String(1 + random.below(4)), login: `user${random.below(100)}` })
  const steps = [
    change,
    () => put(model.settings),
    () => put(model.settings),
    setTarget('pause', 'PAUSED'),
    setTarget('stop', 'STOPPED'),
    setTarget('resume', 'RUNNING'),
    setTarget('resume', 'RUNNING'),
    () => ask('POST', '/restart?includeTasks=true'),
    () => ask('DELETE', '').then(() => Object.assign(model, { settings: undefined, target: 'RUNNING' }))
  ]
  const check = async (step: number): Promise<void> => {
    await workers.cluster.until(() => !findDifference(workers, live, model), 20_000).catch(() => undefined)
    assert.equal(findDifference(workers, live, model), undefined, `seed ${seed}, step ${step}`)
    if (model.target !== 'PAUSED') model.hasTasks = model.target === 'RUNNING' && model.settings !== undefined
  }

  for (let step = 0; step < 12; step++) {
    await (model.settings === undefined ? change : steps[random.below(steps.length)])()
    await check(step)
    if (random.below(3) === 0) await compact(workers, { keepsTombstones: random.below(2) === 0 })
    if (random.below(3) > 0) continue

    const stopped = live.splice(random.below(live.length), Math.max(random.below(3), live.length - 2))
    for (const { herder } of stopped) await herder.stop()
    live.push(await workers.start(`w${step}`, workerSettings))
    await check(step)
  }
}

test('after any history, workers run the same tasks wherever compaction and their startup fall', async () => {
  for (const seed of testSeeds(2)) await withWorkers((workers) => runHistory(workers, seed))
})
