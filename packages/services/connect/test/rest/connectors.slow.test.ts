// What standalone and distributed workers do with their connectors when tasks, connectors and requests fail.
import assert from 'node:assert/strict'
import { assertFields } from '@odradek/testkit/assert-fields'
import { DataError } from '../../src/data/schema.ts'
import type { DistributedHerder } from '../../src/distributed/herder.ts'
import type { StandaloneHerder } from '../../src/herder/standalone.ts'
import type { OffsetBacking } from '../../src/offsets/offset-store.ts'
import { handleRequest } from '../../src/rest/api.ts'
import { ConfigError, type Settings } from '../../src/settings.ts'
import { ALL_RUNNING, REFERENCE, SOURCE, scenario, type Worker, type Workers } from '../distributed/workers.ts'

const OFFSETS = [{ partition: { file: 'a' }, offset: { at: 1 } }]
const RESTART = 'POST /connectors/c/restart?includeTasks=true'

/** The offsets file of a standalone worker. */
class MemoryOffsets implements OffsetBacking {
  isFailing = false

  async load(): Promise<Map<string, Buffer>> {
    return new Map()
  }

  async write(): Promise<void> {
    if (this.isFailing) throw new Error('the disk is full')
  }
}

interface Setup {
  readonly worker: Worker<StandaloneHerder | DistributedHerder>
  readonly workers: Workers
  /** No offset can be stored until the result is disposed. */
  failOffsets(): Disposable
}

/** Each worker has the source c with two tasks. */
function onBoth(name: string, run: (setup: Setup) => Promise<void>, settings: Settings = {}): void {
  for (const mode of ['standalone', 'distributed']) {
    scenario(`${mode}: ${name}`, async (workers, cluster) => {
      const file = new MemoryOffsets()
      const worker = await (mode === 'standalone' ? workers.standalone(settings, file) : workers.start('w', settings))
      const failOffsets = () => {
        const fault = cluster.inject('Produce', { error: 'INVALID_RECORD', clientId: 'g-offsets' })
        file.isFailing = true
        return {
          [Symbol.dispose]() {
            file.isFailing = false
            fault.remove()
          }
        }
      }

      assert.equal(await worker.put(), 201)
      workers.takeEvents()
      await run({ worker, workers, failOffsets })
    })
  }
}

const logged = ({ machine }: Setup['worker']): string => [...machine.warnings, ...machine.errors].join('\n')

onBoth(
  'a failed task hides its secret, stays failed through a pause, and alone is restarted by onlyFailed',
  async ({ worker, workers }) => {
    workers.task('c-1').log('as hunter2', 'WARN')
    await workers.feed('c-1', new Error('denied', { cause: new Error('for hunter2') }))
    await worker.ask('PUT /connectors/c/pause')
    assert.equal(worker.states(), 'PAUSED PAUSED FAILED')
    assert.ok(worker.herder.connectorStatus('c').tasks[1].trace?.includes(`Caused by: Error: for ${REFERENCE}`))
    assert.ok(logged(worker).includes(`as ${REFERENCE}`))
    assert.doesNotMatch(logged(worker) + JSON.stringify(worker.herder.taskConfigs('c')), /hunter2/)

    assert.equal(await worker.ask('POST /connectors/c/restart?onlyFailed=true'), 202)
    assert.equal(await worker.ask('POST /connectors/c/restart'), 204)
    assert.equal(worker.states(), 'PAUSED PAUSED FAILED', 'without includeTasks no task restarts')

    await worker.ask(`${RESTART}&onlyFailed=true`)
    assert.equal(worker.states(), 'PAUSED PAUSED PAUSED')
    await worker.ask('PUT /connectors/c/resume')
    assert.equal(worker.states(), ALL_RUNNING)
    assert.deepEqual(workers.takeEvents(), ['c-1 stops', 'c-1 starts'])
  }
)

