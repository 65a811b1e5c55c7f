// A loop without a deadline reports what it waits for, and an ordinary restart or election stays quiet.
import assert from 'node:assert/strict'
import { ErrorCode } from '@odradek/protocol'
import { withoutWorkerExtensions } from '../../../../../test/cluster/without-worker-extensions.ts'
import { backoff, KafkaError } from '../../src/index.ts'
import { workTracker } from '../../src/internal.ts'
import { type Application, scenariosOn } from '../support/application.ts'
import { SHARE_SETTINGS, startAtEarliest } from '../support/sharing.ts'

const settings = { ...SHARE_SETTINGS, 'auto.create.topics.enable': 'false' }
const scenario = scenariosOn({ topics: { t: 3 }, settings })

const kinds = ({ kafka }: Application): string[] => [...new Set(kafka.health().waiting?.map(({ kind }) => kind))]
const reports = ({ machine }: Application): string[] => machine.warnings.filter((line) => /, for \d+ s/.test(line))
const ignore = (): void => {}

const readers = {
  default: ({ kafka }: Application) => kafka.consumer({ groupId: 'd' }).run('t', ignore),
  classic: ({ kafka }: Application) => kafka.consumer({ groupId: 'c', groupProtocol: 'classic' }).run('t', ignore),
  consumer: ({ kafka }: Application) => kafka.consumer({ groupId: 'n', groupProtocol: 'consumer' }).run('t', ignore),
  share: ({ kafka }: Application) => kafka.shareConsumer({ groupId: 's' }).run('t', ignore)
}

const rows = [
  ['default', 'FindCoordinator', 'COORDINATOR_NOT_AVAILABLE', 'group coordinator', 'from the start'],
  ['classic', 'FindCoordinator', 'COORDINATOR_NOT_AVAILABLE', 'group coordinator', 'from the start'],
  ['classic', 'JoinGroup', 'COORDINATOR_LOAD_IN_PROGRESS', 'group coordinator', 'from the start'],
  ['classic', 'Heartbeat', 'NOT_COORDINATOR', 'group coordinator', 'later'],
  ['consumer', 'FindCoordinator', 'COORDINATOR_NOT_AVAILABLE', 'group coordinator', 'from the start'],
  ['consumer', 'ConsumerGroupHeartbeat', 'COORDINATOR_LOAD_IN_PROGRESS', 'group coordinator', 'from the start'],
  ['share', 'FindCoordinator', 'COORDINATOR_NOT_AVAILABLE', 'group coordinator', 'from the start'],
  ['classic', 'ListOffsets', 'OFFSET_NOT_AVAILABLE', 'position', 'from the start'],
  ['classic', 'Fetch', 'NOT_LEADER_OR_FOLLOWER', 'fetch', 'later'],
  ['share', 'ShareFetch', 'NOT_LEADER_OR_FOLLOWER', 'fetch', 'later']
] as const

for (const [reader, api, error, kind, when] of rows) {
  scenario(`a ${reader} group whose ${api} fails ${when} reports its wait`, async (application) => {
    const { cluster, kafka } = application
    const running = readers[reader](application)
    if (when === 'later') await cluster.sleep(10_000)
    {
      using _ = cluster.inject(api, { error })
      await cluster.sleep(25_000)
      assert.deepEqual([kinds(application), reports(application)], [[], []])
      await cluster.sleep(35_000)
      assert.deepEqual(kinds(application), [kind])
      assert.equal(reports(application).length, 1)
      assert.ok(kafka.health().waiting?.[0].lastError?.includes(new KafkaError(ErrorCode[error]).message))
      assert.equal(kafka.health().isStalled, false)
    }
    await cluster.until(() => !('waiting' in kafka.health()), 20_000)
    await kafka.close()
    await running
  })
}

scenario('a static member whose id is in use does not blame the coordinator', async (application) => {
  const { cluster, kafka } = application
  const [first, second] = [0, 1].map(() =>
    kafka.consumer({ groupId: 'n', groupProtocol: 'consumer', groupInstanceId: 'a' })
  )
  const running = [first.run('t', ignore)]
  await cluster.sleep(10_000)
  running.push(second.run('t', ignore))
  await cluster.sleep(60_000)
  assert.deepEqual([kinds(application), reports(application)], [['instance id'], []])
  await cluster.sleep(300_000)
  assert.match(reports(application).join(), /^[^,]*Another member of the group n/)

  await first.close()
  await cluster.until(() => !('waiting' in kafka.health()), 20_000)
  await kafka.close()
  await Promise.all(running)
})

scenario('a queue worker without a coordinator reports its wait', async (application) => {
  const { cluster, kafka } = application
  cluster.inject('FindCoordinator', { error: 'COORDINATOR_NOT_AVAILABLE' })
  const working = kafka.queue('jobs').work(ignore)
  await cluster.until(() => kinds(application).length > 0, 45_000)
  assert.match(application.machine.warnings.join(), /coordinator/)
  await kafka.close()
  await working
})

