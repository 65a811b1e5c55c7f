// What standalone and distributed workers do with their connectors when tasks, connectors and requests fail.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { assertFields } from '@odradek/testkit/assert-fields'
import { DataError } from '../../src/data/schema.ts'
import { handleRequest } from '../../src/rest/api.ts'
import { ConfigError, type Settings } from '../../src/settings.ts'
import { FakeCluster, REFERENCE, SOURCE } from '../distributed/fake-cluster.ts'

const OFFSETS = [{ partition: { file: 'a' }, offset: { at: 1 } }]
const RESTART = 'POST /connectors/c/restart?includeTasks=true'

/** Each worker has the source c with two tasks. */
function onBoth(name: string, run: (cluster: FakeCluster) => Promise<void>, worker?: Settings): void {
  for (const mode of ['standalone', 'distributed'] as const)
    test(`${mode}: ${name}`, async (t) => {
      const cluster = new FakeCluster(t)
      await cluster[mode](worker)
      assert.equal(await cluster.put(), 201)
      await run(cluster)
    })
}

onBoth(
  'a failed task stays failed through a pause, hides its secret, and is the only one that onlyFailed restarts',
  async (cluster) => {
    cluster.tasks[1].host.world.logger.log('WARN', '', 'as hunter2')
    cluster.tasks[1].end(new Error('denied', { cause: new Error('for hunter2') }))
    await cluster.pass(10)
    await cluster.ask('PUT /connectors/c/pause')
    assert.deepEqual([cluster.states(), cluster.tasks[0].isPaused], ['PAUSED PAUSED FAILED', true])
    assert.ok(cluster.herder.connectorStatus('c').tasks[1].trace?.includes(`Caused by: Error: for ${REFERENCE}`))
    assert.doesNotMatch(inspect([cluster.world.lines, cluster.herder.taskConfigs('c')], { depth: 5 }), /hunter2/)
    assert.deepEqual(
      [await cluster.ask('POST /connectors/c/restart?onlyFailed=true'), cluster.trace(/task/)],
      [202, []]
    )
    assert.deepEqual([await cluster.ask('POST /connectors/c/restart'), cluster.trace(/task/)], [204, []])
    await cluster.ask(`${RESTART}&onlyFailed=true`)
    assert.deepEqual(
      [cluster.trace(/task/), cluster.states(), cluster.tasks[1].isPaused],
      [['task1.start'], 'PAUSED PAUSED PAUSED', true]
    )
    await cluster.ask('PUT /connectors/c/resume')
    assert.deepEqual(
      [cluster.trace(/task/), cluster.states(), cluster.tasks[1].isPaused],
      [[], 'RUNNING RUNNING RUNNING', false]
    )
  }
)

onBoth('a task has stopped before its successor starts', async (cluster) => {
  for (const [line, body] of [
    [RESTART],
    ['POST /connectors/c/tasks/0/restart'],
    ['PATCH /connectors/c/config', { a: 'b', name: 'c' }]
  ] as const) {
    assert.equal(await cluster.ask(line, body), line === RESTART ? 202 : body ? 200 : 204)
    assert.deepEqual(
      [cluster.trace(/task0/), cluster.states()],
      [['task0.stop', 'task0.start'], 'RUNNING RUNNING RUNNING'],
      line
    )
  }
  assertFields(cluster.tasks[0].settings, { a: 'b', url: 'db/hunter2' })
})

onBoth('a task that hangs is cancelled, and its late failure is not that of its successor', async (cluster) => {
  const [{ end }] = cluster.tasks
  cluster.hold('task0.stop')
  await cluster.ask('POST /connectors/c/tasks/0/restart')
  end(new Error('late'))
  cluster.tasks[1].end()
  await cluster.pass(100)
  assert.deepEqual(
    [cluster.trace(/cancel|start|done/), cluster.states()],
    [['task0.cancel', 'task0.start', 'done'], 'RUNNING RUNNING RUNNING']
  )
})

