// The parts of the rule that are the same for every writer: timing, refused settings, access, and the metric.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster, TRAITS } from '@odradek/client/internal'
import {
  AlterConfigsRequest,
  AlterConfigsResponse,
  ConfigResourceType,
  declarationField,
  ErrorCode,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  RECORDED_DECLARATIONS
} from '@odradek/protocol'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { deadLetterFamily } from '../../../packages/node/broker/src/metrics/dead-letter-metrics.ts'
import { AUTHORIZER } from './forms.ts'
import { declared } from './writers.ts'

const SIZE = 'max.message.bytes'
const RECORD = { key: 'k', value: 'v' }
const settings = {
  ...AUTHORIZER,
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}
const sized = (bytes: number) => declared('events', { configs: { [SIZE]: bytes } })

function scenario(title: string, body: (cluster: SimulatedCluster) => Promise<void>, brokerCount = 1): void {
  test(title, () => withCluster({ settings, brokerCount }, body))
}

function start(cluster: SimulatedCluster, name: string) {
  const { world, warnings } = cluster.machine(name)
  return Object.assign(cluster.connect(world), { warnings })
}

async function read({ admin }: SimulatedCluster, name: string, setting: string) {
  const [{ entries }] = (await admin.describeConfigs([{ type: 'TOPIC', name }])).values()
  return entries.get(setting)?.value
}

async function allowOnlyWriting({ admin }: SimulatedCluster, resourceName: string): Promise<void> {
  const everyone = { principal: 'User:*', host: '*', permission: 'ALLOW' } as const
  await admin.createAcls([
    { ...everyone, resourceType: 'TOPIC', resourceName, operation: 'WRITE' },
    { ...everyone, resourceType: 'CLUSTER', resourceName: 'kafka-cluster', operation: 'ALTER' },
    { ...everyone, resourceType: 'CLUSTER', resourceName: 'kafka-cluster', operation: 'CLUSTER_ACTION' },
    { ...everyone, resourceType: 'CLUSTER', resourceName: 'kafka-cluster', operation: 'IDEMPOTENT_WRITE' }
  ])
}

scenario('a rollback applies before the first job if the newer workers have closed', async (cluster) => {
  for (const [index, jobs] of [2, 1000, 2].entries()) {
    await using kafka = start(cluster, `worker-${index}`)
    const queue = kafka.queue('sms', { limits: { rate: { jobs, perMs: 3_600_000 } } })
    if (index === 2) await queue.addMany(Array(10).fill({ value: 0 }))

    let runs = 0
    await Promise.race([queue.work(() => void runs++), cluster.sleep(8000)])
    // The backlog is paced: one job in half an hour, and not one in 3.6 s.
    assert.deepEqual([runs, kafka.warnings], [index === 2 ? 1 : 0, []])
  }
})

scenario('an old instance that restarts during a deployment does not undo the new declaration', async (cluster) => {
  await start(cluster, 'old').producer().send(sized(1000), RECORD)
  await start(cluster, 'new').producer().send(sized(2000), RECORD)
  await cluster.sleep(120_000)
  await start(cluster, 'restarted').producer().send(sized(1000), RECORD)
  await cluster.sleep(60_000)
  assert.equal(await read(cluster, 'events', SIZE), '2000')
})

scenario('running instances do not undo what a migration job has declared for the next version', async (cluster) => {
  void start(cluster, 'old')
    .admin()
    .createTopics([sized(1000)], { ifNotExists: true })
  await cluster.sleep(1000)
  {
    await using job = start(cluster, 'job')
    await job.admin().createTopics([sized(2000)], { ifNotExists: true })
  }
  await cluster.sleep(600_000)
  assert.equal(await read(cluster, 'events', SIZE), '2000')
})

scenario('records of two versions that alternate in one producer do not change the topic back', async (cluster) => {
  const producer = start(cluster, 'relay').producer()
  await producer.send(sized(1000), RECORD)
  const requests = cluster.inject('IncrementalAlterConfigs', {})
  for (let round = 0; round < 100; round++) {
    await producer.send(sized(round % 2 === 0 ? 2000 : 1000), RECORD)
    await cluster.sleep(300)
    assert.equal(await read(cluster, 'events', SIZE), '2000')
  }
  assert.ok(requests.count <= 5, `${requests.count} requests`)
})

