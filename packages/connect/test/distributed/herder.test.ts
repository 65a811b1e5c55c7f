// The order of a distributed worker's steps, and its way on when one of them fails.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import { configRecords } from '../../src/distributed/config-state.ts'
import { CONFIG_MISMATCH } from '../../src/distributed/group-protocol.ts'
import { statusRecords } from '../../src/distributed/status-state.ts'
import { FakeCluster, LEADER_URL, SOURCE } from './fake-cluster.ts'

const EXACTLY_ONCE = { 'exactly.once.source.support': 'enabled' }
const NOTHING = { assigned: new Map() }
const fence = ({ tasks }: FakeCluster, task = 0) => tasks[task].exactlyOnce?.fence() ?? assert.fail()

test('a worker stops its tasks and reports that before it leaves its group, and then closes every client', async (t) => {
  const cluster = new FakeCluster(t)
  const herder = await cluster.distributed(EXACTLY_ONCE)
  await cluster.complete(herder.create({ ...SOURCE, 'offsets.storage.topic': 'own' }, 'RUNNING'))
  await cluster.until(() => cluster.tasks.length)
  await cluster.complete(cluster.tasks[0].host.offsets.put('c', [{ partition: {}, offset: {} }]))
  assert.deepEqual(cluster.trace(/(own|offsets).write|done/).slice(-3), ['own.write', 'offsets.write', 'done'])
  await cluster.complete(fence(cluster))
  for (const call of ['group.leave', 'consumer.close', 'producer.close']) cluster.slow(call, 30)
  await cluster.complete(herder.stop())
  assert.equal(cluster.world.pendingTimers, 0)
  assert.deepEqual(cluster.trace(/stop|statuses.write|group/).slice(-2), ['group.leave', 'group.close'])
  for (const client of ['admin', 'consumer', 'producer'])
    assert.equal(cluster.count(`${client}.close`), cluster.count(`${client}.new`), client)
  assert.deepEqual(
    cluster.topics.statuses.slice(-3).map(({ value }) => JSON.parse(String(value)).state),
    Array(3).fill('UNASSIGNED')
  )
  assert.deepEqual([cluster.trace().at(-1), await herder.ended, cluster.world.errors], ['done', undefined, []])
})

for (const call of [
  'admin.listTopics',
  'admin.describeConfigs',
  'consumer.partitionsFor',
  'admin.listOffsets',
  'group.join'
])
  test(`a start fails with ${call}, and its stop leaves no client`, async (t) => {
    const cluster = new FakeCluster(t)
    cluster.fail(call)
    await assert.rejects(cluster.distributed(), { message: `${call} fails` })
    await cluster.complete(cluster.herder.stop())
    assert.deepEqual([cluster.count('admin.close'), cluster.count('group.join')], [4, Number(call === 'group.join')])
  })

test('a stop during a join is no failure, and no task starts after it', async (t) => {
  const cluster = new FakeCluster(t)
  const herder = await cluster.distributed()
  cluster.world.timers.schedule(500, cluster.hold('group.join'))
  cluster.fail('group.join')
  await cluster.put()
  await cluster.complete(herder.stop())
  assert.deepEqual(
    [await herder.ended, cluster.world.errors, cluster.trace(/group|task/)],
    [undefined, [], ['group.join', 'group.leave', 'group.close']]
  )
})

for (const [protocol, assignment, expected] of [
  ['compatible', {}, ['group.join']],
  ['compatible', NOTHING, ['group.join', 'task0.stop', 'group.join']],
  ['default', {}, ['task0.stop', 'group.join', 'task0.start']],
  ['default', NOTHING, ['task0.stop', 'group.join']]
] as const)
  test(`a rebalance with the protocol ${protocol} that ${assignment === NOTHING ? 'revokes' : 'keeps'} a task`, async (t) => {
    const cluster = Object.assign(new FakeCluster(t), { protocol })
    await cluster.distributed()
    await cluster.put()
    await cluster.rebalance(assignment)
    assert.deepEqual([cluster.trace(/task0|join|lead/), cluster.configs.sessionKey], [expected, undefined])
    assert.equal(await cluster.ask('PUT /connectors/c/fence'), 204)
    assert.deepEqual(cluster.trace(/write|fence/), [])
  })

