// Distributed workers while they start, stop and rebalance, and while their topics, their group or their leader fail.
import assert from 'node:assert/strict'
import { KafkaError } from '@odradek/client'
import { configRecords } from '../../src/distributed/config-state.ts'
import { statusRecords } from '../../src/distributed/status-state.ts'
import { checkHealth } from '../../src/rest/health.ts'
import { ALL_RUNNING, EXACTLY_ONCE, SOURCE, scenario, type Workers } from './workers.ts'

const CONFIG_WRITES = { error: 'INVALID_RECORD', clientId: 'g-configs' } as const
const NO_REST = { hasRest: false }

const owners = ({ tasks }: Workers): string[] => [...tasks.values()].map(({ worker }) => worker).sort()
const taskOf = ({ tasks }: Workers, worker: string): string =>
  [...tasks].find(([, run]) => run.worker === worker)?.[0] ?? assert.fail(`${worker} has no task`)
const countKeys = async (workers: Workers, key: string) =>
  (await workers.configKeys()).filter((each) => each === key).length

/** Each has one task of c. */
async function startTwo(workers: Workers, settings = {}, options?: typeof NO_REST) {
  const leader = await workers.start('leader', settings, options)
  const follower = await workers.start('follower', settings, options)
  await leader.put()
  await workers.cluster.until(() => owners(workers).join() === 'follower,leader')
  await workers.settle()
  workers.takeEvents()
  return { leader, follower }
}

/** The epoch of the producer of a task. A fencing raises it. */
async function producerEpoch({ cluster }: Workers, task: string): Promise<number> {
  const [{ producerEpoch }] = (await cluster.admin.describeTransactions([`g-${task}`])).values()
  return producerEpoch
}

scenario(
  'a worker stops its tasks and reports that, leaves its group, and closes every client',
  async (workers, cluster) => {
    const worker = await workers.start('w', EXACTLY_ONCE)
    await worker.put({ 'offsets.storage.topic': 'own' })
    await workers.feed('c-0', {})
    await worker.herder.stop()

    const lastStates = (await cluster.values('statuses')).slice(-3).map((value) => JSON.parse(value).state)
    assert.deepEqual(lastStates, ['UNASSIGNED', 'UNASSIGNED', 'UNASSIGNED'])
    assert.equal((await cluster.admin.listGroups()).find(({ groupId }) => groupId === 'g')?.groupState, 'Empty')
    for (const topic of ['own', 'offsets']) assert.deepEqual(await cluster.values(topic), ['{"at":1}'], topic)
    assert.equal(await worker.herder.ended, undefined)
    assert.equal(await worker.machine.openConnections(), 0)
    assert.deepEqual(worker.machine.errors, [])
    await assert.rejects(worker.herder.health(), { status: 503 })
  }
)

scenario('startup fails when a request of it is denied, and its stop leaves no client', async (workers, cluster) => {
  for (const api of ['CreateTopics', 'JoinGroup', 'ListOffsets'] as const) {
    using _ = cluster.inject(api, {
      error: api === 'JoinGroup' ? 'GROUP_AUTHORIZATION_FAILED' : 'TOPIC_AUTHORIZATION_FAILED'
    })
    const worker = workers.create(api)
    await assert.rejects(worker.herder.start(), /authoriz/i, api)
    await worker.herder.stop()
    assert.equal(await worker.machine.openConnections(), 0, api)
  }
})

scenario('startup waits a minute for the brokers that its topics need', async (workers, cluster) => {
  const shortage = cluster.inject('CreateTopics', { error: 'INVALID_REPLICATION_FACTOR' })
  const early = workers.create('early')
  await assert.rejects(early.herder.start(), /cannot be created/)
  await early.herder.stop()

  void cluster.sleep(5000).then(() => shortage.remove())
  const worker = await workers.start('w')
  assert.ok((await cluster.admin.listTopics()).has('configs'))
  assert.deepEqual(worker.machine.errors, [])
})