scenario(
  'a producer with a declaration writes while the controller is down, and declares afterwards',
  async (cluster) => {
    await cluster.admin.createTopics([{ name: 'events', replicasAssignments: { 0: [2] } }])
    const kafka = start(cluster, 'service')
    const producer = kafka.producer({ enableIdempotence: false })
    const restarting = cluster.killBroker(1, 50_000)

    for (let round = 0; round < 20; round++) {
      const startMs = cluster.sim.nowMs
      await producer.send(sized(2000), RECORD)
      assert.ok(cluster.sim.nowMs - startMs < (round === 0 ? 5000 : 500), `send ${round} has waited`)
      await cluster.sleep(2000)
    }
    await restarting
    await cluster.until(async () => (await read(cluster, 'events', SIZE)) === '2000')
  },
  2
)

scenario('a send to a missing topic without a declaration names the permission Create', async (cluster) => {
  await allowOnlyWriting(cluster, 'plain')
  const details = { operation: 'Create', resourceType: 'topic', resourceName: 'plain' }
  const sending = start(cluster, 'service').producer().send('plain', RECORD)
  await assert.rejects(Promise.race([sending, cluster.sleep(1000)]), { outcome: 'not-done', details })
})

scenario('a writer can neither change a setting nor see the records through a declaration', async (cluster) => {
  await cluster.admin.createTopics([sized(1000)])
  assert.equal(await read(cluster, 'events', RECORDED_DECLARATIONS), undefined)
  await allowOnlyWriting(cluster, 'events')

  const client = new Cluster({ world: cluster.machine('writer').world, brokers: cluster.brokers })
  const unknownTaggedFields = [declarationField({ settings: { [SIZE]: '5' }, isReadOnly: false })]
  const alter = async (configs: { name: string; value: string }[]) => {
    const resources = [{ resourceType: ConfigResourceType.TOPIC, resourceName: 'events', configs, unknownTaggedFields }]
    const codecs = [IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse] as const
    return (await client.call({ anyNode: true }, ...codecs, { resources })).responses[0].errorCode
  }
  assert.equal(await alter([]), ErrorCode.NONE)
  assert.equal(await alter([{ name: SIZE, value: '5' }]), ErrorCode.TOPIC_AUTHORIZATION_FAILED)

  await cluster.admin.deleteAcls([{ resourceType: 'TOPIC' }])
  assert.equal(await read(cluster, 'events', SIZE), '1000')
})

scenario("a writer without AlterConfigs cannot make an operator's value a program's", async (cluster) => {
  await cluster.admin.createTopics([{ name: 'events', configs: { [SIZE]: '1000' } }])
  await allowOnlyWriting(cluster, 'events')
  await start(cluster, 'writer').producer().send(sized(1000), RECORD)

  await cluster.admin.deleteAcls([{ resourceType: 'TOPIC' }])
  await start(cluster, 'service').producer().send(sized(2000), RECORD)
  assert.equal(await read(cluster, 'events', SIZE), '1000')
})

scenario('a setting that an operator removes with the old AlterConfigs stays removed', async (cluster) => {
  await cluster.admin.createTopics([sized(1000)])
  const client = new Cluster({ world: cluster.machine('operator').world, brokers: cluster.brokers })
  const resources = [{ resourceType: ConfigResourceType.TOPIC, resourceName: 'events', configs: [] }]
  await client.call({ anyNode: true }, AlterConfigsRequest, AlterConfigsResponse, { resources })

  await start(cluster, 'service').producer().send(sized(1000), RECORD)
  assert.equal(await read(cluster, 'events', SIZE), '1048588')
})

scenario('a production cluster does not give a topic fewer replicas than declared', async (cluster) => {
  const events = declared('events', { replicationFactor: 3 })
  const sending = start(cluster, 'service').producer().send(events, RECORD)
  await assert.rejects(sending, { code: 'INVALID_REPLICATION_FACTOR' })
})