test('an assignment with an error starts nothing, and the worker reads its configs before each further join', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.distributed()
  await cluster.put()
  await cluster.rebalance(NOTHING)
  await cluster.rebalance({ error: CONFIG_MISMATCH })
  assert.deepEqual(cluster.trace(/task|join|listOffsets/).slice(0, 4), [
    'group.join',
    'admin.listOffsets',
    'group.join',
    'admin.listOffsets'
  ])
})

test('a leader that cannot claim or write the config topic joins again, and writes when it has a new producer', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.fail('producer.initTransactions')
  await cluster.distributed(EXACTLY_ONCE)
  await cluster.pass(100)
  const again = ['producer.close', 'group.join', 'producer.initTransactions']
  assert.deepEqual([cluster.trace(/join|producer.(init|close)/).slice(2), cluster.nowMs > 1000], [again, true])
  cluster.fail('producer.transaction')
  assert.deepEqual([await cluster.put(), cluster.count('producer.close'), cluster.herder.names], [500, 1, []])
  assert.deepEqual([await cluster.put(), cluster.trace(/init/)], [201, ['producer.initTransactions']])
  assert.equal(
    cluster.args<{ isolationLevel: string }>('admin.listOffsets', 1).at(-1)?.isolationLevel,
    'read_uncommitted'
  )
})

test('a request fails when its record is not written', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.distributed()
  await cluster.put()
  cluster.fail('configs.write', undefined, Number.POSITIVE_INFINITY)
  for (const [line, body] of [
    ['POST /connectors', { name: 'd', config: { ...SOURCE, name: 'd' } }],
    ['PATCH /connectors/c/config', {}],
    ['DELETE /connectors/c'],
    ['PUT /connectors/c/pause'],
    ['PUT /connectors/c/stop'],
    ['POST /connectors/c/restart?includeTasks=true'],
    ['POST /connectors/c/tasks', []],
    ['PUT /admin/loggers/a?scope=cluster', { level: 'INFO' }]
  ] as const)
    assert.deepEqual(
      [await cluster.ask(line, body, cluster.signature('[]')), cluster.states()],
      [500, 'RUNNING RUNNING RUNNING'],
      line
    )
})

test('requests between workers need the current key, which only the leader renews, also after a failed write', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.distributed({ 'inter.worker.key.ttl.ms': '3000' })
  await cluster.put()
  const old = cluster.signature('[]')
  const post = (headers: Record<string, string>) => cluster.ask('POST /connectors/c/tasks', [], headers)
  cluster.fail('configs.write')
  await cluster.pass(4000)
  const current = cluster.signature('[]')
  const [signature, algorithm] = Object.entries(current).map(([name, value]) => ({ [name]: value }))
  for (const [headers, status] of [
    [old, 403],
    [signature, 400],
    [algorithm, 400],
    [{ ...current, 'x-connect-authorization': 'AA' }, 403]
  ] as const)
    assert.deepEqual([await post(headers), cluster.trace(/write/)], [status, []])
  assert.deepEqual(
    [await cluster.ask('PUT /connectors/c/fence'), await post(current), cluster.states()],
    [400, 204, 'RUNNING']
  )
  await cluster.rebalance({ leader: 'other' })
  await cluster.pass(4000)
  assert.deepEqual([await post(current), cluster.signature('[]')], [204, current])
  assertFields(cluster.args('http'), [{ method: 'POST', body: '[]', headers: current }])
})

