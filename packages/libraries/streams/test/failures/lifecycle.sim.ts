// The start and the end of an application and its threads, when requests or the user's code fail or hang.
import assert from 'node:assert/strict'
import type { KafkaStreams, StreamsOptions } from '../../src/index.ts'
import { exactlyOnce, text } from '../simulated.ts'
import { App, CHANGELOG, CLASSIC, failureOf, scenario } from './app.ts'

const TWO_PARTITIONS = { topics: { in: 2 } }
const SELDOM = { commitIntervalMs: 9000 }
const PROTOCOLS = ['streams', 'classic'] as const

const neverCloses = () => ({ process() {}, close: () => new Promise<void>(() => {}) })

function watchStates(streams: KafkaStreams): string[] {
  const states: string[] = []
  streams.onStateChange((state) => void states.push(state))
  return states
}

async function assertAllClosed(app: App): Promise<void> {
  assert.equal(await app.machine.openConnections(), 0)
  for (const [task, { isClosed }] of app.stores) assert.ok(isClosed, `the store of ${task} is closed`)
}

scenario(
  'a close commits, writes the stores, and closes processors, stores and clients, once',
  async (app, cluster) => {
    const streams = await app.start(SELDOM)
    await app.process('a')
    const states = watchStates(streams)
    app.steps.length = 0
    await Promise.all([streams.close({ timeoutMs: 60_000 }), streams.close()])

    assert.deepEqual(states, ['PENDING_SHUTDOWN', 'NOT_RUNNING'])
    assert.deepEqual(app.steps, ['store.commit', 'processor.close', 'store.close'])
    assert.equal(await cluster.committed('in'), 1)
    assert.equal(app.stored(), 'a@1')
    await assertAllClosed(app)
  }
)

scenario('a close leaves the group unless the member is static, or as leaveGroup says', async (app, cluster) => {
  for (const [at, { groupInstanceId, leaveGroup, memberCount }] of [
    { memberCount: 0 },
    { leaveGroup: false, memberCount: 1 },
    { groupInstanceId: 'static', memberCount: 1 },
    { groupInstanceId: 'static', leaveGroup: true, memberCount: 0 }
  ].entries()) {
    const applicationId = `app-${at}`
    const streams = await app.start({ ...CLASSIC, applicationId, consumer: { groupInstanceId } })
    await streams.close({ leaveGroup })

    const [{ members }] = (await cluster.admin.describeClassicGroups([applicationId])).values()
    assert.equal(members.length, memberCount, `instance id ${groupInstanceId}, leaveGroup ${leaveGroup}`)
  }
})

scenario(
  'a task that is restored during a close does not make the application RUNNING again',
  async (app, cluster) => {
    await app.send('a', CHANGELOG)
    await app.commitStartOffsets()
    const slowRestore = cluster.inject('Fetch', { clientId: 'restore', delayMs: 1000 })
    cluster.inject('StreamsGroupHeartbeat', { delayMs: 600 })
    const streams = app.create()
    const started = streams.start()
    await cluster.until(() => slowRestore.count > 0)

    const states = watchStates(streams)
    await Promise.all([streams.close(), started])
    assert.deepEqual(states, ['PENDING_SHUTDOWN', 'NOT_RUNNING'])
    assert.deepEqual(app.contexts, [], 'no processor has started')
    await assertAllClosed(app)
  },
  { topics: { [CHANGELOG]: 1 } }
)

scenario('a close gives up at its timeout while the commit hangs', async (app, cluster) => {
  const streams = await app.start({ ...exactlyOnce, ...SELDOM })
  await app.process('a')
  cluster.inject('TxnOffsetCommit', { delayMs: 20_000 })

  const startMs = cluster.sim.nowMs
  await streams.close({ timeoutMs: 300 })
  assert.ok(cluster.sim.nowMs - startMs < 1000)
  assert.match(app.stored(), /@0$/)
  assert.ok(app.stores.get('0_0')?.isClosed)
})

