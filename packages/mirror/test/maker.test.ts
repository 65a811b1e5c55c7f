// The stand-alone MirrorMaker, with a worker whose calls the test answers.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { DistributedHerder, type Settings } from '@odradek/connect'
import { MirrorMaker, parseRoutes } from '../src/index.ts'
import { FakeClusters, fakeTopic } from './fake-clusters.ts'

const PROPERTIES = {
  clusters: 'west,east',
  'west.bootstrap.servers': '127.0.0.1:1',
  'east.bootstrap.servers': '127.0.0.1:1',
  'west->east.enabled': 'true',
  'emit.heartbeats.enabled': 'false'
}
const [SOURCE, CHECKPOINT, HEARTBEAT] = ['Source', 'Checkpoint', 'Heartbeat'].map((kind) => `Mirror${kind}Connector`)

function prepare(t: TestContext) {
  const clusters = new FakeClusters(t)
  const connectors = new Map<string, Settings>()
  const tasks: { id: number; state: string; worker_id?: string; trace?: string }[] = []
  const ended = Promise.withResolvers<Error>()
  const methods = {
    ...clusters.client('herder', {
      configure: (settings: Settings) => connectors.set(settings.name, settings),
      delete: (name: string) => connectors.delete(name),
      restartTask() {},
      stop() {}
    }),
    async start(this: DistributedHerder) {
      await clusters.method('herder.start')()
      this.options.onLead?.()
    },
    hasConnector: (settings: Settings) => JSON.stringify(connectors.get(settings.name)) === JSON.stringify(settings),
    statusReport(this: DistributedHerder, name: string) {
      if (name === SOURCE)
        return {
          connector: { state: 'RUNNING' },
          tasks: tasks.map((task) => ({ worker_id: this.options.workerId, ...task }))
        }
      return undefined
    }
  }
  for (const [name, method] of Object.entries(methods))
    t.mock.method(DistributedHerder.prototype, name as 'stop', method)
  t.mock.getter(DistributedHerder.prototype, 'names', () => [...connectors.keys()])
  t.mock.getter(DistributedHerder.prototype, 'ended', () => ended.promise)
  t.mock.method(Kafka.prototype, 'close', clusters.method('kafka.close'))
  t.mock.method(Kafka.prototype, 'consumer', () => ({}))
  t.mock.method(Kafka.prototype, 'admin', () => ({
    listTopics: async () => clusters.east,
    [Symbol.asyncDispose]: clusters.method('admin.close')
  }))
  const create = (more: Settings = {}) => new MirrorMaker(clusters.world, '1', parseRoutes({ ...PROPERTIES, ...more }))
  const start = async (more?: Settings) => {
    const maker = create(more)
    await clusters.complete(maker.start())
    void maker.failure().then((error) => clusters.note('failure', error?.message))
    await clusters.pass(100)
    return maker
  }
  return { clusters, connectors, tasks, ended, create, start }
}

test('the leader writes changed connectors and deletes disabled ones, and a password is no change', async (t) => {
  const { clusters, connectors, start } = prepare(t)
  connectors.set(HEARTBEAT, {})
  for (const [more, calls] of [
    [{}, ['herder.configure', 'herder.configure', 'herder.delete']],
    [{ 'own.password': 'new' }, []],
    [{ 'emit.checkpoints.enabled': 'false' }, ['herder.configure', 'herder.delete']]
  ] as const) {
    clusters.clear()
    await clusters.complete((await start(more)).stop())
    assert.deepEqual(clusters.trace(/pair|herder|kafka/), [
      'pair.close',
      'herder.start',
      ...calls,
      'herder.stop',
      'kafka.close'
    ])
    assert.deepEqual([clusters.trace().at(-1), clusters.world.pendingTimers], ['done', 0])
  }
  assert.deepEqual([...connectors.keys()], [SOURCE])
})

