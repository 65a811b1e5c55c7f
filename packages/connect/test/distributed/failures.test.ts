// A worker whose config topic, leader or brokers fail.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConfigRecord, configRecords } from '../../src/distributed/config-state.ts'
import { ConfigStore } from '../../src/distributed/config-store.ts'
import { Fencing, type FencingOptions } from '../../src/distributed/fencing.ts'
import { REBALANCING, RequestQueue } from '../../src/distributed/request-queue.ts'
import { StatusStore } from '../../src/distributed/status-store.ts'
import { TaskConfigs, type TaskConfigsOptions } from '../../src/distributed/task-configs.ts'
import { TopicLog } from '../../src/distributed/topic-log.ts'
import { CONNECTOR, toWork, unitKey } from '../../src/distributed/work.ts'
import { ConnectorState } from '../../src/herder/connector-state.ts'
import { ElsewhereError } from '../../src/herder/herder.ts'
import { forward } from '../../src/rest/forward.ts'
import { checkHealth } from '../../src/rest/health.ts'
import { sleep } from '../../src/worker/waiting.ts'
import { FakeHost } from '../worker/fakes.ts'
import { CONFIG, memoryKafka, startWorker } from './fake-worker.ts'

const UNIT = { connector: 'c', task: 0 }
const OTHER = configRecords.connector('d', CONFIG)
const NEW_TASKS = [configRecords.task('c', 0, CONFIG), configRecords.commit('c', 1)]

/** A leader with a connector that had two tasks and has one now. Each call in `failing` rejects. */
async function start() {
  const fake = new FakeHost()
  const topic = [configRecords.connector('c', CONFIG), configRecords.fencing('c', 2), ...NEW_TASKS]
  const failing = new Set<string>()
  const calls: string[] = []
  const call = async (name: string): Promise<void> => {
    calls.push(name)
    if (failing.has(name)) throw new Error(`${name} fails`)
  }
  const memory = memoryKafka(fake, { topic })
  const consumer = memory.consumer()
  const kafka = {
    consumer: () => ({ ...consumer, poll: (options: object) => call('poll').then(() => consumer.poll(options)) }),
    admin: () => ({ ...memory.admin(), fenceProducers: () => call('fence') }),
    producer: () => ({
      initTransactions: () => call('init'),
      close: () => call('close'),
      transaction: (work: (transaction: object) => void) =>
        call('write').then(() => work({ send: (_: string, record: ConfigRecord) => topic.push(record) }))
    })
  } as never
  const leaderStatuses: number[] = []
  const request = async () => ({ status: leaderStatuses.shift(), headers: {}, body: Buffer.from('{}') })
  const world = { ...fake.world, network: { request } as never }
  const worker = { 'config.storage.topic': 'topic' }
  const configs = new ConfigStore({
    world,
    kafka,
    worker,
    clientId: '',
    transactionalId: 't',
    isReadCommitted: true,
    onChange() {}
  })
  await fake.outcome(configs.start())
  await configs.claim()
  const group = { isLeader: true, leaderUrl: 'http://127.0.0.1:1/', running: new Set([unitKey(UNIT)]) }
  const requests: RequestQueue = new RequestQueue(world, () => void requests.runNext())
  const access = { options: { world, kafka, worker }, configs, group, requests, signal: new AbortController().signal }
  const fencing = (isByLeader = false) =>
    new Fencing({
      ...access,
      isByLeader,
      isEnabled: true,
      groupId: 'g',
      offsets: { of() {}, offsetsTopic() {} }
    } as unknown as FencingOptions)
  const duties = (isByLeader = false) => fencing(isByLeader).exactlyOnceDuties(UNIT, CONFIG) ?? assert.fail()
  const taskConfigs = (tasks: () => object[]) => {
    const work = { findConnector: () => ({ type: 'source', name: 'idle', tasks }), fail: () => call('fail') }
    return new TaskConfigs({
      ...access,
      work,
      checks: { resolved: (given: object) => given, concealing: () => ({ world }) }
    } as unknown as TaskConfigsOptions)
  }
  return { fake, topic, failing, calls, configs, group, fencing, duties, taskConfigs, leaderStatuses }
}