onBoth('a task has stopped before its successor starts, which has its own settings', async ({ worker, workers }) => {
  for (const { line, body, status } of [
    { line: RESTART, status: 202 },
    { line: 'POST /connectors/c/tasks/0/restart', status: 204 },
    { line: 'PATCH /connectors/c/config', body: { a: 'b', name: 'c', part: 'of the connector' }, status: 200 }
  ]) {
    assert.equal(await worker.ask(line, body), status)
    assert.deepEqual(workers.takeEvents('c-0'), ['c-0 stops', 'c-0 starts'], line)
    assert.equal(worker.states(), ALL_RUNNING)
  }
  assertFields(workers.task('c-0').settings, { a: 'b', url: 'db/hunter2', part: '0' })
})

onBoth(
  'a task that hangs is given up, and its late failure is not that of its successor',
  async ({ worker, workers }) => {
    const hanging = workers.task('c-0')
    hanging.stopMs = 2500
    await worker.ask('POST /connectors/c/tasks/0/restart')
    hanging.next.push(new Error('late'))
    await workers.settle()

    assert.deepEqual(workers.takeEvents(), ['c-0 starts', 'c-0 stops'])
    assert.equal(worker.states(), ALL_RUNNING)
    assert.match(logged(worker), /did not stop within 1000 ms/)
  },
  { 'task.shutdown.graceful.timeout.ms': '1000' }
)

onBoth(
  'tasks beyond tasks.max fail their connector, and a failure to generate task configs is retried',
  async ({ worker, workers }) => {
    await worker.put({ count: '3' })
    assert.match(worker.states(), /^FAILED/)
    assert.ok(!workers.tasks.has('c-2'))
    await worker.put({ count: '3', 'tasks.max.enforce': 'false' })
    assert.equal(worker.states(), `RUNNING ${ALL_RUNNING}`)

    workers.hooks.beforeTasks = () => Promise.reject(new Error('no access for hunter2'))
    await worker.put({ 'tasks.max': '1' })
    assert.match(logged(worker), /no access for|could not be generated/)
    assert.doesNotMatch(logged(worker), /hunter2/)
    workers.hooks.beforeTasks = undefined
    await worker.ask('POST /connectors/c/restart')
    assert.equal(worker.states(), 'RUNNING RUNNING')
  }
)

onBoth('a stopped connector stays without tasks through changes and restarts', async ({ worker, workers }) => {
  await worker.ask('PUT /connectors/c/stop')
  assert.equal(await worker.put({ a: 'b' }), 200)
  await worker.ask(RESTART)
  assert.equal(worker.states(), 'STOPPED')
  assert.deepEqual(workers.takeEvents('c-0'), ['c-0 stops'])

  await worker.ask('PUT /connectors/c/resume')
  assert.equal(worker.states(), ALL_RUNNING)
})

onBoth(
  'a deleted connector leaves neither tasks, states nor topics to a new one of its name',
  async ({ worker, workers }) => {
    await workers.feed('c-0', { topic: 'old' })
    await worker.ask('PUT /connectors/c/pause')
    assert.deepEqual(worker.herder.activeTopics('c'), ['old'])

    await worker.ask('DELETE /connectors/c')
    assert.equal(workers.tasks.size, 0)
    assert.throws(() => worker.states(), /No status found/)

    await worker.put({ 'tasks.max': '1' })
    assert.equal(worker.states(), 'RUNNING RUNNING')
    assert.deepEqual(worker.herder.activeTopics('c'), [])

    await workers.feed('c-0', { topic: 'new' })
    await worker.ask('PUT /connectors/c/topics/reset')
    assert.deepEqual(worker.herder.activeTopics('c'), [])
  }
)