scenario('a missing topic is listed without a warning, until it exists', async (application) => {
  const { cluster, kafka, machine } = application
  const consumer = kafka.consumer()
  consumer.assign([{ topic: 'later', partition: 0 }])
  await consumer.poll({ timeoutMs: 60_000 })
  assert.deepEqual([kinds(application), machine.warnings], [['missing topic'], []])
  await cluster.admin.createTopics([{ name: 'later' }])
  await consumer.poll({ timeoutMs: 5000 })
  assert.deepEqual(kinds(application), [])
})

scenario('a call without a timeout reports its wait until it ends', async (application) => {
  const { cluster, kafka } = application
  const fault = cluster.inject('FindCoordinator', { error: 'COORDINATOR_NOT_AVAILABLE' })
  const call = kafka.admin().listConsumerGroupOffsets(['g'], { timeoutMs: Infinity })
  await cluster.until(() => kinds(application).includes('call'), 40_000)
  fault[Symbol.dispose]()
  await call
  assert.deepEqual(kinds(application), [])
})

scenario('an outage of the whole cluster adds no warning to those of the connections', async (application) => {
  const { cluster, kafka } = application
  const running = Object.values(readers).map((read) => read(application))
  await cluster.sleep(10_000)
  const outage = cluster.killBroker(1, 90_000)
  await cluster.sleep(80_000)
  assert.notDeepEqual(kinds(application), [])
  await outage
  await cluster.sleep(15_000)
  assert.deepEqual([kinds(application), reports(application)], [[], []])
  await kafka.close()
  await Promise.all(running)
})

scenario(
  'crashes of single brokers are quiet, but a partition that stays without a leader is reported',
  async (application) => {
    const { cluster, kafka } = application
    const running = Object.values(readers).map((read) => read(application))
    await cluster.sleep(10_000)
    for (const id of [1, 2]) {
      await cluster.killBroker(id, 12_000)
      await cluster.sleep(8000)
    }
    assert.deepEqual([kinds(application), reports(application)], [[], []])

    await cluster.stopBroker(3)
    running.push(kafka.consumer({ groupId: 'single' }).run('single', ignore))
    await cluster.until(() => kinds(application).includes('partition leader'), 45_000)
    await kafka.close()
    await Promise.all(running)
  },
  {
    brokerCount: 3,
    topics: {},
    replicas: {
      t: [
        [1, 2, 3],
        [2, 3, 1],
        [3, 1, 2]
      ],
      single: [[3]]
    }
  }
)

scenario('a hold is never logged, a dependency rarely, and neither reveals a secret', async (application) => {
  const { cluster, kafka, machine } = application
  const work = workTracker(kafka.producer())
  const hold = work.waiter({ kind: 'pause', cause: 'hold', message: 'Paused' })
  const dependency = work.waiter({ kind: 'database', cause: 'dependency', warnAfterMs: 5000, message: 'Down' })
  const errors = [
    new KafkaError(ErrorCode.NETWORK_EXCEPTION, { message: 'https://user:secret@registry/ is down' }),
    Object.assign(new Error('password=secret'), { code: 'ECONNREFUSED' })
  ]
  const observed = [0, 1].map((at) => {
    hold.report()
    dependency.report(errors[at])
    return kafka.health().waiting?.map(({ lastError }) => lastError)
  })
  assert.deepEqual(observed, [
    [undefined, 'NETWORK_EXCEPTION: https://registry/ is down'],
    [undefined, 'Error ECONNREFUSED']
  ])
  assert.deepEqual(JSON.parse(JSON.stringify(kafka.health().waiting)), kafka.health().waiting)

  const counts = []
  for (const ms of [4000, 2000, 290_000, 11_000]) {
    await cluster.sleep(ms)
    hold.report()
    dependency.report()
    counts.push(machine.warnings.length)
  }
  assert.deepEqual(counts, [0, 1, 1, 2])
})

const fail = (): never => assert.fail('a bug in the handler')

/** Waits until the wait is listed, removes the fault, and checks that the wait ends. */
async function expectWait(
  { cluster, kafka }: Pick<Application, 'cluster' | 'kafka'>,
  kind: string,
  fault: Disposable
): Promise<void> {
  const find = () => kafka.health().waiting?.find((wait) => wait.kind === kind)
  await cluster.until(() => find() !== undefined, 150_000)
  assert.ok(find()?.lastError)
  fault[Symbol.dispose]()
  await cluster.until(() => find() === undefined, 40_000)
}

const failWrites = ({ cluster }: Application) => cluster.inject('Produce', { error: 'NOT_ENOUGH_REPLICAS' })

scenario('a consumer without metadata reports its wait', async (application) => {
  const fault = application.cluster.inject('Metadata', { close: 'before' })
  const running = readers.classic(application)
  await expectWait(application, 'metadata', fault)
  await application.kafka.close()
  await running
})