scenario('a close gives up at its timeout while a processor hangs, after the commit', async (app, cluster) => {
  const streams = await app.start(SELDOM, app.topology().addProcessor('slow', neverCloses, 'source'))
  await app.process('a')
  await streams.close({ timeoutMs: 300 })
  assert.equal(await cluster.committed('in'), 1)
  await assertAllClosed(app)
})

scenario('a close gives up at its timeout while startup or a restart hangs', async (app, cluster) => {
  for (const api of ['InitProducerId', 'OffsetFetch', 'ListOffsets'] as const) {
    using hang = cluster.inject(api, { delayMs: 20_000 })
    const streams = app.create({ ...exactlyOnce, applicationId: api })
    const started = streams.start()
    await cluster.until(() => hang.count > 0)

    const startMs = cluster.sim.nowMs
    await Promise.all([streams.close({ timeoutMs: 100 }), started])
    assert.ok(cluster.sim.nowMs - startMs < 1000, api)
    assert.equal(streams.state, 'NOT_RUNNING')
  }
})

scenario(
  'a failing close of a processor or a store spares the others, and the stores close last',
  async (app, cluster) => {
    let wasStoreOpen = false
    const slow = () => ({
      process() {},
      async close() {
        await cluster.sleep(500)
        wasStoreOpen = !app.stores.get('0_0')?.isClosed
      }
    })
    const streams = await app.start({}, app.topology().addProcessor('slow', slow, 'p'))
    app.failOnce('processor.close')
    app.failOnce('store.close')
    await streams.close()

    assert.ok(wasStoreOpen)
    assert.match(app.machine.errors.join('\n'), /^.*processor.close fails\n.*store.close fails$/)
    await assertAllClosed(app)
  }
)

scenario('a lost task that returns opens its store only when that is closed', async (app, cluster) => {
  const slow = () => ({ process() {}, close: () => cluster.sleep(2000) })
  const streams = await app.start({}, app.topology().addProcessor('slow', slow, 'p'))
  cluster.inject('StreamsGroupHeartbeat', { error: 'UNKNOWN_MEMBER_ID', times: 1 })
  await cluster.until(() => app.contexts.length === 2)
  await app.process('a')
  assert.equal(streams.state, 'RUNNING')
})