onBoth('requests at the same time take effect one after the other', async ({ worker, workers }) => {
  const { herder } = worker
  const outcomes = async (...requests: Promise<unknown>[]) =>
    (await Promise.allSettled(requests)).map((each) => (each.status === 'fulfilled' ? 'done' : each.reason.status))

  await outcomes(herder.patch('c', { a: '1' }), herder.patch('c', { b: '2', login: null }))
  const { login: _, ...kept } = SOURCE
  assert.deepEqual(herder.connectorInfo('c').config, { ...kept, a: '1', b: '2' })

  const afterDeletion = outcomes(herder.delete('c'), herder.patch('c', {}), herder.setTarget('c', 'STOPPED'))
  assert.deepEqual(await afterDeletion, ['done', 404, 404])
  assert.deepEqual(await outcomes(herder.create({ ...SOURCE, 'tasks.max': '0' }, 'RUNNING')), [400])
  assert.deepEqual(await outcomes(herder.create(SOURCE, 'PAUSED'), herder.create(SOURCE, 'RUNNING')), ['done', 409])
  await workers.settle()
  assert.match(worker.states(), /^PAUSED/)
})

onBoth(
  'offsets change only when the connector is stopped, accepts them, and they are written',
  async ({ worker, workers, failOffsets }) => {
    const alter = (offsets: unknown = OFFSETS) => worker.request('PATCH /connectors/c/offsets', { offsets })
    const reset = () => worker.request('DELETE /connectors/c/offsets')
    const stored = (name = 'c') => worker.herder.connectorOffsets(name)
    await worker.ask('POST /connectors', { name: 'other', config: { ...SOURCE, name: 'other', 'tasks.max': '1' } })
    await workers.feed('other-0', {})

    await worker.ask('PUT /connectors/c/pause')
    assert.equal(await alter(), 400)
    await worker.ask('PUT /connectors/c/stop')
    for (const error of [new DataError('bad'), new ConfigError('bad')]) {
      workers.hooks.checkOffsets = () => assert.fail(error)
      assert.equal(await alter(), 400)
    }
    workers.hooks.checkOffsets = undefined
    for (const offsets of [[], {}, [{ partition: 1 }], [{ partition: {}, offset: [] }]]) {
      assert.equal(await alter(offsets), 400)
    }
    {
      using _ = failOffsets()
      assert.equal(await alter(), 500)
    }
    assert.deepEqual(await stored(), [])

    assert.equal(await alter(), 200)
    {
      using _ = failOffsets()
      assert.equal(await reset(), 500)
    }
    assert.deepEqual(await stored(), OFFSETS)

    assert.equal(await reset(), 200)
    assert.deepEqual(await stored(), [])
    assert.deepEqual(await stored('other'), OFFSETS)
  }
)

onBoth(
  "a sink's offsets are changed in the group of its consumer, with its resolved secrets, and none when one is invalid",
  async ({ worker, workers: { cluster } }) => {
    const partition = (at: number) => ({ kafka_topic: 'in', kafka_partition: at })
    const change = (at: number, offset: number | null) => ({
      partition: partition(at),
      offset: offset === null ? null : { kafka_offset: offset }
    })
    const alter = (...offsets: object[]) => worker.request('PATCH /connectors/c/offsets', { offsets })
    const committed = async (group: string) => {
      const [{ offsets }] = (await cluster.admin.listConsumerGroupOffsets([group])).values()
      return Object.fromEntries([...offsets].map(([name, each]) => [name, each?.offset]))
    }
    const sink = { 'connector.class': 'sink', topics: 'in', 'admin.override.client.id': REFERENCE }
    await cluster.createTopics({ in: 2 })
    await cluster.admin.alterConsumerGroupOffsets('all', [{ topic: 'in', partition: 1, offset: 7 }])
    await worker.ask('PUT /connectors/c/stop')
    await worker.put(sink)

    assert.equal(await alter(change(0, 0), { partition: { kafka_partition: 1 } }), 400)
    assert.deepEqual(await worker.herder.connectorOffsets('c'), [change(1, 7)])

    const commits = cluster.inject('OffsetCommit', { clientId: 'hunter2' })
    assert.equal(await alter(change(0, 3), change(1, null)), 200)
    assert.deepEqual(await committed('all'), { 'in-0': 3 })
    assert.equal(commits.count, 1)

    await worker.put({ ...sink, 'consumer.override.group.id': 'own' })
    await alter(change(0, 4))
    assert.deepEqual(await committed('own'), { 'in-0': 4 })
    await worker.request('DELETE /connectors/c/offsets')
    assert.deepEqual(await committed('own'), {})
    assert.deepEqual(await committed('all'), { 'in-0': 3 })
  },
  { 'consumer.group.id': 'all' }
)