for (const times of [4, 5])
  test(`a connector that cannot be written ${times} times ${times < 5 ? 'is written later' : 'ends the process'}`, async (t) => {
    const { clusters, connectors, start } = prepare(t)
    clusters.fail('herder.configure', new Error('away'), times)
    await start()
    assert.equal(clusters.count('herder.configure'), 1)
    await clusters.pass(16_000)
    assert.deepEqual(
      [[...connectors.keys()], clusters.args('failure')],
      times < 5 ? [[SOURCE, CHECKPOINT], []] : [[], [`west->east: ${SOURCE} could not be configured: away`]]
    )
  })

test('only the failed tasks of this process are restarted, three times, also when a restart fails', async (t) => {
  const { clusters, tasks, start } = prepare(t)
  const maker = await start()
  tasks.push(
    { id: 0, state: 'RUNNING' },
    { id: 1, state: 'FAILED', trace: 'bad\n  at f\nCaused by: worse' },
    { id: 2, state: 'FAILED', worker_id: 'other' }
  )
  clusters.fail('herder.restartTask')
  await clusters.pass(25_000)
  assert.deepEqual(
    [clusters.args('herder.restartTask', 1), clusters.args('failure')],
    [[1, 1, 1], [`west->east: task 1 of ${SOURCE} keeps failing: bad Caused by: worse`]]
  )
  assert.deepEqual(maker.status(), [
    { route: 'west->east', connector: SOURCE, state: 'FAILED', error: 'bad' },
    { route: 'west->east', connector: CHECKPOINT, state: 'UNASSIGNED' }
  ])
})

test('a worker that leaves its group is a failure of the process, and a stop ends the attempts to configure', async (t) => {
  const { clusters, ended, start } = prepare(t)
  clusters.fail('herder.configure')
  const maker = await start()
  ended.resolve(new Error('denied'))
  await clusters.complete(maker.stop())
  assert.deepEqual([clusters.args('failure'), clusters.count('herder.configure')], [['denied'], 1])
})

test('a start that fails or is stopped leaves no worker and no clients', async (t) => {
  const { clusters, create } = prepare(t)
  for (const call of ['east.createTopics', 'herder.start']) {
    const maker = create()
    clusters.clear()
    clusters.fail(call)
    await assert.rejects(clusters.complete(maker.start()), /fails/)
    await clusters.complete(maker.stop())
    assert.deepEqual(clusters.trace(/pair|herder|kafka/), [
      'pair.close',
      ...(call === 'herder.start' ? [call, 'herder.stop'] : []),
      'kafka.close'
    ])
  }
  clusters.clear()
  const stopped = create()
  await clusters.complete(Promise.all([stopped.start(), stopped.stop()]))
  assert.deepEqual(clusters.trace(/herder/), [])
})

test('a new flow with wrong settings creates nothing, and one that has run goes on with a misspelled setting', async (t) => {
  const { clusters, start } = prepare(t)
  for (const more of [
    { 'topics.exlude': 'secret' },
    { 'east.value.converter': 'JsonConverter' },
    { topics: '(' },
    { 'offset.lag.max': 'x' },
    { 'topic.filter.class': 'Own' },
    { 'replication.policy.class': 'Own' },
    { clusters: 'west' },
    { clusters: 'west,east,north' },
    { 'west->east.enabled': 'false # later' },
    { 'west->east.enabled': 'yes' }
  ] as Settings[])
    await assert.rejects(start(more), { name: 'ConfigException' }, JSON.stringify(more))
  assert.deepEqual([clusters.east.size, clusters.count('admin.close')], [0, 2])
  clusters.east.set('mm2-odradek-configs.west.internal', fakeTopic())
  await start({ 'topics.exlude': 'secret' })
})

test('the deletion of a disabled connector is repeated after a failure', async (t) => {
  const { clusters, connectors, start } = prepare(t)
  connectors.set(HEARTBEAT, {})
  clusters.fail('herder.delete')
  await start()
  await clusters.pass(4000)
  assert.deepEqual([...connectors.keys()], [SOURCE, CHECKPOINT])
})
