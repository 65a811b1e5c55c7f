// The command and a worker's sink get the same topics, with bad and lost records, and must reach the same table.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { followTopic } from '@odradek/iceberg/follow-topic'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { SinkTask } from '../../../../services/connect/src/worker/sink-task.ts'
import { createHost } from '../../../../services/connect/test/worker/host.ts'
import { icebergSink } from '../../src/connector.ts'
import { DescribedTopic, PARTITIONS } from './support/described-topic.ts'
import { FakeLake, findTable, REST, readTable, withRequests } from './support/fake-lake.ts'
import { BASE, UPSERTS } from './support/virtual-task.ts'

const SETTINGS = { ...BASE, ...UPSERTS, 'iceberg.control.commit.interval-ms': '500' }
const CONVERTERS = { 'key.converter': 'JsonConverter', 'value.converter.schemas.enable': 'true' }
const RESNAPSHOT = /odradek resnapshot t\b/
const rows = (...ids: number[]) => ids.map((id) => ({ id, n: id }))

class Copy {
  readonly lake = new FakeLake()
  readonly source = new DescribedTopic()
  readonly #cluster: SimulatedCluster
  readonly #reader: 'command' | 'worker'
  readonly #host: ReturnType<typeof createHost>

  constructor(cluster: SimulatedCluster, reader: 'command' | 'worker') {
    const world = withRequests(cluster.machine('writer').world, async (request) => this.lake.handle(request))
    this.#cluster = cluster
    this.#reader = reader
    this.#host = createHost(world, cluster.connect(world), { worker: CONVERTERS })
  }

  async create(name = 't'): Promise<void> {
    const { admin } = this.#cluster
    await admin.deleteTopics([name]).outcomes()
    await admin.createTopics([{ name, numPartitions: PARTITIONS, configs: { 'retention.ms': '-1' } }])
    await this.#cluster.sleep(1000)
  }

  async send(source: DescribedTopic, name = 't'): Promise<void> {
    await using producer = this.#cluster.kafka.producer()
    await producer.sendBatch(name, source.takeEncoded())
  }

  async sendBadRecord(): Promise<void> {
    await using producer = this.#cluster.kafka.producer()
    const { timestamp } = this.source.records.at(-1) ?? assert.fail()
    await producer.send('t', { partition: 2, value: 'not JSON', timestamp: timestamp ?? 0 })
  }

  /** Deletes the records of these partitions up to the offset, or all of them. */
  async expire(partitions: readonly number[], beforeOffset = -1): Promise<void> {
    await this.#cluster.admin.deleteRecords(partitions.map((partition) => ({ topic: 't', partition, beforeOffset })))
  }

  /** Reads the topic to its end. Returns the message of the failure, if any. */
  run(topic = 't'): Promise<string | undefined> {
    return this.#reader === 'command' ? this.#runCommand(topic) : this.#runTask(topic)
  }

  async expectRows(expected = this.source.rows): Promise<void> {
    assert.deepEqual(await findTable(this.#host.world, REST, 'db.t').then(readTable), expected)
  }

  async catchUp(): Promise<void> {
    assert.equal(await this.run(), undefined)
    await this.expectRows()
  }

  async #runCommand(topic: string): Promise<string | undefined> {
    const { world, kafka } = this.#host
    const options = { 'auto.offset.reset': 'earliest', 'enable.auto.commit': false } as const
    const createConsumer = () => kafka.consumer(options)
    await using consumer = createConsumer()
    await using admin = kafka.admin()
    return await followTopic(world, {
      topic,
      settings: SETTINGS,
      consumer,
      losses: { admin, isAccepted: false, takeResets: () => [], createConsumer },
      signal: new AbortController().signal,
      stopsAtEnd: true,
      skipsMisfits: false,
      reporter: { warn() {}, progress() {} },
      openRegistry: assert.fail,
      onReadable() {}
    }).then(
      () => undefined,
      ({ message }) => message
    )
  }

  async #runTask(topics: string): Promise<string | undefined> {
    const sink = icebergSink(this.#host.world, '')
    const task = new SinkTask(this.#host, { connector: 'c', task: 0 }, sink, { ...SETTINGS, topics })
    await this.#cluster.sleep(12_000)
    await task.stop()
    return (await task.ended)?.message
  }
}

/** Each scenario begins with a table that has the rows 0 to 2 of a complete generation. */
function scenario(title: string, run: (copy: Copy) => Promise<void>): void {
  for (const reader of ['command', 'worker'] as const) {
    test(`${reader}: ${title}`, () =>
      withCluster({}, async (cluster) => {
        const copy = new Copy(cluster, reader)
        await copy.create()
        await copy.send(copy.source.load(rows(0, 1, 2)).complete())
        await copy.catchUp()
        await run(copy)
      }))
  }
}

scenario('one snapshot passes a bad record, even if the records before it have expired', async (copy) => {
  await copy.send(copy.source.put({ id: 2, n: 20 }))
  await copy.sendBadRecord()
  assert.match(String(await copy.run()), RESNAPSHOT)

  await copy.expire([0, 1, 2])
  await copy.send(copy.source.load(rows(1, 2, 3)).complete())
  await copy.catchUp()
})

scenario('a bad record in the snapshot that it resumes at stops it with advice that works', async (copy) => {
  await copy.sendBadRecord()
  await copy.send(copy.source.load(rows(1, 2)))
  await copy.sendBadRecord()
  await copy.send(copy.source.complete())
  assert.match(String(await copy.run()), RESNAPSHOT)
  await copy.expectRows(rows(0, 1, 2))

  await copy.send(copy.source.load(rows(4, 5)).complete())
  await copy.catchUp()
})

scenario('the end offsets of a deleted topic do not prove that a snapshot in its successor is intact', async (copy) => {
  await copy.send(copy.source.delete(1))
  await copy.expire([1])
  assert.match(String(await copy.run()), RESNAPSHOT)

  await copy.create()
  await copy.send(copy.source.load(rows(3, 4, 7)).complete())
  await copy.expire([1], 1)
  assert.match(String(await copy.run()), RESNAPSHOT)
  await copy.expectRows(rows(0, 1, 2))

  await copy.send(copy.source.load(rows(3, 4, 7)).complete())
  await copy.catchUp()
})

scenario('a table with two topics does not skip a lost delete, because no snapshot replaces its rows', async (copy) => {
  await copy.create('other')
  await copy.send(new DescribedTopic('other').load(rows(9)).complete(), 'other')
  assert.equal(await copy.run('other'), undefined)

  await copy.send(copy.source.delete(1))
  await copy.expire([1])
  await copy.send(copy.source.put({ id: 4, n: 4 }))
  await copy.send(copy.source.load(rows(0, 2)).complete())
  const failure = String(await copy.run())
  assert.match(failure, /has lost the offsets/)
  assert.doesNotMatch(failure, RESNAPSHOT)
})

scenario('the end offsets that were noted at a loss prove that a later snapshot is intact', async (copy) => {
  await copy.send(copy.source.delete(1).delete(2))
  await copy.expire([0, 1, 2])
  assert.match(String(await copy.run()), RESNAPSHOT)

  // Up to 0.12, the command's note had only these fields.
  const { properties } = copy.lake.tables.get('db.t')?.metadata ?? assert.fail()
  for (const [name, text] of Object.entries(properties)) {
    if (name === 'odradek.last-loss')
      Object.assign(properties, { [name]: JSON.stringify(JSON.parse(text), ['atMs', 'newest', 'ends']) })
  }
  await copy.send(copy.source.load(rows(0, 4, 5)).complete())
  await copy.catchUp()
})