scenario('startup rejects with its failure, after it has closed what it had opened', async (app, cluster) => {
  const failures: Record<string, () => unknown> = {
    InitProducerId: () =>
      cluster.inject('InitProducerId', { error: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED', times: 1 }),
    Heartbeat: () => cluster.inject('StreamsGroupHeartbeat', { error: 'GROUP_AUTHORIZATION_FAILED', times: 1 }),
    OffsetFetch: () => cluster.inject('OffsetFetch', { error: 'GROUP_AUTHORIZATION_FAILED', times: 1 }),
    'store.commit': () => app.failOnce('store.commit'),
    init: () => app.failOnce('init')
  }
  for (const [name, arrange] of Object.entries(failures)) {
    const streams = app.create(exactlyOnce)
    const states = watchStates(streams)
    streams.onStateChange(() => assert.fail('a listener throws'))
    streams.onStateChange(async () => assert.fail('a listener rejects'))
    arrange()

    await assert.rejects(streams.start(), /authoriz|fails/i, name)
    assert.deepEqual(states, ['REBALANCING', 'PENDING_ERROR', 'ERROR'], name)
    await assertAllClosed(app)
    for (const refused of [
      () => streams.start(),
      () => streams.clientInstanceIds(),
      async () => streams.addStreamThread()
    ]) {
      await assert.rejects(refused, { code: 'ILLEGAL_STATE' })
    }
  }

  const unbuildable = app.topology().addProcessor('bad', () => assert.fail('no processor'), 'p')
  await assert.rejects(app.start({}, unbuildable), /no processor/)
  await assertAllClosed(app)
})

scenario('startup waits two seconds for a source topic, and not beyond a close', async (app, cluster) => {
  await assert.rejects(app.start({}, app.topology('late')), { code: 'UNKNOWN_TOPIC_OR_PARTITION', retriable: false })

  const closed = app.create({}, app.topology('late'))
  await Promise.all([closed.start(), closed.close()])
  assert.equal(closed.state, 'NOT_RUNNING')
  assert.equal(closed.error, undefined)

  void cluster.sleep(1500).then(() => cluster.createTopics({ late: 1 }))
  await app.start({}, app.topology('late'))
})

scenario('the state is deleted only at rest', async (app) => {
  const streams = app.create()
  await streams.cleanUp()
  await streams.start()
  await assert.rejects(streams.cleanUp(), { code: 'ILLEGAL_STATE' })
  await streams.close()
  await streams.cleanUp()
})

scenario('a replaced thread commits nothing, and its successor repeats its records', async (app, cluster) => {
  const streams = await app.start({ ...exactlyOnce, clientId: 'c', onThreadFailure: () => 'replaceThread' })
  const states = watchStates(streams)
  await app.process('a')
  app.failOnce('process')
  await app.send('b')
  await app.untilCommitted(2)

  assert.deepEqual(streams.threads(), [{ name: 'c-StreamThread-2', activeTasks: ['0_0'], standbyTasks: [] }])
  assert.deepEqual(await cluster.values('out'), ['a', 'ab'])
  assert.deepEqual(states, ['REBALANCING', 'RUNNING'])
  assert.equal([...streams.metrics()].find(({ name }) => name === 'failed-stream-threads')?.value, 1)
})

scenario(
  'two restorations that fail replace their thread once',
  async (app, cluster) => {
    const denial = cluster.inject('ListOffsets', { error: 'TOPIC_AUTHORIZATION_FAILED', times: 2 })
    const streams = await app.start({ onThreadFailure: () => 'replaceThread' })
    assert.equal(denial.count, 2)
    assert.equal(streams.threads().length, 1)
  },
  TWO_PARTITIONS
)

scenario('a close waits for a thread that is being removed, up to its timeout', async (app, cluster) => {
  const streams = await app.start({}, app.topology().addProcessor('slow', neverCloses, 'p'))
  void streams.removeStreamThread()
  await cluster.sleep(300)
  await streams.close({ timeoutMs: 500 })
  await assertAllClosed(app)
})

scenario(
  'each thread has its own ids, and the last one is removed first, after its commit',
  async (app, cluster) => {
    const options = { ...exactlyOnce, ...CLASSIC, ...SELDOM, numStreamThreads: 2, clientId: 'c' }
    const streams = await app.start({ ...options, consumer: { groupInstanceId: 'i' } })
    for (const partition of [0, 1]) await app.process('a', partition)
    const [{ members }] = (await cluster.admin.describeClassicGroups(['app'])).values()
    assert.deepEqual(members.map(({ groupInstanceId }) => groupInstanceId).sort(), ['i-1', 'i-2'])
    assert.equal((await cluster.admin.listTransactions()).length, 2)

    for (const name of ['c-StreamThread-2', 'c-StreamThread-1', undefined]) {
      assert.equal(await streams.removeStreamThread(), name)
    }
    assert.deepEqual(await cluster.values('out'), ['a', 'a'])
  },
  TWO_PARTITIONS
)

scenario(
  'a thread commits its work when the failure of another one stops the application',
  async (app, cluster) => {
    const streams = await app.start({ ...SELDOM, numStreamThreads: 2 })
    await app.process('a')
    app.failOnce('process')
    await app.send('b', 'in', 1)

    assert.match(await failureOf(app, streams), /process fails/)
    assert.equal(await cluster.committed('in', 0), 1)
    assert.equal((await cluster.committed('in', 1)) ?? 0, 0)
    assert.equal(app.stored('0_0'), 'a@1')
    assert.match(app.stored('0_1'), /@0$/)
  },
  TWO_PARTITIONS
)

scenario(
  'a processor that fails is reported once, after the calls of all tasks are aborted',
  async (app) => {
    const aborted: unknown[] = []
    const onThreadFailure = () => {
      aborted.push(...app.contexts.map(({ signal }) => signal?.aborted))
      return 'shutdownClient' as const
    }
    const streams = await app.start({ onThreadFailure })
    app.failOnce('process')
    await app.send('a')
    await failureOf(app, streams)
    assert.deepEqual(aborted, [true, true])
  },
  TWO_PARTITIONS
)

/** Two instances have a task each, and the processor of the first fails. Returns the second. */
async function failFirstOfTwo(app: App, options: StreamsOptions): Promise<KafkaStreams> {
  const first = await app.start(options)
  const second = await new App(app.cluster, 'b').start({ ...options, onThreadFailure: () => 'replaceThread' })
  await app.cluster.until(() => first.state === 'RUNNING')
  app.failOnce('process')
  await app.send('a', 'in', Number(first.threads()[0].activeTasks[0].at(-1)))
  assert.match(await failureOf(app, first), /process fails/)
  return second
}

for (const groupProtocol of PROTOCOLS) {
  scenario(
    `shutdownApplication stops all instances of a ${groupProtocol} group, whatever their handlers say`,
    async (app) => {
      const second = await failFirstOfTwo(app, { groupProtocol, onThreadFailure: () => 'shutdownApplication' })
      assert.match(await failureOf(app, second), /SHUTDOWN_REQUESTED/)
    },
    TWO_PARTITIONS
  )

  scenario(`a deleted source topic stops an instance of a ${groupProtocol} group`, async (app, cluster) => {
    const streams = await app.start({ groupProtocol, 'metadata.max.age.ms': 1000 })
    await cluster.admin.deleteTopics(['in'])
    assert.match(await failureOf(app, streams), /UNKNOWN_TOPIC_OR_PARTITION/)
  })

  scenario(
    `a changelog with another number of partitions than its task stops startup in a ${groupProtocol} group`,
    (app) => assert.rejects(app.start({ groupProtocol }), /partitions/),
    { topics: { [CHANGELOG]: 2 } }
  )

  scenario(
    `a key is found at the host that has its partition, and at its standby, in a ${groupProtocol} group`,
    async (app, cluster) => {
      const options = (host: string) => ({
        groupProtocol,
        applicationServer: `${host}:1`,
        numStandbyReplicas: groupProtocol === 'classic' ? 1 : 0
      })
      const first = await app.start(options('a'))
      const second = await new App(cluster, 'b').start(options('b'))
      await cluster.until(() => second.threads()[0].activeTasks.length === 1)
      await cluster.sleep(2000)

      const partition = Number(second.threads()[0].activeTasks[0].at(-1))
      assert.deepEqual(
        first.metadataForKey('s', 'k', () => partition),
        { activeHost: 'b:1', standbyHosts: ['a:1'], partition }
      )
      assert.equal(first.metadataForKey('s', 'k', () => 1 - partition)?.activeHost, 'a:1')
      assert.ok(first.metadataForKey('s', 'k', text.key))
    },
    { ...TWO_PARTITIONS, settings: { 'group.streams.num.standby.replicas': '1' } }
  )
}

scenario(
  'a handler that throws stops its own instance, and another one takes over',
  async (app) => {
    const second = await failFirstOfTwo(app, { onThreadFailure: () => assert.fail('the handler throws') })
    await app.cluster.until(() => second.threads()[0].activeTasks.length === 2)
  },
  TWO_PARTITIONS
)

scenario('a changelog is compacted, and refused after its input has grown', async (app, cluster) => {
  const first = await app.start(CLASSIC)
  const [{ entries }] = (await cluster.admin.describeConfigs([{ type: 'TOPIC', name: CHANGELOG }])).values()
  assert.equal(entries.get('cleanup.policy')?.value, 'compact')
  await first.close()

  await cluster.admin.createPartitions({ in: 2 })
  await assert.rejects(app.start(CLASSIC), /has 1 partitions and needs 2/)
})