scenario('a worker that cannot set up its queue reports its wait', async (application) => {
  const fault = application.cluster.inject('CreateTopics', { error: 'NOT_CONTROLLER' })
  const working = application.kafka.queue('jobs').work(ignore)
  await expectWait(application, 'queue setup', fault)
  await application.kafka.close()
  await working
})

for (const kind of ['failed record', 'failed job']) {
  scenario(
    `a ${kind} that cannot be written to its dead letter topic reports its wait`,
    async (application) => {
      const { kafka } = application
      await startAtEarliest(application)
      await application.fill({ topic: 't', partition: 0 }, 1)
      const fault = failWrites(application)
      const consumer =
        kind === 'failed job'
          ? kafka.shareConsumer({ groupId: 'g' })
          : kafka.consumer({ groupId: 'plain', autoOffsetReset: 'earliest' })
      const running = consumer.run('t', fail, { deadLetter: 'dead' })
      await expectWait(application, kind, fault)
      await kafka.close()
      await running
    },
    { topics: { t: 1, dead: 1 } }
  )
}

scenario('a job whose result cannot be written reports its wait', async (application) => {
  const queue = application.kafka.queue<number, number>('jobs', { results: { retentionMs: 3_600_000 } })
  const ticket = await queue.submit(1)
  const fault = failWrites(application)
  const working = queue.work(() => 2)
  await expectWait(application, 'job result', fault)
  assert.equal(await queue.result(ticket, { timeoutMs: 10_000 }), 2)
  await application.kafka.close()
  await working
})

scenario('a call of result() that cannot read its topic reports its wait', async (application) => {
  const queue = application.kafka.queue<number, number>('jobs', { results: { retentionMs: 3_600_000 } })
  const result = queue.result(await queue.submit(1))
  await expectWait(application, 'result', application.cluster.inject('ListOffsets', { error: 'OFFSET_NOT_AVAILABLE' }))
  const working = queue.work(() => 2)
  assert.equal(await result, 2)
  await application.kafka.close()
  await working
})

scenario('a parked job whose state cannot be written reports its wait', async (application) => {
  const { cluster, machine } = application
  const ops = [{ name: 'share.partition.max.record.locks', value: '100' }]
  await cluster.admin.incrementalAlterConfigs([{ type: 'GROUP', name: 'g', ops }])
  await startAtEarliest(application)
  await application.fill({ topic: 't', partition: 0 }, 120)

  const kafka = cluster.connect(withoutWorkerExtensions(machine.world))
  let isFixed = false
  const retry = backoff(Infinity, { initialMs: 20_000, maxMs: 20_000 })
  const running = kafka.shareConsumer({ groupId: 'g' }).run('t', () => (isFixed ? undefined : fail()), { retry })
  await cluster.sleep(14_000)
  isFixed = true
  await expectWait({ cluster, kafka }, 'parked job', failWrites(application))
  await kafka.close()
  await running
})

for (const [api, error] of [
  ['FindCoordinator', 'COORDINATOR_NOT_AVAILABLE'],
  ['ListOffsets', 'OFFSET_NOT_AVAILABLE'],
  ['Fetch', 'NOT_LEADER_OR_FOLLOWER']
] as const) {
  scenario(`the wait of short polls for ${api} ends with the subscription`, async (application) => {
    const { cluster, kafka } = application
    cluster.inject(api, { error })
    for (const groupProtocol of [undefined, 'classic', 'consumer'] as const) {
      const consumer = kafka.consumer({ groupId: `g-${groupProtocol}`, groupProtocol })
      consumer.subscribe('t')
      for (let polls = 0; polls < 100; polls++) await consumer.poll({ timeoutMs: 500 })
      assert.equal(kinds(application).length, 1, String(groupProtocol))

      await consumer.unsubscribe()
      await cluster.sleep(1000)
      assert.deepEqual(kinds(application), [], String(groupProtocol))
    }
  })
}

for (const [api, error] of [
  ['FindCoordinator', 'COORDINATOR_NOT_AVAILABLE'],
  ['ShareFetch', 'NOT_LEADER_OR_FOLLOWER']
] as const) {
  scenario(`the wait of a share consumer for ${api} ends with the subscription`, async (application) => {
    application.cluster.inject(api, { error })
    const consumer = application.kafka.shareConsumer({ groupId: 'g' })
    consumer.subscribe('t')
    await consumer.poll({ timeoutMs: 50_000 })
    assert.equal(kinds(application).length, 1)

    await consumer.unsubscribe()
    await application.cluster.sleep(1000)
    assert.deepEqual(kinds(application), [])
  })
}

scenario('the wait for a fetch ends when its partitions are paused', async (application) => {
  application.cluster.inject('Fetch', { error: 'NOT_LEADER_OR_FOLLOWER' })
  const consumer = application.kafka.consumer()
  consumer.assign([{ topic: 't', partition: 0 }])
  await consumer.poll({ timeoutMs: 40_000 })
  assert.deepEqual(kinds(application), ['fetch'])

  consumer.pause(consumer.assignment())
  await consumer.poll({ timeoutMs: 1000 })
  assert.deepEqual(kinds(application), [])
})
