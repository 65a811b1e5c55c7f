// Real sink tasks on a simulated broker, against a map of the rows that the tables must have. Workers are killed or
// frozen before and after any request, join and leave; requests and responses are lost, late or doubled; another writer
// commits, tags and expires; the topic is created again.
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { BrokerServer } from '@odradek/broker'
import { Kafka } from '@odradek/client'
import { loadBrokerConfig } from '@odradek/config'
import {
  createTask,
  OffsetStore,
  Plugins,
  type RunningTask,
  type Settings,
  type TaskHost,
  writeTo
} from '@odradek/connect'
import { formatStorage } from '@odradek/metadata'
import { sweepSeeds } from '@odradek/testkit'
import { type HttpRequest, sleep } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { icebergSink } from '../../src/connector.ts'
import '@odradek/server/connect/own-connectors'
import { listFiles } from '../../src/table/manifests.ts'
import { branchHead } from '../../src/table/metadata.ts'
import { commitSnapshot } from '../../src/table/snapshots.ts'
import { BUCKET, FakeLake, findTable, REST, readTable, reply, withRequests } from './support/fake-lake.ts'

const BROKERS = 'broker:9092'
const TABLES = ['db.even', 'db.odd']
const PARTITIONS = 3
const WORKER = {
  'key.converter': 'JsonConverter',
  'value.converter': 'JsonConverter',
  'key.converter.schemas.enable': 'false',
  'value.converter.schemas.enable': 'false',
  'offset.flush.interval.ms': '3000',
  'consumer.session.timeout.ms': '6000',
  'consumer.heartbeat.interval.ms': '1000',
  'consumer.max.poll.records': '7'
}
const SINK = {
  name: 'lake',
  topics: 't',
  'iceberg.tables.dynamic-enabled': 'true',
  'iceberg.tables.route-field': 'to',
  'iceberg.tables.auto-create-enabled': 'true',
  'iceberg.tables.evolve-schema-enabled': 'true',
  'iceberg.tables.default-partition-by': 'region',
  'iceberg.tables.auto-create-props.write.metadata.previous-versions-max': '1',
  'iceberg.control.commit.interval-ms': '1500',
  'iceberg.upkeep.commits': '3',
  'iceberg.upkeep.snapshots': '2'
}

async function startBroker(sim: Simulation): Promise<void> {
  const properties = {
    'node.id': '1',
    'process.roles': 'broker,controller',
    listeners: `PLAINTEXT://${BROKERS},CONTROLLER://broker:9093`,
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': '1@broker:9093',
    'log.dirs': '/data',
    'auto.create.topics.enable': 'false',
    'offsets.topic.replication.factor': '1',
    'offsets.topic.num.partitions': '1',
    'group.initial.rebalance.delay.ms': '0'
  }
  const [{ config }, { world }] = [loadBrokerConfig({ properties }), sim.node('broker')]
  await sim.complete(formatStorage(world, { config, clusterId: 'c2ltdWxhdGVkLWNsdXN0ZQ' }))
  await sim.complete(BrokerServer.start({ world, config }))
}

class Scenario {
  readonly #sim
  readonly #random
  readonly #lake = new FakeLake()
  readonly #catalog: Settings
  readonly #settings: Settings
  readonly #upserts: boolean
  readonly #offsets = new OffsetStore({ load: async () => new Map(), write: async () => undefined })
  readonly #world
  readonly #tasks = new Map<SimNode, RunningTask>()
  readonly #model = new Map<number, Record<string, unknown>>()
  readonly #kafka
  #hasFaults = false
  #records = 0