scenario('a config topic needs one partition', async (workers, cluster) => {
  await cluster.admin.createTopics([{ name: 'configs', numPartitions: 2, configs: { 'cleanup.policy': 'compact' } }])
  await assert.rejects(workers.start('w'), /needs exactly one/)
})

scenario('a stop during a join is not a failure, and no task starts after it', async (workers, cluster) => {
  const worker = await workers.start('w')
  const joins = cluster.inject('JoinGroup', { delayMs: 2000 })
  await worker.put()
  assert.equal(joins.count, 1)

  await worker.herder.stop()
  await cluster.sleep(2000)
  assert.equal(await worker.herder.ended, undefined)
  assert.deepEqual(workers.takeEvents(), [])
  assert.deepEqual(worker.machine.errors, [])
})

scenario('a worker that its group refuses exits with the reason', async (workers, cluster) => {
  const worker = await workers.start('w')
  await worker.put()
  for (const api of ['Heartbeat', 'JoinGroup'] as const) cluster.inject(api, { error: 'GROUP_AUTHORIZATION_FAILED' })

  assert.match(String(await worker.herder.ended), /authoriz/i)
  await worker.herder.stop()
  assert.equal(workers.tasks.size, 0)
})

for (const [protocol, stopCount] of Object.entries({ compatible: 1, eager: 2 })) {
  scenario(`a new worker gets a task after that has stopped, with the protocol ${protocol}`, async (workers) => {
    const settings = { 'connect.protocol': protocol }
    const first = await workers.start('a', settings)
    await first.put()
    workers.takeEvents()

    await workers.start('b', settings)
    await workers.settle()
    const steps = workers.takeEvents().map((event) => event.split(' ')[1])
    assert.deepEqual(owners(workers), ['a', 'b'])
    assert.deepEqual(steps, [...Array(stopCount).fill('stops'), ...Array(stopCount).fill('starts')])
    assert.equal((await workers.readConfigs()).sessionKey, undefined, 'these protocols sign no requests')
  })
}

scenario('the work of a worker that has left waits for the delay, and then moves', async (workers, cluster) => {
  const { follower } = await startTwo(workers, { 'scheduled.rebalance.max.delay.ms': '5000' })
  await follower.herder.stop()
  await cluster.sleep(4000)
  assert.deepEqual(owners(workers), ['leader'])
  await cluster.sleep(3000)
  assert.deepEqual(owners(workers), ['leader', 'leader'])
})

scenario(
  'a worker that cannot reach its coordinator stops its tasks, and gets work again when it is back',
  async (workers, cluster) => {
    await startTwo(workers)
    const task = taskOf(workers, 'follower')
    {
      using _ = cluster.cutOff('follower')
      await cluster.sleep(8000)
      assert.deepEqual(workers.takeEvents(task).sort(), [`${task} starts`, `${task} stops`])
      assert.deepEqual(owners(workers), ['leader', 'leader'])
    }
    await cluster.until(() => owners(workers).join() === 'follower,leader')
  }
)

scenario(
  'a worker that cannot read the newest configs starts no task and is unhealthy, until it can',
  async (workers, cluster) => {
    const leader = await workers.start('leader')
    const follower = await workers.start('follower', { 'client.id': 'slow' })
    const outage = cluster.inject('Fetch', { error: 'NOT_LEADER_OR_FOLLOWER', clientId: 'slow-configs' })
    await workers.settle()

    await leader.put()
    assert.equal((await checkHealth(follower.herder)).status, 500)
    assert.ok(!owners(workers).includes('follower'))

    outage.remove()
    await cluster.until(() => workers.tasks.size === 2)
  }
)

