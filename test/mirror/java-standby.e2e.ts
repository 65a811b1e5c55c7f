// Java's MirrorMaker runs the guide's standby file, on a topic with aborted, compressed and large records.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '@odradek/testkit'
import { Kafka, startKafka } from 'odradek'
import { Shell } from '../connect/shell.ts'
import { connectClassPath, lightJava, toolchain } from '../support/toolchains.ts'
import { read } from './clusters.ts'
import { listJavaFiles } from './java-files.ts'

const LARGE = 'x'.repeat(2 << 20)

test("Java's MirrorMaker makes a compressed copy of the committed records with the standby file", async (t) => {
  const classPath = toolchain(t, 'Java with Maven', connectClassPath)
  if (classPath === undefined) return
  const config = { 'group.initial.rebalance.delay.ms': 0 }
  await using westBroker = await startKafka({ config })
  await using eastBroker = await startKafka({ config })
  await using west = new Kafka({ brokers: westBroker.bootstrapServers })
  await using east = new Kafka({ brokers: eastBroker.bootstrapServers })

  await west.admin().createTopics([{ name: 'orders', numPartitions: 1 }])
  const producer = west.producer({ transactionalId: 'shop', 'compression.type': 'zstd', 'max.request.size': 4 << 20 })
  const declined = producer.transaction(async () => {
    for (let count = 0; count < 20; count++) await producer.send('orders', { value: 'aborted' })
    throw new Error('declined')
  })
  await assert.rejects(declined, /declined/)
  await producer.transaction(async () => {
    for (const value of ['first', LARGE, 'last']) await producer.send('orders', { value })
  })

  // The guide says that single brokers need the sample's replication factors.
  const findText = (name: string) => listJavaFiles().find((file) => file.name.endsWith(name))?.text ?? assert.fail(name)
  const factors = findText('connect-mirror-maker.properties').match(/^.*replication\.factor=1$/gm) ?? []
  const standby = findText('standby.properties').replace(
    /localhost:(1?)9092/g,
    (_, isEast) => (isEast ? eastBroker : westBroker).bootstrapServers
  )
  const quickStartup = ['west', 'east'].map((cluster) => `${cluster}.plugin.discovery=service_load`)
  using shell = new Shell()
  writeFileSync(join(shell.folder, 'standby.properties'), [standby, ...factors, ...quickStartup].join('\n'))
  const flags = ['-Xmx400m', ...lightJava].join(' ')
  shell.start(`exec java ${flags} -cp "$JARS" org.apache.kafka.connect.mirror.MirrorMaker standby.properties`, {
    JARS: classPath
  })

  const admin = east.admin()
  const readValues = async () =>
    (await read(east, 'orders')).map((line) => line.split(' ')[2].replace(/^x+$/, ({ length }) => `${length} bytes`))
  await eventually(async () => {
    assert.ok((await admin.listTopics()).has('orders'), shell.output.slice(-3000))
    assert.ok((await readValues()).includes('last'), shell.output.slice(-3000))
  }, 150_000)
  assert.deepEqual(await readValues(), ['first', 'last', `${LARGE.length} bytes`])

  const [{ id }] = (await admin.describeCluster()).nodes
  const [folders] = (await admin.describeLogDirs([id])).values()
  const size = [...folders.values()][0].replicas.get('orders-0')?.size ?? assert.fail('the copy has no log')
  assert.ok(size < LARGE.length / 100, `the copy has ${size} bytes`)
})
