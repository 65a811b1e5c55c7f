// A truncate in a topic that has just grown from one partition to two, while the consumer's metadata still shows one.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { followTopic } from '@odradek/iceberg/follow-topic'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { SinkTask } from '../../../../services/connect/src/worker/sink-task.ts'
import { createHost } from '../../../../services/connect/test/worker/host.ts'
import { postgresSink } from '../../../connect-postgres/src/sink/sink.ts'
import { FakeServer } from '../../../connect-postgres/test/fake-driver.ts'
import { icebergSink } from '../../src/connector.ts'
import { FakeLake, findTable, REST, readTable, withRequests } from './support/fake-lake.ts'
import { BASE, UPSERTS } from './support/virtual-task.ts'

const SETTINGS = { ...BASE, ...UPSERTS }
const TASK = { connector: 'c', task: 0 }
const CLUSTER = { topics: { t: 1 } }

async function send(cluster: SimulatedCluster, partition: number, value: object): Promise<void> {
  await using producer = cluster.kafka.producer()
  await producer.send('t', { partition, value: JSON.stringify(value) })
  await cluster.sleep(10)
}

/** Only row 3 follows the truncate. */
async function growAndTruncate(cluster: SimulatedCluster): Promise<void> {
  await cluster.admin.createPartitions({ t: { totalCount: 2 } })
  await cluster.sleep(200)
  await send(cluster, 1, { id: 2 })
  await send(cluster, 0, { op: 't', source: {}, before: null, after: null })
  await send(cluster, 1, { id: 3 })
}

function openLake(cluster: SimulatedCluster) {
  const lake = new FakeLake()
  const world = withRequests(cluster.machine('writer').world, async (request) => lake.handle(request))
  const readIds = async () => {
    const table = await findTable(world, REST, 'db.t')
    return table === undefined ? [] : (await readTable(table)).map(({ id }) => id)
  }
  const untilRow = async (id: number): Promise<void> => {
    for (let seconds = 0; !(await readIds()).includes(id); seconds += 2) {
      assert.ok(seconds < 60, `row ${id} arrives`)
      await cluster.sleep(2000)
    }
  }
  return { world, kafka: cluster.connect(world), readIds, untilRow }
}

for (const [title, isLookupFailing] of [
  ['the command applies a truncate in order after its topic has grown', false],
  ['the command does not take a failed lookup for an unchanged partition count', true]
] as const) {
  test(title, () =>
    withCluster(CLUSTER, async (cluster) => {
      const { world, kafka, readIds, untilRow } = openLake(cluster)
      const abort = new AbortController()
      const createConsumer = () => kafka.consumer({ 'auto.offset.reset': 'earliest', 'enable.auto.commit': false })
      await send(cluster, 0, { id: 1 })
      const running = followTopic(world, {
        topic: 't',
        settings: SETTINGS,
        consumer: createConsumer(),
        losses: { admin: kafka.admin(), isAccepted: false, takeResets: () => [], createConsumer },
        signal: abort.signal,
        stopsAtEnd: false,
        skipsMisfits: false,
        reporter: { warn: (message) => assert.ok(isLookupFailing, message), progress() {} },
        openRegistry: assert.fail,
        onReadable() {}
      })
      await untilRow(1)

      {
        const fault = { error: 'UNKNOWN_TOPIC_OR_PARTITION' } as const
        using _lagging = isLookupFailing ? cluster.inject('DescribeTopicPartitions', fault) : undefined
        await growAndTruncate(cluster)
        await cluster.sleep(5000)
      }
      await untilRow(3)
      abort.abort()
      await running
      assert.deepEqual(await readIds(), [3])
    })
  )
}

test('an Iceberg sink whose tasks share topics rejects a truncate after its topic has grown', () =>
  withCluster(CLUSTER, async (cluster) => {
    const { world, kafka, readIds, untilRow } = openLake(cluster)
    const settings = { ...SETTINGS, topics: 't', 'tasks.share.topics': 'true' }
    const task = new SinkTask(createHost(world, kafka), TASK, icebergSink(world, ''), settings)
    await send(cluster, 0, { id: 1 })
    await untilRow(1)

    await growAndTruncate(cluster)
    await cluster.sleep(5000)
    assert.deepEqual(await readIds(), [1])
    assert.match(String((await task.ended)?.cause), /truncate, which cannot be ordered/)
  }))

test('an insert-only PostgreSQL sink rejects a truncate after its topic has grown', (t) =>
  withCluster(CLUSTER, async (cluster) => {
    const server = new FakeServer(t)
    server.intercept = (text) => text.includes('to_regclass') && [{ name: 'id', type: 'text' }]
    const { world } = cluster.machine('writer')
    const connector = postgresSink(world, '')
    // Without notes, the sink omits its check for a restored database, which the fake server does not support.
    const open: typeof connector.open = ({ notes: _, ...context }) => connector.open(context)
    const url = 'jdbc:postgresql://127.0.0.1:1/d?user=u&sslmode=disable'
    const settings = { topics: 't', 'connection.url': url, 'truncate.enabled': 'true' }
    const task = new SinkTask(createHost(world, cluster.connect(world)), TASK, { ...connector, open }, settings)
    await send(cluster, 0, { id: 1 })
    await cluster.until(() => server.matching(/^INSERT/).length > 0)

    await growAndTruncate(cluster)
    await cluster.sleep(5000)
    assert.deepEqual(server.matching(/^DELETE/), [])
    assert.match(String((await task.ended)?.cause), /several partitions/)
  }))