test('a follower signs its requests, and repeats them while its leader is unknown or away', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.distributed(EXACTLY_ONCE)
  await cluster.put()
  await cluster.rebalance({ leader: 'other', leaderUrl: 'NOTUSED' })
  cluster.append('configs', configRecords.connector('c', { ...SOURCE, a: 'b' }))
  const fenced = fence(cluster)
  await cluster.pass(1000)
  assert.deepEqual([cluster.count('divide'), cluster.count('http')], [3, 0])
  cluster.fail('http')
  await cluster.rebalance({ leader: 'other' })
  await cluster.complete(fenced)
  await cluster.pass(3000)
  const requests = cluster.args<{ url: string; body?: string; headers: object }>('http').slice(1)
  assert.deepEqual(requests.map(({ url }) => url).sort(), [
    `${LEADER_URL}connectors/c/fence`,
    `${LEADER_URL}connectors/c/tasks`
  ])
  for (const { body = '', headers } of requests) assertFields(headers, cluster.signature(body))
})

test('a worker restarts no task of another one', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.distributed()
  await cluster.put()
  await cluster.rebalance(NOTHING)
  assert.deepEqual(
    [await cluster.ask('POST /connectors/c/restart?includeTasks=true'), cluster.trace(/task|check/)],
    [202, []]
  )
  assert.deepEqual([await cluster.put({ a: 'b' }), cluster.trace(/task|check/)], [200, []])
  assert.deepEqual([await cluster.ask('POST /connectors/c/tasks/0/restart'), cluster.trace(/task/)], [409, []])
  await cluster.rebalance({ ...NOTHING, leader: 'other' })
  assert.deepEqual(
    [await cluster.ask('POST /connectors/c/tasks/0/restart'), cluster.trace(/task|http/)],
    [204, ['http']]
  )
})

for (const url of [LEADER_URL, undefined])
  for (const [name, record, taskCount] of [
    ['changed', configRecords.connector('c', { ...SOURCE, 'tasks.max': '1' }), 1],
    ['deleted', configRecords.connector('c', null), 0],
    ['stopped', configRecords.target('c', 'STOPPED'), 0]
  ] as const)
    test(`slow task configs of a connector that was ${name} meanwhile are dropped, with the URL ${url}`, async (t) => {
      const cluster = new FakeCluster(t)
      await cluster.distributed({}, { url })
      const release = cluster.hold('divide')
      await cluster.put()
      cluster.append('configs', record)
      await cluster.pass(200)
      release()
      await cluster.pass(200)
      cluster.clear()
      await cluster.pass(2000)
      const keys = new Set(cluster.topics.configs.map(({ key }) => key).filter((key) => key.startsWith('task-')))
      assert.deepEqual([keys.size, cluster.count('divide')], [taskCount, 0])
    })

test('task configs that compaction has thinned are written again, and stored restarts are not repeated', async (t) => {
  const cluster = new FakeCluster(t)
  const { connector, task, commit, restart, logger } = configRecords
  cluster.append(
    'configs',
    connector('c', SOURCE),
    task('c', 1, {}),
    commit('c', 2),
    restart({ connector: 'c', includeTasks: true, onlyFailed: false }),
    logger('old', 'OFF')
  )
  cluster.append('statuses', { key: '', value: null })
  const herder = await cluster.distributed()
  cluster.append('configs', logger('new', 'OFF'))
  await cluster.pass(300)
  assert.deepEqual(
    [cluster.trace(/task/), [...herder.loggers.all().keys()], cluster.world.errors],
    [['task0.start', 'task1.start'], ['new'], []]
  )
})

test('a connector whose stored settings fail its check stays failed and gets no tasks', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.distributed()
  cluster.fail('check')
  await cluster.put()
  for (const target of ['pause', 'resume']) await cluster.ask(`PUT /connectors/c/${target}`)
  assert.deepEqual([cluster.states(), cluster.tasks], ['FAILED', []])
})

