// The Iceberg sink in a worker resumes at a new generation, but only if that replaces the table's rows.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, type TestContext, test } from 'node:test'
import { createNodeWorld } from '@odradek/world/node'
import { startKafka } from 'odradek'
import { eventually, TestWorker } from '../../../../services/connect/test/support/test-worker.ts'
import { DescribedTopic, PARTITIONS } from './support/described-topic.ts'
import { findTable, readTable } from './support/fake-lake.ts'

const world = createNodeWorld({ logLevel: 'OFF' })
const warehouse = mkdtempSync(join(tmpdir(), 'odradek-recovery-'))
const broker = await startKafka({ config: { 'group.initial.rebalance.delay.ms': 0 } })
after(() => broker.close().finally(() => rmSync(warehouse, { recursive: true })))

async function setUp(context: TestContext, name: string, more = {}) {
  const worker = await TestWorker.start({ bootstrapServers: broker.bootstrapServers })
  context.after(() => worker[Symbol.asyncDispose]())
  const [admin, producer, topic] = [worker.kafka.admin(), worker.kafka.producer(), new DescribedTopic(name)]
  await admin.createTopics([{ name, numPartitions: PARTITIONS, configs: { 'retention.ms': '-1' } }])
  const settings = {
    name,
    topics: name,
    'connector.class': 'IcebergSink',
    'iceberg.catalog.type': 'hadoop',
    'iceberg.catalog.warehouse': warehouse,
    'iceberg.tables': `db.${name}`,
    'iceberg.tables.auto-create-enabled': 'true',
    'iceberg.tables.upsert-mode-enabled': 'true',
    'iceberg.control.commit.interval-ms': '100',
    ...more
  }
  const path = `/connectors/${name}`
  const status = async () => JSON.stringify((await worker.request('GET', `${path}/status`)).body)
  const send = (source: DescribedTopic) =>
    Promise.all(source.takeEncoded().map((record) => producer.send({ topic: name, ...record })))
  const catchesUp = () =>
    eventually(async () => {
      const table = await findTable(world, settings, `db.${name}`)
      assert.deepEqual(table && (await readTable(table)), topic.rows, await status())
    })

  await send(topic.load([{ id: 1, text: 'a' }]).complete())
  await worker.request('PUT', `${path}/config`, settings)
  await catchesUp()
  return {
    topic,
    send,
    catchesUp,
    restart: () => worker.request('POST', `${path}/tasks/0/restart`),
    expire: (partition: number) => admin.deleteRecords([{ topic: name, partition, beforeOffset: -1 }]),
    failsWith: (cause: RegExp) => eventually(async () => assert.match(await status(), cause))
  }
}

const BAD_ROW = { id: 4, text: '__debezium_unavailable_value' }

test('a new generation passes a record that has stopped a commit', async (context) => {
  const { topic, send, failsWith, restart, catchesUp } = await setUp(context, 'bad')
  await send(topic.put(BAD_ROW))
  await failsWith(/no earlier row/)
  await send(topic.load([{ id: 2, text: 'b' }]).complete())
  await restart()
  await catchesUp()
})

test('a sink of flattened records does not skip a lost delete', async (context) => {
  const flatten = { transforms: 'flat', 'transforms.flat.type': 'io.debezium.transforms.ExtractNewRecordState' }
  const { topic, send, failsWith, restart, expire } = await setUp(context, 'flat', flatten)
  await restart()
  await send(topic.put(BAD_ROW))
  await failsWith(/no earlier row/)
  await send(topic.delete(1))
  await expire(1)
  await send(
    topic
      .delete(4)
      .load([{ id: 2, text: 'b' }])
      .complete()
  )
  await restart()
  await failsWith(/has lost the offsets.*give it a new table/)
})