  constructor(sim: Simulation, { upserts }: { upserts: boolean }) {
    this.#sim = sim
    this.#random = sim.prng.fork('scenario')
    this.#upserts = upserts
    this.#catalog = this.#random.pick<Settings>([REST, BUCKET])
    this.#settings = {
      ...SINK,
      ...this.#catalog,
      'iceberg.tables.upsert-mode-enabled': String(upserts),
      'errors.lost.records.until': '2100-01-01T00:00Z',
      'iceberg.buffer.bytes': this.#random.pick(['3000', '1000000', '1000000']),
      'iceberg.upkeep.deleted-percent': this.#random.pick(['0', '30', '100', '100'])
    }
    this.#world = withRequests(sim.node('user').world, async (request) => this.#lake.handle(request))
    this.#kafka = new Kafka({ brokers: BROKERS, world: this.#world })
  }

  async run(): Promise<void> {
    const [sim, admin] = [this.#sim, this.#kafka.admin()]
    for (const generation of [0, 1]) {
      await sim.complete(Promise.resolve(admin.createTopics([{ name: 't', numPartitions: PARTITIONS }])))
      if (generation === 0) for (const name of ['a', 'b', 'c']) this.#start(sim.node(name))
      const producer = this.#kafka.producer()
      this.#hasFaults = true
      for (let round = 0; round < 16; round++) {
        await sim.complete(Promise.all(Array.from({ length: 4 }, () => producer.send(this.#nextRecord()))))
        if (this.#random.chance(0.1)) void this.#random.pick([...this.#tasks.values()]).stop()
        if (this.#random.chance(0.15)) await sim.complete(this.#writeAsAnother())
        await sim.advance(this.#random.below(2500))
      }
      this.#hasFaults = false
      await sim.complete(producer.close())
      for (let second = 0; second < 120 && !isDeepStrictEqual(await this.#read(), this.#expected()); second += 4)
        await sim.advance(4000)
      // Frozen workers and late requests must change nothing. Upserts of two topics have no order.
      if (generation === 1 || this.#upserts) await sim.advance(40_000)
      assert.deepEqual(await this.#read(), this.#expected())
      await sim.complete(Promise.resolve(admin.deleteTopics(['t'])))
    }
    for (const node of this.#tasks.keys()) node.kill()
    for (const name of TABLES) await sim.complete(this.#checkFiles(name))
  }

  #nextRecord() {
    const [random, count] = [this.#random, ++this.#records]
    const id = this.#upserts ? random.below(40) : count
    const key = { id, to: TABLES[id % 2] }
    const send = (value: unknown) => ({
      topic: 't',
      partition: id % PARTITIONS,
      key: JSON.stringify({ id }),
      value: JSON.stringify(value)
    })
    const row = { ...key, region: random.pick(['x', 'y']), text: `text ${count}`, [`c${count >> 5}`]: count }
    const earlier = this.#model.get(id)
    this.#model.set(id, row)
    if (!this.#upserts) return send(row)
    if (random.chance(0.2) && this.#model.delete(id)) return send({ op: 'd', source: {}, before: key })
    if (earlier === undefined || random.chance(0.8)) return send({ op: 'u', source: {}, after: row })
    this.#model.set(id, { ...row, text: earlier.text })
    return send({ op: 'u', source: {}, after: { ...row, text: '__debezium_unavailable_value' } })
  }

  #start(node: SimNode): void {
    const own = node.isAlive ? node.world : node.restart()
    const world = withRequests(own, async (request) => {
      await sleep(own, this.#random.below(20))
      this.#strike(node, request)
      await sleep(own, 1)
      const fault =
        this.#hasFaults && this.#random.chance(this.#isCommit(request) ? 0.15 : 0.01) ? this.#random.below(4) : -1
      if (fault === 0) this.#sim.at(this.#random.below(5000), 'a late request', () => void this.#lake.handle(request))
      if (fault === 1 || fault === 2) this.#lake.handle(request)
      if (fault === 0 || fault === 1) throw new Error('the connection is lost')
      const response = fault === 3 ? reply(503) : this.#lake.handle(request)
      if (this.#isCommit(request) && /"total-equality-deletes":"[1-9]/.test(String(request.body)))
        this.#sim.fail(new Error('I3: a commit has equality deletes'))
      this.#strike(node, request)
      await sleep(own, 1)
      return response
    })
    const kafka = new Kafka({ brokers: BROKERS, world })
    const plugins = new Plugins()
    const host: TaskHost = {
      world,
      kafka,
      worker: WORKER,
      plugins,
      offsets: this.#offsets,
      resolve: (given) => given,
      onTopic: () => undefined
    }
    const [settings, id] = [this.#settings, { connector: 'lake', task: 0 }]
    const task = createTask(host, {
      id,
      connector: icebergSink(world, ''),
      settings,
      connectorSettings: settings
    })
    this.#tasks.set(node, task)
    void task.ended.then((error) => (error ? this.#sim.fail(error) : this.#kill(node)))
  }

  #isCommit({ method, headers }: HttpRequest): boolean {
    return method === 'POST' || 'if-none-match' in headers
  }

  #kill(node: SimNode): void {
    if (!node.isAlive) return
    node.kill()
    this.#sim.at(this.#random.below(5000), 'a worker starts', () => this.#start(node))
  }

  #strike(node: SimNode, request: HttpRequest): void {
    if (!this.#hasFaults || !node.isAlive || !this.#random.chance(this.#isCommit(request) ? 0.025 : 0.0007)) return
    if (this.#random.chance(0.4)) this.#kill(node)
    else {
      node.suspend()
      this.#sim.at(this.#random.below(25_000), 'a worker wakes up', () => node.resume())
    }
  }

  async #writeAsAnother(): Promise<void> {
    const table = await findTable(this.#world, this.#catalog, this.#random.pick(TABLES))
    if (table === undefined) return
    await commitSnapshot(table, { branch: 'main', added: [], check: () => ({}) })
    await table.update(() => {
      const { refs, snapshots } = table.metadata
      if (refs.audit === undefined)
        return [{ ...refs.main, action: 'set-snapshot-ref', 'ref-name': 'audit', type: 'tag' }]
      const held = Object.values(refs).map((ref) => ref['snapshot-id'])
      const ids = snapshots.map((each) => each['snapshot-id']).filter((id) => !held.includes(id))
      return [{ action: 'remove-snapshots', 'snapshot-ids': ids }]
    })
  }

  #expected(): unknown[][] {
    const rows = [...this.#model].sort(([a], [b]) => a - b).map(([, row]) => row)
    return TABLES.map((name) => rows.filter(({ to }) => to === name))
  }

  #read(): Promise<unknown[][]> {
    const read = async (name: string) => readTable(await findTable(this.#world, this.#catalog, name))
    return this.#sim.complete(Promise.all(TABLES.map(read)))
  }

  async #checkFiles(name: string): Promise<void> {
    const table = (await findTable(this.#world, this.#catalog, name)) ?? assert.fail()
    for (const ref of Object.keys(table.metadata.refs)) assert.ok(branchHead(table.metadata, ref), `${ref} has expired`)
    for (const snapshot of table.metadata.snapshots)
      for (const { file_path: path } of await listFiles(table, snapshot))
        assert.ok(this.#lake.objects.has(path), `${path} is gone`)
  }
}

for (const upserts of [false, true])
  sweepSeeds(`tables have ${upserts ? 'the last row of each key' : 'each record once'}`, { seeds: 1 }, async (sim) => {
    await startBroker(sim)
    await new Scenario(sim, { upserts }).run()
  })

sweepSeeds('a table in a folder outlasts a power loss at every step', { seeds: 1 }, async (sim) => {
  const node = sim.node('laptop')
  const catalog = { 'iceberg.catalog.type': 'hadoop', 'iceberg.catalog.warehouse': '/lake' }
  const rows: { id: number; to: string; region: string }[] = []
  let isDone = false
  for (let step = 1; !isDone; step++) {
    rows.push({ id: step, to: 't', region: 'x' })
    const write = () =>
      writeTo(
        icebergSink(node.world, ''),
        { ...SINK, ...catalog },
        rows.map((value) => ({ value }))
      )
    node.crashAtEffect(step, 'power-loss')
    void write().then(() => {
      isDone = true
    })
    await sim.run({ until: () => isDone || !node.isAlive })
    node.cancelCrash()
    if (!node.isAlive) node.restart()
    await sim.complete(write())
    node.losePower()
    assert.deepEqual(await sim.complete(findTable(node.restart(), catalog, 't').then(readTable)), rows)
  }
  assert.ok(rows.length > 10)
})
