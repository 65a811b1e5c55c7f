// Migrates a running application with the properties file and the commands of the MirrorMaker guide. The application
// has a transactional producer, Avro schemas, a Streams state behind a repartition topic, and a share group.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { CutoverReport } from '@odradek/mirror'
import { avro, SchemaRegistry } from '@odradek/schema-registry'
import { eventually } from '@odradek/testkit'
import { json, Kafka, startKafka, string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder } from 'odradek/streams'
import { Shell } from '../connect/shell.ts'
import { saveFiles } from '../house/transcript.ts'
import { freePort, startBroker } from '../support/brokers.ts'
import { kafkaClassPath, repositoryRoot, toolchain } from '../support/toolchains.ts'
import { read } from './clusters.ts'

const WAIT_MS = 120_000
const ITEMS = ['tea', 'cake', 'milk']
const SCHEMA = JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'item', type: 'string' }] })
const guide = readFileSync(join(repositoryRoot, 'docs/mirror/migrate.md'), 'utf8')
const totals = topic('totals', { key: string(), value: json<number>() })

/** Each round commits one order for each item, and aborts another order. */
async function startApplication(brokers: string, registryUrl: string) {
  const registry = new SchemaRegistry({ url: registryUrl })
  const value = await avro<{ item: string }>({ registry, topic: 'orders', useLatestVersion: true })
  const orders = topic('orders', { key: string(), value })
  const builder = new StreamsBuilder()
  builder
    .stream(orders)
    .mapValues((_, order) => order.item)
    .groupBy((_, item) => item, { name: 'by-item', key: string(), value: string() })
    .count({ name: 'counts' })
    .toStream()
    .to(totals)
  const streams = new KafkaStreams(builder.build(), {
    applicationId: 'billing',
    brokers,
    groupProtocol: 'streams',
    processingGuarantee: 'exactly_once_v2'
  })
  await streams.start()

  const kafka = new Kafka({ brokers })
  const producer = kafka.producer({ transactionalId: 'shop' })
  return {
    async produceRound(): Promise<void> {
      await producer.transaction((transaction) =>
        transaction.sendBatch(
          orders,
          ITEMS.map((item) => ({ key: item, value: { item } }))
        )
      )
      producer.beginTransaction()
      await producer.send(orders, { key: 'aborted', value: { item: 'tea' } })
      await producer.abortTransaction()
    },
    /** Waits until the application has committed all its input, and compares the highest total of each item. */
    expectTotals: (expected: number) =>
      eventually(async () => {
        for (const input of ['orders', 'billing-by-item-repartition'])
          assert.deepEqual(await read(kafka, input, 'billing'), [])
        const rows = (await read(kafka, 'totals')).map((line) => line.split(' '))
        for (const item of ITEMS) {
          const counts = rows.filter(([, key]) => key === item).map(([, , count]) => Number(count))
          assert.equal(Math.max(...counts), expected, item)
          assert.equal(new Set(counts).size, counts.length, `${item} has a repeated total`)
        }
      }, WAIT_MS),
    async [Symbol.asyncDispose](): Promise<void> {
      await streams.close()
      await kafka.close()
    }
  }
}

async function startRegistry(shell: Shell, brokers: string): Promise<string> {
  const url = `http://127.0.0.1:${await freePort()}`
  shell.write('registry.properties', { listeners: url, 'kafkastore.bootstrap.servers': brokers })
  shell.start('exec schema-registry-start registry.properties')
  await eventually(() => register(url, 'orders-value', SCHEMA), WAIT_MS)
  return url
}

async function register(url: string, subject: string, schema: string): Promise<number> {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ schema }) }
  const response = await fetch(`${url}/subjects/${subject}/versions`, request)
  const body = await response.text()
  assert.ok(response.ok, body)
  return JSON.parse(body).id
}

async function runCheck(shell: Shell, command: string): Promise<CutoverReport> {
  const [exitCode] = await once(shell.start(`exec ${command} > report.json`), 'exit')
  const report: CutoverReport = JSON.parse(
    readFileSync(join(shell.folder, 'report.json'), 'utf8') || assert.fail(shell.output)
  )
  assert.equal(exitCode, report.isReady ? 0 : 1)
  return report
}

async function migrate(sourceBrokers: string): Promise<void> {
  const [startMirror, rehearse, finalCheck] = Array.from(guide.matchAll(/```sh\n(.*)\n```/g), ([, line]) => line)
  await using target = await startKafka({ schemaRegistry: true })
  await using west = new Kafka({ brokers: sourceBrokers })
  await using east = new Kafka({ brokers: target.bootstrapServers })
  using shell = new Shell()
  saveFiles(
    guide.replace(/localhost:(1?)9092/g, (_, isEast) => (isEast ? target.bootstrapServers : sourceBrokers)),
    shell.folder
  )
  await west.admin().createTopics(['orders', 'totals'].map((name) => ({ name, numPartitions: 2 })))

  await using running = new AsyncDisposableStack()
  const before = running.use(await startApplication(sourceBrokers, await startRegistry(shell, sourceBrokers)))
  let roundCount = 1
  await before.produceRound()
  await before.expectTotals(roundCount)

  const mirror = shell.start(startMirror)
  await eventually(async () => assert.ok((await east.admin().listTopics()).has('totals'), shell.output), WAIT_MS)
  const rehearsal = runCheck(shell, rehearse)
  do {
    await before.produceRound()
    roundCount++
  } while ((await Promise.race([rehearsal, sleep(500)])) === undefined)
  assert.ok(
    (await rehearsal).findings.some(({ code }) => code === 'GROUP_ACTIVE'),
    JSON.stringify(await rehearsal)
  )

  await before.expectTotals(roundCount)
  await running.disposeAsync()
  const ends = await west
    .admin()
    .listOffsets([0, 1].map((partition) => ({ topic: 'orders', partition, spec: 'latest' as const })))
  await west.admin().alterShareGroupOffsets('packing', [...ends.values()])
  assert.deepEqual(await runCheck(shell, finalCheck), { flow: 'west->east', isReady: true, findings: [] })
  mirror.kill()
  await once(mirror, 'exit')
  for (const name of ['orders', 'totals']) assert.deepEqual(await read(east, name), await read(west, name))
  assert.equal((await east.admin().describeBacklog('orders', { groupId: 'packing', isQueue: true })).waiting, 0)

  await using after = await startApplication(target.bootstrapServers, target.schemaRegistryUrl)
  await after.produceRound()
  await after.expectTotals(++roundCount)
  assert.equal((await read(east, 'orders')).length, roundCount * ITEMS.length)
  assert.equal(await register(target.schemaRegistryUrl, 'notes-value', '"string"'), 2)
}

test('the guide migrates an application from Odradek without losing or double-counting a record', async () => {
  await using source = await startKafka()
  await migrate(source.bootstrapServers)
})

test('the guide migrates an application from Apache Kafka without losing or double-counting a record', async (t) => {
  if (toolchain(t, 'Java with Maven', kafkaClassPath) === undefined) return
  await using source = await startBroker({ kind: 'apache' })
  await migrate(source.bootstrapServers)
})
