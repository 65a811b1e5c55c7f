// `odradek table` with generations: what real readers see during staging and after a swap, and recovery by a snapshot.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { createNodeWorld } from '@odradek/world/node'
import { Kafka, startKafka } from 'odradek'
import { toolchain } from '../../../../../test/support/toolchains.ts'
import { installJudges, readWithPython } from './judges/judges.ts'
import { DescribedTopic, PARTITIONS } from './support/described-topic.ts'
import { findTable, readTable } from './support/fake-lake.ts'
import { runToSuccess } from './support/run-command.ts'
import { runSwapScenario, SWAP_OPTIONS } from './support/swap-scenario.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const cwd = stack.use(mkdtempDisposableSync(join(tmpdir(), 'odradek-generations-'))).path
const { bootstrapServers } = stack.use(await startKafka())
const kafka = stack.use(new Kafka({ brokers: bootstrapServers }))
const admin = kafka.admin()

const run = (topic: string, ...options: string[]) =>
  runToSuccess(['table', topic, '--to', cwd, '-e', ...SWAP_OPTIONS, ...options], {
    cwd,
    env: { ODRADEK_BROKERS: bootstrapServers }
  })
const read = (name: string) =>
  findTable(createNodeWorld(), { 'iceberg.catalog.type': 'hadoop', 'iceberg.catalog.warehouse': cwd }, name).then(
    readTable
  )
const send = (name: string, topic: DescribedTopic) => kafka.producer().sendBatch(name, topic.takeEncoded())
const create = (name: string) =>
  admin.createTopics([{ name, numPartitions: PARTITIONS, configs: { 'retention.ms': '-1' } }])

async function createLoaded(name: string): Promise<DescribedTopic> {
  const topic = new DescribedTopic().load([0, 1, 2].map((id) => ({ id, n: id }))).complete()
  await create(name)
  await send(name, topic)
  await run(name)
  return topic
}

test('pyiceberg reads the old table during staging, and the new one after the swap', async (t) => {
  if (toolchain(t, 'Apache Iceberg', installJudges) === undefined) return
  await runSwapScenario(kafka, async (expected) => {
    await run('cdc', '--partition-by', 'region')
    const [{ region }] = expected
    const table = join(cwd, 'cdc')
    const filter = `region = ${typeof region === 'string' ? `'${region}'` : region}`
    const scans = await readWithPython('', [{ table }, { table, filter }])
    assert.deepEqual(
      scans.map(({ rows }) => rows.sort((a, b) => Number(a.id) - Number(b.id))),
      [expected, expected.filter((row) => row.region === region)]
    )
  })
})

test('a snapshot gets an existing and a new table past a bad record', async () => {
  const topic = await createLoaded('bad')
  await kafka.producer().send('bad', { partition: 2, value: 'not JSON', timestamp: 1_500_000 })
  await assert.rejects(run('bad'), /odradek resnapshot bad/)

  await send('bad', topic.load([{ id: 1, n: 'one' }]).complete())
  for (const name of ['bad', 'fresh']) {
    await run('bad', '--name', name)
    assert.deepEqual(await read(name), topic.rows)
    assert.equal((await run('bad', '--name', name)).stderr, `0 records read into ${name}.\n`)
  }
})

test('a snapshot repairs a table whose topic has lost records', async () => {
  const topic = await createLoaded('lost')
  await send('lost', topic.delete(1).delete(2))
  await admin.deleteRecords(topic.ends.map((beforeOffset, partition) => ({ topic: 'lost', partition, beforeOffset })))
  await assert.rejects(run('lost'), /has lost.*odradek resnapshot lost/)

  await send('lost', topic.load([...topic.rows, { id: 4, n: 4 }]))
  await run('lost')
  assert.equal((await read('lost')).length, 3)
  await send('lost', topic.complete())
  await run('lost')
  assert.deepEqual(await read('lost'), topic.rows)
})

test('a snapshot in a recreated topic replaces the rows of the earlier topic', async () => {
  const topic = await createLoaded('again')
  await admin.deleteTopics(['again'])
  await create('again')
  await send('again', topic.load([{ id: 7, n: 7 }]).complete())
  await run('again')
  assert.deepEqual(await read('again'), topic.rows)
})