onBoth('a task that cannot start fails alone, and tasks beyond tasks.max fail their connector', async (cluster) => {
  cluster.fail('task0.start')
  await cluster.put({ a: 'b' })
  assert.equal(cluster.states(), 'RUNNING FAILED RUNNING')
  await cluster.put({ count: '3' })
  assert.deepEqual([cluster.states().split(' ')[0], cluster.trace(/start/)], ['FAILED', []])
  await cluster.put({ count: '3', 'tasks.max.enforce': 'false' })
  assert.equal(cluster.states(), 'RUNNING RUNNING RUNNING RUNNING')
})

onBoth('a connector that cannot name its tasks logs no secret, and gets them at its restart', async (cluster) => {
  cluster.fail('divide', new Error('no access for hunter2'))
  await cluster.put({ 'tasks.max': '1' })
  assert.doesNotMatch(inspect(cluster.world.lines), /hunter2/)
  await cluster.ask('POST /connectors/c/restart')
  assert.equal(cluster.states(), 'RUNNING RUNNING')
})

onBoth('a stopped connector stays without tasks through changes and restarts', async (cluster) => {
  await cluster.ask('PUT /connectors/c/stop')
  assert.deepEqual([cluster.trace(/task0/), cluster.states()], [['task0.stop'], 'STOPPED'])
  assert.equal(await cluster.put({ a: 'b' }), 200)
  await cluster.ask(RESTART)
  assert.deepEqual([cluster.states(), cluster.trace(/task|divide/)], ['STOPPED', []])
  await cluster.ask('PUT /connectors/c/resume')
  assert.equal(cluster.states(), 'RUNNING RUNNING RUNNING')
})

onBoth('a deleted connector leaves neither tasks, states nor topics to a new one of its name', async (cluster) => {
  const [{ host, id }] = cluster.tasks
  host.onTopic(id, 'old')
  await cluster.ask('PUT /connectors/c/pause')
  assert.deepEqual(cluster.herder.activeTopics('c'), ['old'])
  await cluster.ask('DELETE /connectors/c')
  assert.deepEqual([cluster.trace(/task0/), cluster.herder.names], [['task0.stop'], []])
  assert.throws(() => cluster.states(), /No status found/)
  await cluster.put({ 'tasks.max': '1' })
  assert.deepEqual([cluster.states(), cluster.herder.activeTopics('c')], ['RUNNING RUNNING', []])
  host.onTopic(id, 'new')
  await cluster.pass(100)
  await cluster.ask('PUT /connectors/c/topics/reset')
  assert.deepEqual(cluster.herder.activeTopics('c'), [])
})

onBoth('requests at the same time take effect one after the other', async (cluster) => {
  const { herder } = cluster
  const outcomes = async (...requests: Promise<unknown>[]) =>
    (await cluster.complete(Promise.allSettled(requests))).map((each) => Object(each).reason?.status)
  await outcomes(herder.patch('c', { a: '1' }), herder.patch('c', { b: '2', login: null }))
  const { login: _, ...kept } = SOURCE
  assert.deepEqual(herder.connectorInfo('c').config, { ...kept, a: '1', b: '2' })
  assert.deepEqual(await outcomes(herder.delete('c'), herder.patch('c', {}), herder.setTarget('c', 'STOPPED')), [
    undefined,
    404,
    404
  ])
  assert.deepEqual(await outcomes(herder.create({ ...SOURCE, 'tasks.max': '0' }, 'RUNNING')), [400])
  assert.deepEqual(await outcomes(herder.create(SOURCE, 'PAUSED'), herder.create(SOURCE, 'RUNNING')), [undefined, 409])
  await cluster.pass(200)
  assert.match(cluster.states(), /^PAUSED/)
})