test('tasks that start together share one fencing, which ends before its record is written', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.distributed(EXACTLY_ONCE)
  await cluster.put({ 'offsets.storage.topic': 'own' })
  for (const expected of [[], ['admin.fenceProducers', 'admin.close']]) {
    const { exactlyOnce } = cluster.tasks[1]
    cluster.clear()
    await cluster.complete(Promise.race([fence(cluster, 0), fence(cluster, 1)]))
    assert.deepEqual(cluster.trace(/fence|close|transaction|done/), [...expected, 'producer.transaction', 'done'])
    exactlyOnce?.copy([{ partition: {}, offset: {} }])
    assert.deepEqual(
      [exactlyOnce?.transactionalId, exactlyOnce?.offsetsTopic, cluster.count('offsets.write')],
      expected.length === 0 ? ['g-c-1', 'own', 1] : ['g-c-1', 'offsets', 0]
    )
    await cluster.put()
  }
  await cluster.ask('PUT /connectors/c/stop')
  cluster.fail('admin.fenceProducers')
  assert.deepEqual(
    [await cluster.ask('DELETE /connectors/c/offsets'), cluster.trace(/close|offsets.write/)],
    [500, ['admin.close']]
  )
  const release = cluster.hold('admin.fenceProducers')
  cluster.world.timers.schedule(100, () => cluster.append('configs', configRecords.target('c', 'PAUSED')))
  cluster.world.timers.schedule(200, release)
  assert.deepEqual([await cluster.ask('DELETE /connectors/c/offsets'), cluster.trace(/offsets.write/)], [400, []])
})

test('without REST a new leader writes the task configs and fencings that its predecessor has left out', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.assignment = { ...NOTHING, leader: 'other' }
  cluster.append('configs', configRecords.connector('c', SOURCE))
  await cluster.distributed(EXACTLY_ONCE, { url: undefined })
  assert.deepEqual(cluster.trace(/divide|lead|init/), [])
  await cluster.rebalance(NOTHING)
  assert.deepEqual([cluster.configs.view.taskCountRecord('c'), cluster.count('lead')], [2, 1])
  await cluster.put({ 'tasks.max': '3' })
  assert.deepEqual(
    [cluster.configs.view.taskCountRecord('c'), cluster.args('admin.fenceProducers')],
    [3, [['g-c-0', 'g-c-1']]]
  )
})

test('a topic is reported once, and again when that write has failed', async (t) => {
  const cluster = new FakeCluster(t)
  const herder = await cluster.distributed()
  await cluster.put()
  const [{ host, id }] = cluster.tasks
  cluster.clear()
  cluster.fail('statuses.write')
  for (const delayMs of [0, 50, 0, 50, 50]) {
    host.onTopic(id, 'out')
    await cluster.pass(delayMs)
  }
  assert.deepEqual([herder.activeTopics('c'), cluster.count('statuses.write')], [['out'], 2])
  await cluster.ask('PUT /connectors/c/topics/reset')
  assert.deepEqual(cluster.trace(/write|done/), ['statuses.write', 'done'])
})

test('a fencing counts the task configs that its leader has yet to read, and its failure is that of the request', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.distributed(EXACTLY_ONCE)
  await cluster.put()
  const ask = () => cluster.ask('PUT /connectors/c/fence', undefined, cluster.signature(''))
  const { task, commit } = configRecords
  const addUnread = () => cluster.topics.configs.push(task('c', 0, {}), task('c', 1, {}), commit('c', 2))
  await ask()
  assert.deepEqual([await ask(), cluster.trace(/fence|transaction/)], [204, []])
  addUnread()
  cluster.slow('admin.fenceProducers', 400)
  cluster.world.timers.schedule(300, addUnread)
  assert.deepEqual([await ask(), cluster.trace(/fence|transaction/)], [409, ['admin.fenceProducers']])
  cluster.fail('admin.fenceProducers')
  const refused = assert.rejects(fence(cluster), /zombie fencing/)
  await cluster.complete(Promise.all([cluster.herder.stop(), refused]))
})

test('the failure of a task replaces the status of another worker, unless that is of a later generation', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.distributed()
  await cluster.put({ 'tasks.max': '3' })
  const current = cluster.count('group.join') + 1
  for (const [task, workerId, generation] of [
    [0, 'other', current],
    [1, 'other', current + 1],
    [2, 'w', current + 1]
  ] as const) {
    cluster.append(
      'statuses',
      statusRecords.unit(
        { connector: 'c', task },
        { state: 'PAUSED', trace: null, version: null, workerId, generation }
      )
    )
    await cluster.pass(10)
    cluster.tasks[task].end('no Error' as never)
    await cluster.pass(10)
  }
  assert.deepEqual([cluster.states(), cluster.world.errors.length], ['RUNNING FAILED PAUSED FAILED', 3])
  assert.equal(JSON.parse(String(cluster.topics.statuses.at(-1)?.value)).generation, current)
  assert.equal(cluster.herder.connectorStatus('c').tasks[0].trace, 'no Error')
})

