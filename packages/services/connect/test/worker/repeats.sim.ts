// Which repeated rows a sink receives, by how it writes and by what it has read.
import assert from 'node:assert/strict'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import type { Appending, SinkConnector } from '../../src/connector.ts'
import { alterSinkOffsets } from '../../src/offsets/sink-offsets.ts'
import { NEW_CONNECTOR, type Settings } from '../../src/settings.ts'
import { SinkTask } from '../../src/worker/sink-task.ts'
import { type Bench, scenario } from './bench.ts'

const SETTINGS = {
  topics: 'in',
  'value.converter': 'org.apache.kafka.connect.json.JsonConverter',
  'value.converter.schemas.enable': 'false'
}
const PARTITION = { topic: 'in', partition: 0 }

/** Writes the topic as `PostgresSource` does. */
class Table {
  readonly #cluster: SimulatedCluster
  #generation = 1

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
  }

  async insert(...rows: string[]): Promise<void> {
    await this.send(rows, { 'odradek.generation': `complete:${this.#generation}` })
  }

  /** The partition gets no record that says that the generation is complete. `t` stands for the truncate. */
  async migrate(nowMs: number, ...rows: string[]): Promise<void> {
    const repeated = `${rows[0] === 't' ? 'table' : 'rows'}:${this.#generation}`
    this.#generation = nowMs
    await this.send(rows, { 'odradek.generation': `loading:${nowMs}`, 'odradek.repeated': repeated })
  }

  async send(rows: string[], headers: Record<string, string>): Promise<void> {
    await using producer = this.#cluster.kafka.producer()
    for (const row of rows) {
      const event = { op: row === 't' ? 't' : 'r', source: {}, before: null, after: null, row }
      await producer.send('in', { value: JSON.stringify(event), headers })
    }
  }
}

/** Each `run` is a new task, which returns the rows that the sink has received. */
function createSink(bench: Bench, appending: Appending | undefined, given: Settings = {}) {
  const settings = { name: 'c', ...SETTINGS, ...given }
  const run = async (meanwhile = async (): Promise<void> => {}): Promise<string> => {
    const rows: unknown[] = []
    const connector: SinkConnector = {
      type: 'sink',
      name: 'rows',
      version: '1',
      appending: () => appending,
      open: () => ({ write: (records) => void rows.push(...records.map(({ value }) => Object(value).row)) })
    }
    const task = new SinkTask(bench.host, { connector: settings.name, task: 0 }, connector, settings)
    await bench.cluster.sleep(6000)
    await meanwhile()
    await bench.settle()
    await task.stop()
    assert.ifError(await task.ended)
    return rows.join('')
  }
  const setOffset = (offset: number) =>
    alterSinkOffsets(bench.host, settings, [
      { partition: { kafka_topic: 'in', kafka_partition: 0 }, offset: { kafka_offset: offset } }
    ])
  return { run, setOffset }
}

const now = ({ host }: Bench): number => Math.ceil(host.world.clock.now())

scenario('only a sink that appends skips the rows that it already has', async (bench, cluster) => {
  const table = new Table(cluster)
  await table.insert('a')
  await table.migrate(now(bench), 'A')
  await table.migrate(now(bench) + 1, 't', 'B')
  await table.insert('t', 'c')
  await table.send(['c'], { 'odradek.abandoned': 'true' })
  await table.send(['d'], { 'odradek.repeated': 'malformed' })

  const dropsHeader = {
    transforms: 'all',
    'transforms.all.type': 'org.apache.kafka.connect.transforms.DropHeaders',
    'transforms.all.headers': 'odradek.repeated'
  }
  assert.equal(await createSink(bench, {}, { name: 'append' }).run(), 'atcd')
  assert.equal(await createSink(bench, { appliesTruncates: true }, { name: 'copy' }).run(), 'atBtcd')
  assert.equal(await createSink(bench, undefined, { name: 'keyed' }).run(), 'aAtBtccd')
  assert.equal(await createSink(bench, {}, { name: 'all', ...dropsHeader }).run(), 'aAtBtcd')
})

type Sink = ReturnType<typeof createSink>
type Setup = (run: { sink: Sink; table: Table; cluster: SimulatedCluster }) => Promise<unknown>

const expire = (cluster: SimulatedCluster, beforeOffset: number) =>
  cluster.admin.deleteRecords([{ ...PARTITION, beforeOffset }])

/** The topic begins with the rows a and b. */
const HISTORIES: Record<string, { setup: Setup; lacksRows: boolean; settings?: Settings }> = {
  'has read everything before it expired': {
    setup: ({ sink, cluster }) => sink.run().then(() => expire(cluster, 2)),
    lacksRows: false
  },
  'was rewound': { setup: ({ sink }) => sink.run().then(() => sink.setOffset(1)), lacksRows: false },
  'starts after the first records have expired': { setup: ({ cluster }) => expire(cluster, 1), lacksRows: true },
  'starts at the end': {
    setup: ({ sink }) => sink.run(),
    settings: { 'consumer.override.auto.offset.reset': 'latest' },
    lacksRows: true
  },
  'was overtaken by retention': {
    async setup({ sink, table, cluster }) {
      await sink.run()
      await table.insert('x')
      await expire(cluster, 3)
    },
    lacksRows: true
  },
  'was moved forward': { setup: ({ sink }) => sink.setOffset(2), lacksRows: true }
}

for (const [history, { setup, lacksRows, settings }] of Object.entries(HISTORIES)) {
  for (const formats of [NEW_CONNECTOR, {}]) {
    const subject = `${formats === NEW_CONNECTOR ? 'a new' : 'an older'} appending sink that ${history}`
    scenario(`${subject} gets ${lacksRows ? 'one' : 'no'} repeated snapshot`, async (bench, cluster) => {
      const table = new Table(cluster)
      const sink = createSink(bench, {}, { ...settings, ...formats })
      await table.insert('a', 'b')
      await setup({ sink, table, cluster })
      assert.match(await sink.run(() => table.insert('c')), /c$/)

      assert.equal(await sink.run(() => table.migrate(now(bench), 'A', 'B')), lacksRows ? 'AB' : '')
      assert.equal(await sink.run(() => table.migrate(now(bench), 'A', 'B')), '')
    })
  }
}

scenario('a new sink gets a repeated snapshot after another program has set its offsets', async (bench, cluster) => {
  const table = new Table(cluster)
  await table.insert('a', 'b')
  await cluster.admin.alterConsumerGroupOffsets('connect-c', [{ ...PARTITION, offset: 2 }])
  await table.migrate(now(bench), 't', 'A', 'B')
  assert.equal(await createSink(bench, {}, NEW_CONNECTOR).run(), 'AB')
})