test('the audit log has the changes of a declaration, and not its repetitions', () =>
  withCluster({ settings: { ...settings, 'odradek.audit.log': '/data/audit.log' } }, async (cluster) => {
    await start(cluster, 'old').producer().send(sized(1000), RECORD)
    await start(cluster, 'new').producer().send(sized(2000), RECORD)
    await cluster.sleep(60_000)

    const lines = String(await cluster.sim.node('broker-1').world.disk.readFile('/data/audit.log')).split('\n')
    const altered = lines
      .filter((line) => line.includes('IncrementalAlterConfigs'))
      .map((line) => JSON.parse(line).detail)
    assert.deepEqual(altered, [SIZE])
  }))

scenario('a writer learns that a setting is misspelled, and not that it lacks a permission', async (cluster) => {
  await cluster.createTopics({ events: 1 })
  await allowOnlyWriting(cluster, 'events')
  const kafka = start(cluster, 'service')
  const configs: Record<string, number> = { 'retention.mss': -1, [SIZE]: 2000 }
  await kafka.producer().send(declared('events', { configs }), RECORD)

  assert.equal(kafka.warnings.length, 1)
  assert.match(kafka.warnings[0], /retention.mss=-1: the brokers refuse it/)
  assert.match(kafka.warnings[0], /lacks the permission AlterConfigs.* set topic events max.message.bytes=2000"/)
})

scenario('a refused setting does not keep the others from applying', async (cluster) => {
  await cluster.createTopics({ events: 1 })
  const kafka = start(cluster, 'service')
  const events = declared('events', { configs: { [SIZE]: 'large', 'retention.ms': -1 } })
  for (const producer of [kafka.producer(), kafka.producer()]) await producer.send(events, RECORD)

  assert.equal(await read(cluster, 'events', 'retention.ms'), '-1')
  assert.equal(kafka.warnings.length, 1)
  assert.match(kafka.warnings[0], /max.message.bytes=large: the brokers refuse it \(Invalid value/)
})

scenario(
  'a topic is created without the optional settings that the brokers refuse, and with the others',
  async (cluster) => {
    const optionalConfigs = { 'segment.bytes': '1', 'segment.ms': '60000', 'unknown.setting': 'true' }
    const wanted = { name: 'events', configs: { 'retention.ms': '-1' }, [TRAITS]: { optionalConfigs } }
    await cluster.admin.createTopics([wanted])

    const values = ['segment.bytes', 'segment.ms', 'retention.ms'].map((name) => read(cluster, 'events', name))
    assert.deepEqual(await Promise.all(values), [String(2 ** 30), '60000', '-1'])
    const required = { ...wanted, name: 'other', configs: { 'segment.bytes': '1' } }
    assert.equal((await cluster.admin.createTopics([required]).outcomes()).errors.get('other')?.code, 'INVALID_CONFIG')
  }
)

scenario('Streams creates its output as declared at startup, and again after its deletion', async (cluster) => {
  await cluster.createTopics({ sales: 1 })
  const builder = new StreamsBuilder()
  builder.stream(declared('sales')).to(declared('totals', { configs: { 'cleanup.policy': 'compact' } }))
  const { world } = cluster.machine('application')
  await using streams = new KafkaStreams(builder.build(), { applicationId: 'totals', brokers: cluster.brokers, world })
  await streams.start()

  for (let round = 0; round < 2; round++) {
    await cluster.kafka.producer().send('sales', RECORD)
    await cluster.until(async () => (await cluster.values('totals')).length === 1)
    assert.equal(await read(cluster, 'totals', 'cleanup.policy'), 'compact')
    await cluster.admin.deleteTopics(['totals'])
  }
})

scenario('a run keeps the dead letters of an earlier release, and the broker reports them', async (cluster) => {
  await cluster.createTopics({ orders: 1, failed: 1 })
  await cluster.kafka.producer().send('failed', RECORD)
  void start(cluster, 'service')
    .consumer({ groupId: 'billing' })
    .run('orders', () => {}, { deadLetter: 'failed' })
  await cluster.until(async () => (await read(cluster, 'failed', 'retention.ms')) === '-1')

  const [broker] = cluster.servers.values()
  assert.deepEqual([...deadLetterFamily(broker).samples], [{ labels: { topic: 'failed', partition: '0' }, value: 1 }])
})