const REFUSED: readonly (readonly [status: number, line: string, body?: unknown])[] = [
  ...[
    'GET ',
    'DELETE ',
    'GET /tasks',
    'GET /status',
    'GET /offsets',
    'DELETE /offsets',
    'PATCH /offsets',
    'PATCH /config',
    'PUT /pause',
    'PUT /stop',
    'POST /restart',
    'POST /restart?onlyFailed=true',
    'POST /tasks/0/restart',
    'GET /tasks/0/status'
  ].map((line) => [404, line.replace(' ', ' /connectors/d'), {}] as const),
  [404, 'POST /connectors/c/tasks/2/restart'],
  [404, 'GET /connectors/c/tasks/2/status'],
  [404, 'GET /connector-plugins/other/config'],
  [404, 'GET /admin/loggers/a'],
  [404, 'PUT /admin/loggers/a?scope=cluster', { level: 'LOUD' }],
  [400, 'PUT /admin/loggers/a', { level: null }],
  [400, 'PUT /admin/loggers/a', {}],
  [413, `PUT /admin/loggers/${'a'.repeat(257)}?scope=cluster`, { level: 'INFO' }],
  [409, 'POST /connectors', { name: 'c', config: SOURCE }],
  [400, 'POST /connectors', { name: 'd', config: SOURCE }],
  [400, 'POST /connectors', { name: 'd', config: { ...SOURCE, name: 'd' }, initial_state: 'FAILED' }],
  [400, 'PUT /connectors/d/config', SOURCE],
  [400, 'GET /connectors/%'],
  [400, 'PUT /connector-plugins/sink/config/validate', SOURCE],
  [400, 'PUT /connector-plugins/source/config/validate', {}],
  [200, 'PUT /connector-plugins/source/config/validate', { ...SOURCE, a: 'b' }],
  [403, 'PUT /connectors/c/topics/reset'],
  ...[
    [],
    null,
    1,
    { a: {} },
    { name: 'd' },
    { name: null },
    { 'connector.class': null },
    { 'errors.tolerance': 'some' },
    { 'tasks.max': '2147483648' },
    { 'tasks.max': '1.5' },
    { login: 'unknown secret' },
    { 'value.converter': 'Gone' },
    { 'producer.override.acks': '0' },
    { 'producer.override.linger.ms': 'x' },
    { 'transaction.boundary': 'connector' },
    { 'exactly.once.support': 'required' },
    { 'topic.creation.default.partitions': '0' },
    { 'topic.creation.groups': 'a', 'topic.creation.a.exclude': '(' },
    { transforms: 'a,a', 'transforms.a.type': 'Filter' },
    { transforms: 'a', 'transforms.a.type': 'Filter', 'transforms.a.predicate': 'p' },
    { transforms: 'a', 'transforms.a.type': 'ReplaceField$Value', 'transforms.a.exlude': 'secret' },
    { predicates: 'p', 'predicates.p.type': 'Gone' },
    { 'connector.class': 'sink' }
  ].map((changes) => [400, 'PATCH /connectors/c/config', changes] as const)
]