test('a leader whose write fails writes nothing more until it has claimed the topic again', async () => {
  const { fake, configs, failing, calls, topic } = await start()
  failing.add('write').add('init')
  await assert.rejects(configs.write([OTHER]), { status: 500 })
  failing.delete('write')
  await assert.rejects(configs.claim(), /init fails/)
  await assert.rejects(configs.write([OTHER]), { status: 500 })
  assert.deepEqual(
    calls.filter((name) => name !== 'poll'),
    ['init', 'write', 'close', 'init', 'close']
  )
  assert.deepEqual([configs.canLead, topic.length], [false, 4])
  failing.clear()
  await configs.claim()
  await fake.outcome(configs.write([OTHER]))
  assert.ok(configs.view.connectors.has('d'))
})

test('a write that cannot be read back is no success, and the reader continues when the topic is back', async () => {
  const { fake, configs, failing } = await start()
  failing.add('poll')
  await fake.pass(1000)
  await assert.rejects(fake.outcome(configs.write([OTHER])), /could not be read to its end/)
  failing.clear()
  await fake.until(() => configs.view.connectors.has('d'))
})

test('a malformed config record changes nothing, and the records behind it are read', async () => {
  const { fake, configs, topic } = await start()
  const state = ({ view } = configs) => [
    view.connectors.get('c'),
    view.targetState('c'),
    view.taskConfigs('c'),
    view.taskCountRecord('c')
  ]
  const before = state()
  for (const key of [...topic.map(({ key }) => key), 'target-state-c'])
    for (const text of ['{', '7', '{"state":"ASLEEP"}']) topic.push({ key, value: Buffer.from(text) })
  topic.push(OTHER)
  await fake.until(() => configs.view.connectors.has('d'))
  assert.deepEqual(state(), before)
})

test('a fencing that the brokers refuse is not recorded, and is repeated for a minute', async () => {
  const { fake, configs, failing, duties } = await start()
  const task = duties()
  failing.add('fence')
  await assert.rejects(fake.outcome(task.fence()), /zombie fencing: fence fails/)
  assert.ok(fake.nowMs > 60_000 && configs.view.needsFencing('c'))
  failing.clear()
  await fake.outcome(task.fence())
  assert.equal(configs.view.needsFencing('c'), false)
})

test('a follower repeats its request for a fencing after a temporary refusal only', async () => {
  const { fake, group, duties, leaderStatuses } = await start()
  group.isLeader = false
  leaderStatuses.push(409, 403, 500, 204, 400, 204)
  await fake.outcome(duties().fence())
  await assert.rejects(fake.outcome(duties().fence()), /zombie fencing/)
  assert.deepEqual(leaderStatuses, [204])
})

test('a follower that cannot ask its leader starts no task without the record of the fencing', async () => {
  const { fake, group, duties, topic } = await start()
  group.isLeader = false
  await assert.rejects(fake.outcome(duties(true).fence()), /has not fenced/)
  topic.push(configRecords.fencing('c', 1))
  await fake.outcome(duties(true).fence())
})

test('a task does not start when it is revoked, outdated, or cannot know that', async () => {
  const { fake, group, duties, topic, failing } = await start()
  const { verify } = duties()
  await fake.outcome(verify())
  group.running.clear()
  await assert.rejects(fake.outcome(verify()), /revoked/)
  failing.add('poll')
  await fake.pass(1000)
  topic.push(...NEW_TASKS)
  await assert.rejects(fake.outcome(verify()), /Failed to read to end/)
  failing.clear()
  await assert.rejects(fake.outcome(verify()), /new set of task configs/)
})

test('only the leader fences and writes task configs, and only for a connector that may have tasks', async () => {
  const { fake, group, fencing, taskConfigs, topic, calls } = await start()
  const writer = taskConfigs(() => [])
  topic.push({ key: 'target-state-c', value: Buffer.from('{"state":"PAUSED","state.v2":"STOPPED"}') })
  await fake.pass(1000)
  await assert.rejects(writer.write('c', [CONFIG]), { status: 400 })
  await assert.rejects(writer.write('d', []), { status: 404 })
  await assert.rejects(fencing().fence('d'), { status: 404 })
  group.isLeader = false
  await assert.rejects(writer.write('c', []), ElsewhereError)
  await assert.rejects(fencing().fence('c'), ElsewhereError)
  assert.deepEqual(new Set(calls), new Set(['poll', 'init']))
})