test('a connector without a status is left out of a list, and one that still has tasks keeps its offsets', async (t) => {
  const cluster = new FakeCluster(t)
  const { connector, task, commit, target } = configRecords
  cluster.assignment = NOTHING
  cluster.append('configs', connector('c', SOURCE), task('c', 0, {}), commit('c', 1), target('c', 'STOPPED'))
  await cluster.distributed()
  assert.equal(await cluster.ask('GET /connectors?expand=status'), 200)
  assert.deepEqual(
    [await cluster.ask('POST /connectors/c/restart?includeTasks=true'), cluster.trace(/write/)],
    [404, []]
  )
  assert.equal(await cluster.ask('DELETE /connectors/c/offsets'), 400)
  assert.equal(await cluster.ask('POST /connectors/c/tasks', {}, cluster.signature('{}')), 400)
  assert.equal(await cluster.ask('POST /connectors/c/tasks', [], cluster.signature('[]')), 204)
})

test("a connector's own offsets topic is not used before it is checked", async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.distributed()
  await cluster.put({ 'offsets.storage.topic': 'own' })
  cluster.fail('admin.describeConfigs')
  assert.deepEqual(
    [await cluster.ask('GET /connectors/c/offsets'), cluster.trace(/consumer|close|done/)],
    [500, ['admin.close', 'done']]
  )
})

test('a worker whose session has ended stops its tasks before it joins again', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.distributed()
  await cluster.put()
  cluster.isSilent = true
  await cluster.rebalance({})
  assert.deepEqual(cluster.trace(/task0|join/), ['group.join', 'task0.stop', 'group.join', 'task0.start'])
})

test('a restart ends before the next request, and the workers of MirrorMaker fence only with exactly-once', async (t) => {
  const cluster = new FakeCluster(t)
  const herder = await cluster.distributed({}, { url: undefined })
  await cluster.put()
  cluster.clear()
  await cluster.complete(
    Promise.all([herder.restart('c', { includeTasks: true, onlyFailed: false }), herder.delete('c')])
  )
  await cluster.pass(200)
  assert.deepEqual(cluster.trace(/task0|configs.write/).slice(1, 4), ['task0.stop', 'task0.start', 'configs.write'])
  assert.equal(cluster.configs.view.taskCountRecord('c'), undefined)
})

test('a follower without REST reads the newest task configs before it trusts a fencing', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.distributed(EXACTLY_ONCE, { url: undefined })
  await cluster.put()
  await cluster.rebalance({ leader: 'other' })
  cluster.topics.configs.push(configRecords.commit('c', 0))
  void fence(cluster).then(() => cluster.note('fenced'))
  await cluster.pass(1000)
  assert.deepEqual(cluster.trace(/fenced|divide/), [])
  cluster.append('configs', configRecords.fencing('c', 0))
  await cluster.until(() => cluster.count('fenced'))
})

test('a failed poll is logged and repeated after a second, and neither a read nor a stop waits for an idle one', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.fail('offsets.read')
  const herder = await cluster.distributed()
  assert.deepEqual([cluster.world.errors.length, cluster.nowMs > 1000], [1, true])
  await cluster.put()
  cluster.clear()
  await cluster.pass(100)
  assert.deepEqual(cluster.trace(), [])
  const startMs = cluster.nowMs
  await cluster.complete(herder.connectorOffsets('c'))
  const refused = assert.rejects(herder.health(), { status: 503 })
  cluster.slow('group.leave', 20)
  await cluster.complete(Promise.all([herder.stop(), refused]))
  assert.deepEqual(
    [cluster.nowMs - startMs < 200, cluster.world.pendingTimers, cluster.trace(/group|done/)],
    [true, 0, ['done', 'group.leave', 'group.close', 'done']]
  )
})