onBoth(
  'a refused request and a validation change nothing',
  async ({ worker, workers }) => {
    const keys = await workers.configKeys()
    for (const [status, line, body] of REFUSED) {
      assert.equal(await worker.request(line, body), status, `${line} ${JSON.stringify(body)}`)
    }
    const form = { method: 'PATCH', url: '/connectors/c/config', contentType: 'text/plain', body: '{"a":"b"}' }
    assert.equal((await handleRequest(worker.herder, form)).status, 415)
    workers.hooks.check = () => assert.fail('the connector refuses')
    assert.equal(await worker.put({ a: 'b' }), 400)

    assert.deepEqual(workers.takeEvents(), [])
    assert.deepEqual(await workers.configKeys(), keys)
    assert.deepEqual(worker.herder.names, ['c'])
    assert.deepEqual(worker.herder.connectorInfo('c').config, SOURCE)
  },
  {
    'topic.tracking.allow.reset': 'false',
    'connector.client.config.override.policy': 'Allowlist',
    'connector.client.config.override.allowlist': 'linger.ms'
  }
)

onBoth(
  'topics are not tracked when that is disabled',
  async ({ worker, workers }) => {
    await workers.feed('c-0', {})
    const statuses = await workers.cluster.read('statuses')
    assert.ok(!statuses.some(({ rawKey }) => String(rawKey).startsWith('status-topic-')))
    assert.equal(await worker.request('GET /connectors/c/topics'), 403)
    assert.equal(await worker.request('PUT /connectors/c/topics/reset'), 403)
  },
  { 'topic.tracking.enable': 'false' }
)

onBoth('requests for one connector leave the tasks, states and topics of another', async ({ worker, workers }) => {
  await workers.feed('c-1', { topic: 'shared' })
  const config = { ...SOURCE, name: 'c-1', 'tasks.max': '1' }
  await worker.ask('POST /connectors', { name: 'c-1', config, initial_state: 'paused' })

  for (const line of [
    'PUT /resume',
    'PUT /pause',
    'POST /restart?includeTasks=true',
    'PUT /topics/reset',
    'PUT /stop',
    'DELETE '
  ]) {
    assert.ok((await worker.ask(line.replace(' ', ' /connectors/c-1'))) < 300, line)
    assert.deepEqual(workers.takeEvents('c-1 '), [], line)
    assert.equal(worker.states(), ALL_RUNNING, line)
    assert.deepEqual(worker.herder.activeTopics('c'), ['shared'], line)
  }
})

scenario(
  'a standalone worker responds when its tasks have stopped, and does not start without its offsets',
  async (workers) => {
    const unreadable = { load: () => Promise.reject(new Error('unreadable')), async write() {} }
    await assert.rejects(workers.standalone({}, unreadable), /unreadable/)

    const worker = await workers.standalone({}, new MemoryOffsets())
    await worker.put()
    assert.equal(await worker.request('PUT /connectors/c/fence'), 404)
    await worker.request('PUT /connectors/c/stop')
    assert.equal(workers.tasks.size, 0)
    await worker.ask('PUT /connectors/c/resume')
    await worker.request('DELETE /connectors/c')
    assert.equal(workers.tasks.size, 0)

    void worker.herder.create(SOURCE, 'RUNNING')
    await worker.herder.stop()
    assert.equal(await worker.machine.openConnections(), 0)
    assert.equal(workers.tasks.size, 0)
  }
)

onBoth('a restart of a connector applies the task configs that it generates now', async ({ worker, workers }) => {
  workers.hooks.taskCount = 1
  await worker.ask('POST /connectors/c/restart')
  assert.deepEqual([...workers.tasks.keys()], ['c-0'])
})

scenario('a restart of a standalone connector gives its tasks a changed secret', async (workers) => {
  const worker = await workers.standalone({}, new MemoryOffsets())
  await worker.put()
  workers.takeEvents()
  workers.secret = 'rotated'

  workers.hooks.beforeTasks = () => Promise.reject(new Error('no access'))
  await worker.ask('POST /connectors/c/restart')
  assert.deepEqual(workers.takeEvents(), [], 'the tasks keep running without new task configs')

  workers.hooks.beforeTasks = undefined
  await worker.ask('POST /connectors/c/restart')
  assert.equal(workers.task('c-0').settings.url, 'db/rotated')
  assert.equal(worker.states(), ALL_RUNNING)
})