test('task configs are offered until the leader takes them, and too many of them fail the connector', async () => {
  const { fake, group, configs, taskConfigs, leaderStatuses, calls } = await start()
  group.isLeader = false
  leaderStatuses.push(409, 500, 204, 204)
  taskConfigs(() => [{ part: 'new' }]).generate('c', configs.view)
  taskConfigs(() => [{}, {}]).generate('c', configs.view)
  await fake.pass(10_000)
  assert.deepEqual([leaderStatuses, calls.filter((name) => name === 'fail')], [[204], ['fail']])
})

test('a request that has timed out or was refused at the stop never runs', async () => {
  const fake = new FakeHost()
  const requests = new RequestQueue(fake.world, () => {})
  requests.stage = REBALANCING
  await assert.rejects(fake.outcome(requests.run(assert.fail)), { status: 409 })
  assert.ok(requests.isEmpty)
  const waiting = requests.run(assert.fail)
  requests.close()
  await assert.rejects(waiting, { status: 503 })
  await assert.rejects(requests.run(assert.fail), { status: 503 })
  assert.ok(requests.isEmpty)
})

test('a worker that cannot read its configs starts no task, is unhealthy, and can still be stopped', async (t) => {
  const { fake, herder, seen, rebalance } = await startWorker(t, { assigned: toWork([]) })
  t.mock.method(ConfigStore.prototype, 'refresh', (ms: number) => sleep(fake.world, ms).then(() => false))
  await assert.rejects(rebalance({ configOffset: 9 }), { status: 409 })
  assert.deepEqual([seen.running, (await fake.outcome(checkHealth(herder))).status], [0, 500])
  await fake.outcome(herder.stop())
})

test('a worker joins again when a delay is over or it cannot write, and ends when its group refuses it', async (t) => {
  const { fake, herder, seen, member } = await startWorker(t, { delayMs: 5000 })
  await fake.pass(10_000)
  assert.equal(seen.runningAtJoins.length, 2)
  t.mock.getter(ConfigStore.prototype, 'canLead', () => false)
  member.join.mock.mockImplementation(async () => assert.fail('denied'))
  const refused = assert.rejects(herder.health(), { status: 503 })
  assert.equal((await fake.outcome(herder.ended))?.message, 'denied')
  await fake.outcome(Promise.all([herder.stop(), refused]))
  assert.deepEqual([seen.running, member.leave.mock.callCount()], [0, 1])
})

test('a connector whose class is missing fails with its task, and the others run on', async (t) => {
  const { fake, herder, seen, topics, rebalance } = await startWorker(t)
  const config = { name: 'd', 'connector.class': 'gone' }
  topics.configs.push(
    configRecords.connector('d', config),
    configRecords.task('d', 0, config),
    configRecords.commit('d', 1)
  )
  await fake.pass(2000)
  await rebalance({ assigned: toWork([CONNECTOR, 0].map((task) => ({ connector: 'd', task }))) })
  const { connector, tasks } = herder.connectorStatus('d')
  assert.deepEqual([connector.state, tasks[0].state, seen.running], ['FAILED', 'FAILED', 1])
  await assert.rejects(fake.outcome(herder.restart('e', { includeTasks: true, onlyFailed: true })), { status: 404 })
})

test('a standalone connector fails when it cannot name its tasks, and recovers at its next start', async () => {
  const fake = new FakeHost()
  const attempts = [() => assert.fail('away'), () => new Promise(() => {}), () => []]
  const connector = { type: 'source', name: 'idle', tasks: () => attempts.shift()?.() }
  const state = new ConnectorState(await fake.host(), connector as never, CONFIG, 'RUNNING')
  for (const expected of [/FAILED away/, /FAILED .* within 30000 ms/, /RUNNING undefined/]) {
    await fake.outcome(state.start())
    assert.match(`${state.state} ${state.error?.message}`, expected)
  }
})