onBoth('offsets change only when the connector is stopped, accepts them, and they are written', async (cluster) => {
  const alter = () => cluster.ask('PATCH /connectors/c/offsets', { offsets: OFFSETS })
  const stored = () => cluster.complete(cluster.herder.connectorOffsets('c'))
  await cluster.complete(cluster.tasks[0].host.offsets.put('other', OFFSETS))
  await cluster.ask('PUT /connectors/c/pause')
  assert.equal(await alter(), 400)
  await cluster.ask('PUT /connectors/c/stop')
  for (const [call, status, error] of [
    ['checkOffsets', 400, new DataError('bad')],
    ['checkOffsets', 400, new ConfigError('bad')],
    ['offsets.write', 500]
  ] as const) {
    cluster.fail(call, error)
    assert.deepEqual([await alter(), await stored()], [status, []])
  }
  assert.deepEqual([await alter(), await stored()], [200, OFFSETS])
  for (const offsets of [[], {}, [{ partition: 1 }], [{ partition: {}, offset: [] }]])
    assert.equal(await cluster.ask('PATCH /connectors/c/offsets', { offsets }), 400)
  cluster.fail('offsets.write')
  assert.deepEqual([await cluster.ask('DELETE /connectors/c/offsets'), await stored()], [500, OFFSETS])
  assert.deepEqual([await cluster.ask('DELETE /connectors/c/offsets'), await stored()], [200, []])
})

onBoth('the offsets of a sink are changed in its own group, and none when one is invalid', async (cluster) => {
  await cluster.ask('PUT /connectors/c/stop')
  await cluster.put({ 'connector.class': 'sink', topics: 'in', 'consumer.override.group.id': 'own' })
  const valid = { partition: { kafka_topic: 'in', kafka_partition: 0 }, offset: { kafka_offset: 0 } }
  const startMs = cluster.nowMs
  assert.equal(
    await cluster.ask('PATCH /connectors/c/offsets', { offsets: [valid, { partition: { kafka_partition: 1 } }] }),
    400
  )
  assert.deepEqual([cluster.trace(/Group/), cluster.nowMs - startMs < 1000], [[], true])
  await cluster.ask('PATCH /connectors/c/offsets', { offsets: [valid] })
  assert.deepEqual(cluster.trace(/Group|close|done/), ['admin.alterConsumerGroupOffsets', 'admin.close', 'done'])
  assert.deepEqual(cluster.args('admin.alterConsumerGroupOffsets', 1), [[{ topic: 'in', partition: 0, offset: 0 }]])
  assert.deepEqual((await cluster.complete(cluster.herder.connectorOffsets('c')))[0].offset, { kafka_offset: 7 })
  await cluster.ask('DELETE /connectors/c/offsets')
  const deletion = 'admin.deleteConsumerGroupOffsets'
  assert.deepEqual(cluster.trace(/Group|close|done/), [
    'admin.listConsumerGroupOffsets',
    'admin.close',
    deletion,
    'admin.close',
    'done'
  ])
  assert.deepEqual(
    [cluster.args(deletion), cluster.args(deletion, 1)],
    [['own'], [[{ topic: 'in', partition: 1, offset: undefined }]]]
  )
})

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
  async (cluster) => {
    for (const [status, line, body] of REFUSED)
      assert.deepEqual(
        [await cluster.ask(line, body), cluster.trace(/task|write/)],
        [status, []],
        `${line} ${JSON.stringify(body)}`
      )
    cluster.fail('validate')
    assert.equal(await cluster.put({ a: 'b' }), 400)
    const form = { method: 'PATCH', url: '/connectors/c/config', contentType: 'text/plain', body: '{"a":"b"}' }
    assert.equal((await cluster.complete(handleRequest(cluster.herder, form))).status, 415)
    cluster.fail('admin.describeCluster')
    assert.deepEqual([await cluster.ask('GET /'), cluster.trace(/close|done/)], [500, ['admin.close', 'done']])
    assert.deepEqual([cluster.herder.names, cluster.herder.connectorInfo('c').config], [['c'], SOURCE])
  },
  {
    'topic.tracking.allow.reset': 'false',
    'connector.client.config.override.policy': 'Allowlist',
    'connector.client.config.override.allowlist': 'linger.ms'
  }
)