scenario('a request fails when its record is not written, or cannot be read back', async (workers, cluster) => {
  const worker = await workers.start('w')
  await worker.put()
  const signature = await workers.signature('[]')

  const refusal = cluster.inject('Produce', CONFIG_WRITES)
  for (const [line, body] of [
    ['POST /connectors', { name: 'd', config: { ...SOURCE, name: 'd' } }],
    ['PATCH /connectors/c/config', {}],
    ['DELETE /connectors/c'],
    ['PUT /connectors/c/pause'],
    ['PUT /connectors/c/stop'],
    ['POST /connectors/c/restart?includeTasks=true'],
    ['POST /connectors/c/tasks', []],
    ['PUT /admin/loggers/a?scope=cluster', { level: 'INFO' }]
  ] as const) {
    assert.equal(await worker.request(line, body, signature), 500, line)
  }
  refusal.remove()
  assert.equal(worker.states(), ALL_RUNNING)

  const outage = cluster.inject('Fetch', { error: 'TOPIC_AUTHORIZATION_FAILED', clientId: 'g-configs' })
  await workers.settle()
  assert.equal(await worker.request('DELETE /connectors/c'), 500)
  outage.remove()
  await cluster.until(() => workers.tasks.size === 0)
})

scenario(
  'a leader that cannot claim or write the config topic joins again, and writes with a new producer',
  async (workers, cluster) => {
    cluster.inject('InitProducerId', { error: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED', times: 1 })
    const worker = await workers.start('w', EXACTLY_ONCE)

    // Another worker believes that it leads.
    await cluster.admin.fenceProducers(['connect-cluster-g'])
    assert.equal(await worker.put(), 500)
    assert.deepEqual(worker.herder.names, [])

    assert.equal(await worker.put(), 201)
    assert.equal(worker.states(), ALL_RUNNING)
  }
)

scenario('aborted configs count only without exactly-once', async (workers, cluster) => {
  await workers.append('configs', configRecords.logger('a', 'INFO'))
  const producer = cluster.kafka.producer({ transactionalId: 'former' })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send('configs', configRecords.connector('aborted', { ...SOURCE, name: 'aborted' }))
  await producer.abortTransaction()

  for (const [support, names] of Object.entries({ enabled: [], preparing: ['aborted'] })) {
    const { herder } = await workers.start(support, { 'exactly.once.source.support': support })
    assert.deepEqual(herder.names, names, support)
    await herder.stop()
  }
})

scenario(
  'requests between workers need the current key, which is renewed even after a failed write',
  async (workers, cluster) => {
    const { leader, follower } = await startTwo(workers, { 'inter.worker.key.ttl.ms': '10000' })
    const old = await workers.signature('[]')
    cluster.inject('Produce', { ...CONFIG_WRITES, times: 1 })
    await cluster.sleep(10_000)
    assert.equal(await countKeys(workers, 'session-key'), 2, 'only the leader renews it')

    const current = await workers.signature('[]')
    const [signature, algorithm] = Object.entries(current).map(([name, value]) => ({ [name]: value }))
    const post = (headers: Record<string, string>) => leader.request('POST /connectors/c/tasks', [], headers)
    assert.equal(await post(old), 403)
    assert.equal(await post({ ...current, 'x-connect-authorization': 'AA' }), 403)
    assert.equal(await post(signature), 400)
    assert.equal(await post(algorithm), 400)
    assert.equal(await leader.request('PUT /connectors/c/fence'), 400)
    assert.equal(await leader.request('POST /connectors/c/tasks', {}, await workers.signature('{}')), 400)
    assert.equal(await leader.request('POST /connectors/d/tasks', [], current), 404)
    assert.equal(leader.states(), ALL_RUNNING)

    assert.equal(await follower.ask('POST /connectors/c/tasks', [], current), 204)
    assert.equal(leader.states(), 'RUNNING')
  }
)

scenario(
  'a follower changes nothing itself, and its task configs and fencings wait for a leader that is away',
  async (workers, cluster) => {
    const { leader, follower } = await startTwo(workers, EXACTLY_ONCE)
    const keys = await workers.configKeys()
    workers.isRestDown = true
    for (const [line, body] of [
      ['POST /connectors', { name: 'd', config: { ...SOURCE, name: 'd' } }],
      ['PUT /connectors/c/config', SOURCE],
      ['PATCH /connectors/c/config', {}],
      ['DELETE /connectors/c'],
      ['PUT /connectors/c/stop'],
      ['DELETE /connectors/c/offsets']
    ] as const) {
      assert.equal(await follower.request(line, body), 500, line)
    }
    assert.deepEqual(await workers.configKeys(), keys)

    // Each worker gets one of the two connectors.
    await leader.ask('PUT /connectors/d/config', { ...SOURCE, name: 'd' })
    await leader.put({ a: 'b' })
    await cluster.sleep(2000)
    assert.ok(workers.tasks.size < 4)

    workers.isRestDown = false
    await cluster.until(() => workers.tasks.size === 4 && workers.task('c-0').settings.a === 'b')
    for (const name of ['c', 'd']) assert.equal(follower.states(name), ALL_RUNNING)
  }
)

scenario('each worker restarts only its own tasks, wherever the request arrives', async (workers) => {
  const { leader, follower } = await startTwo(workers)
  for (const worker of [leader, follower]) {
    for (const task of [0, 1]) {
      assert.equal(await worker.ask(`POST /connectors/c/tasks/${task}/restart`), 204)
      assert.deepEqual(workers.takeEvents(), [`c-${task} stops`, `c-${task} starts`])
    }
  }

  assert.equal(await follower.ask('POST /connectors/c/restart?includeTasks=true'), 202)
  assert.deepEqual(workers.takeEvents().sort(), ['c-0 starts', 'c-0 stops', 'c-1 starts', 'c-1 stops'])
})

for (const hasRest of [true, false]) {
  scenario(
    `slow task configs are written once, and not if their connector has changed, ${hasRest ? 'with' : 'without'} REST`,
    async (workers) => {
      const worker = await workers.start('w', {}, { hasRest })
      const changes = { kept: '', changed: 'PATCH /config', deleted: 'DELETE ', stopped: 'PUT /stop' }
      const division = Promise.withResolvers<void>()
      workers.hooks.beforeTasks = () => division.promise

      for (const [name, line] of Object.entries(changes)) {
        await worker.ask(`PUT /connectors/${name}/config`, { ...SOURCE, name })
        if (line !== '') await worker.ask(line.replace(' ', ` /connectors/${name}`), { 'tasks.max': '1' })
      }
      division.resolve()
      await workers.settle()

      const written = (await workers.configKeys()).filter((key) => key.startsWith('task-'))
      assert.deepEqual(written.sort(), ['task-changed-0', 'task-kept-0', 'task-kept-1'])
    }
  )
}

scenario(
  'a new worker repairs compacted and outdated task configs, skips malformed records, and repeats no restart',
  async (workers) => {
    const { connector, task, commit, restart, logger } = configRecords
    const config = (part: number) => ({ part: String(part), url: `db/${SOURCE.login}`, 'task.class': 'source' })
    const malformed = ['connector-c', 'task-c-0', 'commit-c', 'target-state-c'].flatMap((key) =>
      ['{', '7', '{"state":"ASLEEP"}'].map((text) => ({ key, value: Buffer.from(text) }))
    )
    await workers.append(
      'configs',
      ...[connector('c', SOURCE), task('c', 1, config(1)), commit('c', 2), ...malformed],
      ...[
        connector('d', { ...SOURCE, name: 'd', 'tasks.max': '1' }),
        task('d', 0, { ...config(0), url: 'old' }),
        commit('d', 1)
      ],
      ...[connector('e', { name: 'e', 'connector.class': 'gone' }), task('e', 0, {}), commit('e', 1)],
      restart({ connector: 'c', includeTasks: true, onlyFailed: false }),
      logger('old', 'OFF')
    )
    await workers.append('statuses', { key: 'status-task-c-0', value: Buffer.from('{') })

    const worker = await workers.start('w')
    await workers.append('configs', logger('new', 'OFF'))
    await workers.settle()
    assert.deepEqual(workers.takeEvents('c-').sort(), ['c-0 starts', 'c-1 starts'])
    assert.deepEqual(worker.herder.taskConfigs('d'), [config(0)])
    assert.equal(worker.states('e'), 'FAILED FAILED')
    assert.deepEqual([...worker.herder.loggers.all().keys()], ['new'])
  }
)

scenario('a connector whose stored settings fail its check stays failed and gets no tasks', async (workers) => {
  const worker = await workers.start('w')
  workers.hooks.check = (_, origin) => assert.ok(!origin?.isStored)
  await worker.put()
  for (const target of ['pause', 'resume']) await worker.ask(`PUT /connectors/c/${target}`)
  assert.equal(worker.states(), 'FAILED')
  assert.deepEqual(workers.takeEvents(), [])
})

scenario(
  'a stopped connector counts as running after no record of its creation or deletion, and gets no tasks',
  async (workers) => {
    const worker = await workers.start('w')
    await worker.herder.create(SOURCE, 'STOPPED')
    assert.equal(await worker.request('POST /connectors/c/tasks', [{}], await workers.signature('[{}]')), 400)
    await worker.herder.delete('c')

    const targets = new Set<string>()
    await workers.readConfigs(({ view }) => view.connectors.has('c') && targets.add(view.targetState('c')))
    assert.deepEqual([...targets], ['STOPPED'])
  }
)

for (const hasRest of [true, false]) {
  scenario(
    `all earlier tasks are fenced once before new ones start, ${hasRest ? 'with' : 'without'} REST`,
    async (workers, cluster) => {
      const { leader } = await startTwo(workers, EXACTLY_ONCE, { hasRest })
      await leader.put({ 'tasks.max': '3' })
      await cluster.until(() => workers.tasks.size === 3)
      const epoch = await producerEpoch(workers, 'c-2')

      const denial = cluster.inject('InitProducerId', { error: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED' })
      await leader.put()
      await cluster.sleep(2000)
      assert.equal(workers.tasks.size, 0, 'no task starts while the brokers refuse the fencing')
      assert.equal(await countKeys(workers, 'tasks-fencing-c'), 2)

      denial.remove()
      await cluster.until(() => workers.tasks.size === 2)
      assert.equal(await producerEpoch(workers, 'c-2'), epoch + 1)
      assert.equal(await countKeys(workers, 'tasks-fencing-c'), 3)
    }
  )
}

scenario('a single task is fenced by its single successor alone, and other connectors are not', async (workers) => {
  const worker = await workers.start('w', EXACTLY_ONCE)
  await worker.put({ 'tasks.max': '1' })
  await worker.ask('PUT /connectors/d/config', { ...SOURCE, name: 'd' })
  const [epoch, otherEpoch] = [await producerEpoch(workers, 'c-0'), await producerEpoch(workers, 'd-1')]

  await worker.put({ 'tasks.max': '1', a: 'b' })
  assert.equal(await producerEpoch(workers, 'c-0'), epoch + 1)
  await worker.put()
  assert.equal(await producerEpoch(workers, 'c-0'), epoch + 3, 'a fencing, and the new producer')
  assert.equal(await producerEpoch(workers, 'd-1'), otherEpoch)
})

scenario('no task with new configs starts before all with the old ones have stopped', async (workers, cluster) => {
  const { leader } = await startTwo(workers)
  workers.task(taskOf(workers, 'follower')).stopMs = 2000

  await leader.put({ a: 'b' })
  await cluster.sleep(3000)
  const verbs = workers.takeEvents().map((event) => event.split(' ')[1])
  assert.deepEqual(verbs, ['stops', 'stops', 'starts', 'starts'])
})

scenario('a task does not start when its configs are replaced after its fencing', async (workers, cluster) => {
  const worker = await workers.start('w', EXACTLY_ONCE)
  const slowStart = cluster.inject('InitProducerId', { delayMs: 1500, clientId: 'connector-producer-c-0', times: 1 })
  await worker.request('PUT /connectors/c/config', { ...SOURCE, 'tasks.max': '1' })
  await cluster.until(() => slowStart.count > 0)

  // The worker reads the new configs only after the task has got its producer.
  const slowRead = cluster.inject('Fetch', { delayMs: 2500, clientId: 'g-configs', times: 1 })
  await cluster.until(() => slowRead.count > 0)
  const [outdated] = (await workers.readConfigs()).view.taskConfigs('c')
  await workers.append(
    'configs',
    configRecords.task('c', 0, { ...outdated, part: 'new' }),
    configRecords.commit('c', 1)
  )

  await cluster.until(() => workers.tasks.has('c-new'))
  assert.deepEqual(workers.takeEvents(), ['c-new starts'])
})

scenario('a worker that has lost the lead writes no config, and its successor does', async (workers, cluster) => {
  const { leader, follower } = await startTwo(workers, EXACTLY_ONCE)
  const outage = cluster.cutOff('leader')
  await cluster.until(() => owners(workers).join() === 'follower,follower')
  outage[Symbol.dispose]()
  await cluster.until(() => owners(workers).join() === 'follower,leader')

  workers.isRestDown = true
  assert.equal(await leader.ask('DELETE /connectors/c'), 500)
  assert.ok((await workers.readConfigs()).view.connectors.has('c'))

  assert.equal(await follower.ask('DELETE /connectors/c'), 204)
  assert.equal(workers.tasks.size, 0)
})

scenario('a fencing does not count for task configs that were written during it', async (workers, cluster) => {
  const worker = await workers.start('w', EXACTLY_ONCE)
  await worker.put()
  await worker.ask('PUT /connectors/c/stop')
  const signature = await workers.signature('')

  void cluster.before('InitProducerId', () => workers.append('configs', configRecords.commit('c', 0)))
  assert.equal(await worker.request('PUT /connectors/c/fence', undefined, signature), 409)
  assert.ok((await workers.readConfigs()).view.needsFencing('c'))

  assert.equal(await worker.request('PUT /connectors/c/fence', undefined, signature), 204)
  assert.ok(!(await workers.readConfigs()).view.needsFencing('c'))
  assert.equal(await worker.request('PUT /connectors/d/fence', undefined, signature), 404)
})

scenario('a task fails when its predecessors cannot be fenced for a minute', async (workers, cluster) => {
  const worker = await workers.start('w', EXACTLY_ONCE)
  await worker.put()
  cluster.inject('InitProducerId', { error: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED' })
  await worker.put({ a: 'b' })

  await cluster.until(() => worker.states() === 'RUNNING FAILED FAILED', 70_000)
  assert.match(worker.herder.connectorStatus('c').tasks[0].trace ?? '', /zombie fencing/)
})

scenario(
  "offsets change after the producers are fenced, in the connector's own topic, if it is still stopped",
  async (workers, cluster) => {
    const worker = await workers.start('w', EXACTLY_ONCE)
    const reset = () => worker.request('DELETE /connectors/c/offsets')
    const stored = [{ partition: { file: 'a' }, offset: { at: 1 } }]
    await worker.put({ 'offsets.storage.topic': 'own' })
    await workers.feed('c-0', {})
    await worker.ask('PUT /connectors/c/stop')

    cluster.inject('InitProducerId', { error: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED', times: 1 })
    assert.equal(await reset(), 500)
    void cluster.before('InitProducerId', () => workers.append('configs', configRecords.target('c', 'PAUSED')))
    assert.equal(await reset(), 400)
    assert.deepEqual(await worker.herder.connectorOffsets('c'), stored)

    await worker.ask('PUT /connectors/c/stop')
    assert.equal(await reset(), 200)
    assert.deepEqual(await worker.herder.connectorOffsets('c'), [])
    assert.equal((await cluster.values('own')).at(-1), 'null')
  }
)

scenario("a connector's own offsets topic is not used when it deletes by retention", async (workers, cluster) => {
  await cluster.createTopics({ own: 1 })
  const worker = await workers.start('w')
  await worker.put({ 'offsets.storage.topic': 'own' })
  assert.ok((await worker.request('GET /connectors/c/offsets')) >= 400)
})

scenario(
  'without REST a new leader writes the task configs and fencings that its predecessor did not write',
  async (workers, cluster) => {
    const { leader } = await startTwo(workers, EXACTLY_ONCE, NO_REST)
    const division = Promise.withResolvers<void>()
    workers.hooks.beforeTasks = () => division.promise
    await leader.put({ 'tasks.max': '3' })

    workers.hooks.beforeTasks = undefined
    await leader.herder.stop()
    await cluster.until(() => owners(workers).join() === 'follower,follower,follower')
    assert.equal((await workers.readConfigs()).view.taskCountRecord('c'), 3)
  }
)

scenario(
  'a topic is reported once, again when that write has failed, and again after a reset elsewhere',
  async (workers, cluster) => {
    const { leader, follower } = await startTwo(workers)
    const task = taskOf(workers, 'leader')
    const writes = cluster.inject('Produce', { error: 'INVALID_RECORD', clientId: 'g-statuses', times: 1 })
    for (const _ of [1, 2, 3]) await workers.feed(task, {})
    const reports = (await cluster.read('statuses')).filter(({ rawKey }) => String(rawKey).startsWith('status-topic-'))
    assert.equal(writes.count, 1)
    assert.equal(reports.length, 1)

    await follower.ask('PUT /connectors/c/topics/reset')
    assert.deepEqual(leader.herder.activeTopics('c'), [])
    await workers.feed(task, {})
    assert.deepEqual(follower.herder.activeTopics('c'), ['out'])
  }
)

scenario(
  'the end of a task replaces the status of another worker, unless that is of a later generation',
  async (workers, cluster) => {
    const worker = await workers.start('w')
    await worker.put({ 'tasks.max': '4' })
    const { generation: current } = JSON.parse((await cluster.values('statuses')).at(-1) ?? '')
    const report = (task: number, workerId: string, generation: number) =>
      statusRecords.unit(
        { connector: 'c', task },
        { state: 'PAUSED', trace: null, version: null, workerId, generation }
      )
    await workers.append(
      'statuses',
      report(0, 'other', current),
      report(1, 'other', current + 1),
      report(2, 'w', current + 1),
      report(3, 'other', current + 1)
    )

    for (const task of [0, 1, 2]) await workers.feed(`c-${task}`, new Error('broken'))
    assert.equal(worker.states(), 'RUNNING FAILED PAUSED FAILED PAUSED')
    await worker.herder.stop()
    assert.equal(worker.states(), 'UNASSIGNED FAILED PAUSED FAILED PAUSED')
  }
)

scenario(
  "a sink may neither read its dead letters nor join the workers' group, and keeps its offsets while it has members",
  async (workers, cluster) => {
    const { herder } = await workers.start('w', { 'group.id': 'connect-s' })
    const create = (more: object) =>
      herder.create({ name: 's', 'connector.class': 'sink', topics: 'a', ...more }, 'STOPPED')
    const own = { 'consumer.override.group.id': 'own' }
    const queue = { ...own, 'errors.deadletterqueue.topic.name': 'a' }
    await assert.rejects(create(queue), /own dead letter queue/)
    await assert.rejects(create({ ...queue, topics: '', 'topics.regex': '.' }), /own dead letter queue/)
    await assert.rejects(create({ ...own, 'topics.regex': 'b' }), /mutually exclusive/)
    await assert.rejects(create({}), /conflicts with/)
    await create(own)

    await cluster.createTopics({ a: 1 })
    const member = cluster.kafka.consumer({ groupId: 'own', enableAutoCommit: false })
    member.subscribe(['a'])
    await member.poll(1000)
    const offsets = [{ partition: { kafka_topic: 'a', kafka_partition: 0 }, offset: { kafka_offset: 0 } }]
    await assert.rejects(herder.alterOffsets('s', offsets))

    void cluster.sleep(2000).then(() => member.close())
    await herder.alterOffsets('s', offsets)
    assert.deepEqual(await herder.connectorOffsets('s'), offsets)
  }
)

scenario('a worker uses existing topics whose settings it may not read', async (workers, cluster) => {
  await (await workers.start('first')).herder.stop()
  using denial = cluster.inject('DescribeConfigs', { error: 'TOPIC_AUTHORIZATION_FAILED' })
  const worker = await workers.start('second')
  await worker.put()

  assert.ok(denial.count > 0)
  assert.equal(worker.states(), ALL_RUNNING)
})

for (const [name, settings] of Object.entries({ plain: {}, 'exactly-once': EXACTLY_ONCE })) {
  for (const outageMs of [0, 10_000]) {
    scenario(`a worker without brokers stops within 30 s (${name}, after ${outageMs} ms)`, async (workers, cluster) => {
      const worker = await workers.start('w', settings)
      await worker.put()
      await cluster.stopBroker(1)
      await workers.feed('c-0', {})
      await cluster.sleep(outageMs)

      const startMs = cluster.sim.nowMs
      await worker.herder.stop()
      assert.ok(cluster.sim.nowMs - startMs < 30_000, `${cluster.sim.nowMs - startMs} ms`)
      assert.equal(workers.tasks.size, 0)
    })
  }
}

scenario(
  'a stopping worker stores the offsets of delivered records after a broker restart',
  async (workers, cluster) => {
    const worker = await workers.start('w', { 'offset.flush.interval.ms': '600000' })
    await worker.put()
    await workers.feed('c-0', {})
    await cluster.stopBroker(1)

    const stopped = worker.herder.stop()
    await cluster.sleep(40_000)
    await cluster.restartBroker(1)
    await stopped
    assert.equal((await cluster.read('offsets')).length, 1)
  }
)

scenario('a config write without brokers does not delay the stop of a worker', async (workers, cluster) => {
  const worker = await workers.start('w')
  await worker.put()
  await cluster.stopBroker(1)
  const status = worker.request('PUT /connectors/c/pause')
  await cluster.sleep(100)

  const startMs = cluster.sim.nowMs
  await worker.herder.stop()
  assert.ok(cluster.sim.nowMs - startMs < 30_000, `${cluster.sim.nowMs - startMs} ms`)
  assert.equal(await status, 500)
})

scenario("a source's retriable client error is retried only if the worker is set to", async (workers) => {
  const timeout = new KafkaError(-1, { code: 'REQUEST_TIMED_OUT', retriable: true })
  const retrying = { 'odradek.source.retry.client.errors': 'true' }
  for (const [name, settings, states] of [
    ['default', {}, 'RUNNING FAILED FAILED'],
    ['retrying', retrying, 'RUNNING RUNNING FAILED'],
    ['exactly-once', { ...retrying, ...EXACTLY_ONCE }, 'RUNNING RUNNING FAILED']
  ] as const) {
    const worker = await workers.start(name, settings)
    await worker.put()
    await workers.feed('c-0', timeout)
    await workers.feed('c-1', new KafkaError(-1, { retriable: false }))
    await workers.settle()
    assert.equal(worker.states(), states, name)
    assert.equal(workers.tasks.has('c-0'), name !== 'default', name)
    await worker.herder.stop()
  }
})