test('statuses outlast a foreign record, a failed write, a late worker, and a reset of topics elsewhere', async (t) => {
  const fake = new FakeHost()
  const kafka = memoryKafka(fake, { s: [{ key: 'status-task-c-0', value: Buffer.from('{') }] })
  const options = { world: fake.world, kafka, worker: { 'status.storage.topic': 's' }, clientId: '' }
  const [late, next] = ['late', 'next'].map((workerId) => new StatusStore({ ...options, workerId }))
  await fake.outcome(Promise.all([late.start(), next.start()]))
  assert.match(fake.lines[0], /is ignored/)
  t.mock.method(TopicLog.prototype, 'write', async () => assert.fail(), { times: 1 })
  next.generation = 1
  for (const state of ['PAUSED', 'RUNNING'] as const) next.report(UNIT, { state })
  late.addTopic('t', UNIT)
  await fake.pass(1000)
  late.reportIfCurrent(UNIT, { state: 'FAILED' })
  await next.forgetTopics('c')
  await fake.pass(1000)
  assert.deepEqual([late.state.get(UNIT)?.state, late.state.activeTopics('c')], ['RUNNING', []])
  late.addTopic('t', UNIT)
  await fake.pass(1000)
  assert.deepEqual(next.state.activeTopics('c'), ['t'])
})

test('a config topic needs one partition, and a read to its end does not outlast the stop', async (t) => {
  const { fake, configs, failing, topic } = await start()
  failing.add('poll')
  await fake.pass(1000)
  topic.push(OTHER)
  const refused = assert.rejects(configs.refresh(60_000), /the worker stops/)
  await fake.pass(1000)
  await fake.outcome(Promise.all([configs.stop(), refused]))
  await assert.rejects(fake.outcome(configs.refresh(60_000)), /the worker stops/)
  t.mock.getter(TopicLog.prototype, 'partitionCount', () => 2)
  await assert.rejects(start(), /needs exactly one/)
})

test('a request is forwarded at most twice, with its login and no other header', async () => {
  const request = async (given: object) => ({ status: 404, body: Buffer.from(JSON.stringify(given)) })
  const send = (url: string, leader?: string) =>
    forward(
      { world: { network: { request } } } as never,
      { method: 'PUT', url, body: '', headers: { authorization: 'a', cookie: 'c' } } as never,
      new ElsewhereError('', leader)
    )
  const leader = 'http://127.0.0.1:1'
  for (const [url, next] of [
    ['/c', '/c?forward=true'],
    ['/c?forward=true', '/c?forward=false']
  ]) {
    const { status, body } = await send(url, leader)
    assert.deepEqual(
      [status, Object(body).url, Object.keys(Object(body).headers)],
      [404, leader + next, ['accept', 'authorization']]
    )
  }
  await assert.rejects(send('/c?forward=false', leader), { status: 409 })
  await assert.rejects(send('/c'), { status: 409 })
})

test("a sink may neither read its dead letters nor join the workers' group, and a change of its offsets has a limit", async (t) => {
  const { fake, herder } = await startWorker(t)
  fake.plugins.add({ type: 'sink', name: 'sink', version: '1', open: () => assert.fail() })
  const create = (more: object) =>
    fake.outcome(herder.create({ name: 's', 'connector.class': 'sink', topics: 'a', ...more }, 'STOPPED'))
  const queue = { 'errors.deadletterqueue.topic.name': 'a' }
  for (const more of [queue, { ...queue, topics: '', 'topics.regex': '.' }])
    await assert.rejects(create(more), /own dead letter queue/)
  await assert.rejects(create({ 'topics.regex': 'b' }), /mutually exclusive/)
  await assert.rejects(create({ 'consumer.override.group.id': 'g' }), /conflicts with/)
  await create({})
  const admin = t.mock.method(herder.options.kafka, 'admin', () => assert.fail('has members'))
  await assert.rejects(fake.outcome(herder.alterOffsets('s', [])), /has members/)
  assert.ok(admin.mock.callCount() > 1)
})

test('the timeout of a request leaves later ones, which run in order, also after a failed one', async () => {
  const fake = new FakeHost()
  const requests = new RequestQueue(fake.world, () => {})
  const first = assert.rejects(requests.run(assert.fail), { status: 500 })
  await fake.pass(60_000)
  const begun: string[] = []
  const later = Promise.allSettled(Array.from('ab', (name) => requests.run(() => assert.equal(begun.push(name), 2))))
  await fake.outcome(first)
  while (!requests.isEmpty) await requests.runNext()
  assert.deepEqual(
    [begun, (await later).map(({ status }) => status)],
    [
      ['a', 'b'],
      ['rejected', 'fulfilled']
    ]
  )
})