test("a sink whose name gives it the workers' group needs another group", async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.distributed({ 'group.id': 'connect-c' })
  const sink = { 'connector.class': 'sink', topics: 'in', 'errors.deadletterqueue.topic.name': 'dead' }
  assert.deepEqual(
    [await cluster.put(sink), await cluster.put({ ...sink, 'consumer.override.group.id': 'own' })],
    [400, 201]
  )
})

test('a leader that cannot be reached is a failure of the forwarded request', async (t) => {
  const cluster = new FakeCluster(t)
  cluster.assignment = { leader: 'other' }
  await cluster.distributed()
  cluster.fail('http')
  assert.deepEqual([await cluster.put(), await cluster.put(), cluster.topics.configs], [500, 204, []])
})

for (const [support, claims, committedReaders] of [
  ['disabled', 0, 0],
  ['preparing', 1, 0],
  ['enabled', 1, 2]
] as const)
  test(`with exactly-once ${support}, ${committedReaders} topics are read without their aborted records`, async (t) => {
    const cluster = new FakeCluster(t)
    await cluster.distributed({ 'exactly.once.source.support': support })
    const readers = cluster
      .args<Record<string, string>>('consumer.new')
      .filter((each) => each['isolation.level'] === 'read_committed')
    assert.deepEqual([cluster.count('producer.initTransactions'), readers.length], [claims, committedReaders])
    await cluster.put()
    assert.equal(cluster.tasks[0].exactlyOnce !== undefined, support === 'enabled')
  })

test('tasks start again when one of their configs differs, or one value of their connector', async (t) => {
  const cluster = new FakeCluster(t)
  const { connector, task, commit } = configRecords
  const config = { url: `db/${SOURCE.login}`, 'task.class': 'source' }
  cluster.append(
    'configs',
    connector('c', { ...SOURCE, a: '1' }),
    task('c', 0, config),
    task('c', 1, { ...config, url: 'old' }),
    commit('c', 2)
  )
  const herder = await cluster.distributed()
  await cluster.pass(200)
  assert.deepEqual(herder.taskConfigs('c'), [config, config])
  await cluster.put({ a: '2' })
  assert.equal(cluster.tasks[0].settings.a, '2')
})

test('a stopped connector counts as running after no record of its creation or deletion', async (t) => {
  const cluster = new FakeCluster(t)
  const herder = await cluster.distributed()
  await cluster.complete(herder.create(SOURCE, 'STOPPED'))
  await cluster.complete(herder.delete('c'))
  while (cluster.topics.configs.pop()) {
    const { view } = cluster.configs
    if (view.connectors.has('c')) assert.equal(view.targetState('c'), 'STOPPED')
  }
})

test("all leaders share one transactional id, and alter offsets in a connector's own topic", async (t) => {
  const cluster = new FakeCluster(t)
  const herder = await cluster.distributed(EXACTLY_ONCE)
  assertFields(cluster.args('producer.new'), [{ 'transactional.id': 'connect-cluster-g' }])
  await cluster.complete(herder.create({ ...SOURCE, 'offsets.storage.topic': 'own' }, 'STOPPED'))
  const offsets = [{ partition: {}, offset: { at: 1 } }]
  await cluster.complete(herder.alterOffsets('c', offsets))
  cluster.append('offsets', { ...cluster.topics.offsets[0], value: null })
  assert.deepEqual(await cluster.complete(herder.connectorOffsets('c')), offsets)
})

test('a task that stops late leaves the status that its next worker has reported', async (t) => {
  const cluster = new FakeCluster(t)
  await cluster.distributed()
  await cluster.put()
  cluster.append(
    'statuses',
    statusRecords.unit(
      { connector: 'c', task: 0 },
      { state: 'FAILED', trace: null, version: null, workerId: 'next', generation: 99 }
    )
  )
  await cluster.rebalance(NOTHING)
  assert.equal(cluster.states(), 'UNASSIGNED FAILED UNASSIGNED')
})