onBoth(
  'topics are not tracked when that is disabled',
  async (cluster) => {
    const [{ host, id }] = cluster.tasks
    cluster.clear()
    host.onTopic(id, 'out')
    assert.deepEqual(
      [
        cluster.trace(),
        await cluster.ask('GET /connectors/c/topics'),
        await cluster.ask('PUT /connectors/c/topics/reset')
      ],
      [[], 403, 403]
    )
  },
  { 'topic.tracking.enable': 'false' }
)

test('a standalone worker responds when its tasks have stopped or started', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.fail('offsets.load')
  await assert.rejects(cluster.standalone(), /load fails/)
  const herder = await cluster.standalone()
  for (const [line, ...calls] of [
    ['PUT /connectors/c/config', 'task1.start'],
    [RESTART, 'task1.stop', 'task1.start'],
    ['PUT /connectors/c/stop', 'task1.stop'],
    ['PUT /connectors/c/resume', 'task1.start'],
    ['DELETE /connectors/c', 'task1.stop']
  ]) {
    await cluster.ask(line, SOURCE)
    assert.deepEqual(cluster.trace(/task1|done/), [...calls, 'done'])
  }
  assert.equal(await cluster.ask('PUT /connectors/c/fence'), 404)
  cluster.clear()
  void herder.create(SOURCE, 'RUNNING')
  await cluster.complete(herder.stop())
  assert.deepEqual(cluster.trace(/task1|done/), ['task1.start', 'task1.stop', 'done'])
})

onBoth('requests for one connector leave the tasks, states and topics of another', async (cluster) => {
  const [, other] = cluster.tasks
  other.host.onTopic(other.id, 'shared')
  await cluster.ask('POST /connectors', {
    name: 'c-1',
    config: { ...SOURCE, name: 'c-1', 'tasks.max': '1' },
    initial_state: 'paused'
  })
  for (const line of [
    'PUT /resume',
    'PUT /pause',
    'POST /restart?includeTasks=true',
    'PUT /topics/reset',
    'PUT /stop',
    'DELETE '
  ]) {
    assert.ok((await cluster.ask(line.replace(' ', ' /connectors/c-1'))) < 300, line)
    assert.deepEqual(
      [cluster.trace(/task1/), other.isPaused, cluster.states(), cluster.herder.activeTopics('c')],
      [[], false, 'RUNNING RUNNING RUNNING', ['shared']],
      line
    )
  }
})

onBoth('each task has its own settings over those of its connector, also after a restart', async (cluster) => {
  await cluster.put({ tables: 'ab' })
  await cluster.ask('POST /connectors/c/tasks/1/restart')
  assert.deepEqual(
    cluster.tasks.map(({ settings }) => settings.tables),
    ['a', 'b']
  )
})

onBoth(
  "a sink's offsets are set, deleted and read in the group of its consumer, with its resolved secrets",
  async (cluster) => {
    await cluster.put({ 'connector.class': 'sink', topics: 'in', 'admin.override.client.id': REFERENCE })
    await cluster.ask('PUT /connectors/c/stop')
    const offsets = [{ kafka_offset: 0 }, null].map((offset, at) => ({
      partition: { kafka_topic: 'in', kafka_partition: at },
      offset
    }))
    assert.equal(await cluster.ask('PATCH /connectors/c/offsets', { offsets }), 200)
    assert.deepEqual(
      ['alter', 'delete'].map((verb) => [0, 1].flatMap((at) => cluster.args(`admin.${verb}ConsumerGroupOffsets`, at))),
      [
        ['all', [{ topic: 'in', partition: 0, offset: 0 }]],
        ['all', [{ topic: 'in', partition: 1, offset: undefined }]]
      ]
    )
    await cluster.complete(cluster.herder.connectorOffsets('c'))
    assert.deepEqual(
      cluster.args<Settings>('admin.new').map((each) => each['client.id']),
      ['hunter2', 'hunter2']
    )
  },
  { 'consumer.group.id': 'all' }
)
