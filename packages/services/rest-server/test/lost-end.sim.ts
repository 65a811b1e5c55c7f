// A model-based test of a topic whose logs lose acknowledged records at their ends, by power losses and unclean elections. New
// records take their offsets, while people follow and poll with their cursors on either of two instances.
//
// The model is a list of records for each partition, and each record remembers the list before it. A reader keeps what it
// gets, and at a gap drops everything from `to` on. At each record it must then hold exactly its records before that one.
// Each gap must name a loss that the reader had passed, and no loss twice. SEEDS=1-200 is the sweep.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate, testSeeds } from '@odradek/testkit'
import { CALM, SimulatedCluster } from '@odradek/testkit/cluster'
import { type GapEvent, KafkaHttpError, type RecordEvent } from 'odradek/http'
import { type Asked, createClient, Instance } from './instance.ts'
import { summarize } from './scenario.ts'

const TOPIC = 'news'
const PARTITIONS = [0, 1]
const KEYS = ['ann', 'bob']

interface Sent {
  readonly value: string
  readonly key: string
  readonly offset: number
  /** The log of its partition when it was stored. */
  readonly before: readonly Sent[]
}

/** The log ended at `from`, and new records have followed at `to`. */
interface Loss {
  readonly partition: number
  readonly from: number
  readonly to: number
}

interface Reader {
  readonly key: string | undefined
  readonly from: 'earliest' | 'latest'
  /** The records of each partition that are before its first cursor. */
  readonly passed: readonly Sent[][]
  readonly events: (RecordEvent | GapEvent)[]
  cursor?: string
}

const counts = { delivered: 0, powerLosses: 0, elections: 0, gaps: 0, gapsAboveStart: 0, lossesWithoutGap: 0 }

class Model {
  readonly cluster: SimulatedCluster
  readonly instances: Instance[]
  /** By value. */
  readonly sent = new Map<string, Sent>()
  readonly logs: Sent[][] = PARTITIONS.map(() => [])
  readonly losses: Loss[] = []
  readonly readers: Reader[] = []
  readonly stopping = new AbortController()
  readonly running: Promise<void>[] = []
  /** The controller stays up in an election, so it has no replica then. */
  readonly replicas: number[]
  #drawnCount = 0

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    this.replicas = cluster.brokers.length === 1 ? [1] : [2, 3]
    this.instances = [0, 1].map((index) => this.startInstance(index))
  }

  below(bound: number): number {
    return this.cluster.sim.node('client').world.random.below(bound)
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)]
  }

  startInstance(index: number): Instance {
    const settings = { 'cache.max.bytes': this.pick([1024, 1 << 20, 1 << 20]), 'replays.max': this.pick([1, 8]) }
    return new Instance(this.cluster, settings, `http-${index}`)
  }

  /** Sends to each partition. The model learns of a loss from an offset that is given again. */
  async send(keys = Array.from({ length: 1 + this.below(6) }, () => this.pick(KEYS))): Promise<void> {
    await using producer = this.cluster.kafka.producer()
    const records = PARTITIONS.flatMap((partition) =>
      keys.map((key) => ({ partition, key, value: `r${this.#drawnCount++}` }))
    )
    for (const [index, { offset }] of (await producer.sendBatch(TOPIC, records)).entries()) {
      const { partition, key, value } = records[index]
      const log = this.logs[partition]
      if (offset < log.length) this.losses.push({ partition, from: log.length, to: offset })

      const sent = { value, key, offset, before: log.slice(0, offset) }
      this.sent.set(value, sent)
      this.logs[partition] = [...sent.before, sent]
    }
  }

  /** A reader begins between two steps, so that the model knows where. */
  async addReader(): Promise<void> {
    const from = this.pick(['earliest', 'latest'] as const)
    const passed = this.logs.map((log) => (from === 'latest' ? log : []))
    const reader: Reader = { key: this.pick([undefined, undefined, ...KEYS]), from, passed, events: [] }
    this.readers.push(reader)
    this.running.push(this.#keepReading(reader).catch((error) => this.cluster.sim.fail(error)))
    await this.cluster.until(() => reader.cursor !== undefined)
  }

  /** Each round is a reload of the page, which keeps only the cursor. Each request goes to any instance. */
  async #keepReading(reader: Reader): Promise<void> {
    const { signal } = this.stopping
    const client = createClient(this.cluster, {
      fetch: (url, init) => this.pick(this.instances).fetch(url, init as Asked)
    })
    const pausesMs = this.pick([[10], [10, 10, 300, 15_000]])

    while (!signal.aborted) {
      const options = { key: reader.key, from: reader.from, cursor: reader.cursor, signal }
      if (this.below(2) === 0) {
        const page = await client
          .read(TOPIC, { ...options, waitMs: this.pick([0, 3000]), limit: this.pick([1, 3, 500]) })
          .catch((error) => assert.ok(signal.aborted || (error instanceof KafkaHttpError && error.retriable), error))
        reader.events.push(...(page?.events ?? []))
        reader.cursor = page?.cursor ?? reader.cursor
      } else {
        let left = this.pick([2, 3, 20])
        for await (const event of client.follow(TOPIC, options)) {
          if (event.type !== 'position') reader.events.push(event)
          reader.cursor = event.cursor
          if (--left === 0) break
        }
      }
      await this.cluster.sleep(this.pick(pausesMs))
    }
  }

  async waitForIsr(size = this.replicas.length): Promise<void> {
    await this.cluster.until(async () => {
      const { values } = await this.cluster.admin.describeTopics([TOPIC]).outcomes()
      return values.get(TOPIC)?.partitions.every(({ isr, leader }) => leader !== undefined && isr.length === size)
    })
  }
}

/** Some readers get the last records before `fault`, and some meet the log while it is still shorter. */
async function loseEnd(model: Model, fault: () => Promise<void>): Promise<void> {
  const { cluster } = model
  await model.send()
  await cluster.sleep(model.pick([0, 200, 2000]))

  // One instance may learn of the loss later than the other.
  if (model.below(2) === 0) void cluster.before('OffsetForLeaderEpoch', () => cluster.sleep(model.below(10_000)))
  await fault()
  await cluster.sleep(model.pick([0, 0, 8000]))
  await model.send()
  await model.waitForIsr()
}

async function losePower(model: Model): Promise<void> {
  counts.powerLosses++
  await loseEnd(model, () => model.cluster.losePower())
}

/** A replica that has missed the last records becomes the leader. The other has caught up before the next step. */
async function electUncleanly(model: Model): Promise<void> {
  const { cluster, replicas } = model
  if (replicas.length === 1) return losePower(model)
  counts.elections++
  const [behind, ahead] = model.pick([replicas, replicas.toReversed()])
  await cluster.stopBroker(behind)
  await model.waitForIsr(1)

  await loseEnd(model, async () => {
    await cluster.stopBroker(ahead)
    await cluster.restartBroker(behind)
    await model.waitForIsr(1)
    await cluster.restartBroker(ahead)
  })
}

const steps: Record<string, (model: Model) => Promise<void>> = {
  send: (model) => model.send(),
  addReader: (model) => model.addReader(),
  wait: (model) => model.cluster.sleep(model.below(5000)),
  losePower,
  electUncleanly,
  /** The leader epoch rises without a loss, and the records so far are on the disk. */
  async restartBroker(model) {
    const id = model.pick(model.replicas)
    await model.cluster.stopBroker(id)
    await model.cluster.restartBroker(id)
    await model.waitForIsr()
  },
  async killInstance(model) {
    const index = model.below(2)
    model.instances[index].kill()
    model.instances[index] = model.startInstance(index)
  }
}

function check(model: Model, reader: Reader, partition: number): void {
  const select = (log: readonly Sent[]) => log.filter(({ key }) => key === (reader.key ?? key))
  const events = reader.events.filter((event) => !('partition' in event) || event.partition === partition)
  const losses = new Set(model.losses.filter((loss) => loss.partition === partition))
  const story = `${reader.key ?? 'all'} of ${partition} after ${JSON.stringify([...losses])}: ${events.map(summarize)}`
  const requireHeld = (log: readonly Sent[], where: string): void => {
    const [got, owed] = [held, select(log)].map((list) => list.map(({ value }) => value))
    assert.deepEqual(got, owed, `records were skipped, repeated or lost without a gap before ${where}; ${story}`)
  }
  let held = select(reader.passed[partition])

  for (const event of events) {
    if (event.type === 'record') {
      counts.delivered++
      const sent = model.sent.get(String(event.value)) ?? assert.fail('a record that nobody has sent')
      assert.deepEqual([event.offset, event.key], [sent.offset, reader.key ?? sent.key])
      requireHeld(sent.before, sent.value)
      held.push(sent)
      continue
    }

    assert.ok(event.reason === 'truncated', `no record was deleted; ${story}`)
    const { from, to } = event
    const loss = [...losses].find((loss) => loss.to === to)
    assert.ok(loss !== undefined && losses.delete(loss), `no loss is left for ${summarize(event)}; ${story}`)

    // A cursor with a key has also passed records that its reader has not seen.
    const next = (held.at(-1)?.offset ?? -1) + 1
    const hasPassed = from > to && (reader.key === undefined ? from === next : from >= next)
    const isLost = held.every((sent) => sent.offset < to || !model.logs[partition].includes(sent))
    assert.ok(hasPassed && isLost, `${summarize(event)} names no lost records that were passed; ${story}`)
    held = held.filter(({ offset }) => offset < to)
    counts.gaps++
    if (to > 0) counts.gapsAboveStart++
  }

  requireHeld(model.logs[partition], 'the end')
  counts.lossesWithoutGap += losses.size
}

async function live(cluster: SimulatedCluster): Promise<void> {
  const model = new Model(cluster)
  const replicasAssignments = { 0: model.replicas, 1: model.replicas.toReversed() }
  await cluster.admin.createTopics([{ name: TOPIC, replicasAssignments }])
  await model.send()
  for (let count = 0; count < 4; count++) await model.addReader()
  for (let count = 0; count < 7; count++) await model.pick(Object.values(steps))(model)

  // A last record of each key in each partition shows when a reader has reached the end.
  await model.send(KEYS)
  const last = model.logs.flatMap((log) => log.slice(-KEYS.length))
  const hasEnded = ({ key, events }: Reader) =>
    last.every((sent) => sent.key !== (key ?? sent.key) || events.some((event) => summarize(event) === sent.value))
  const endMs = cluster.sim.nowMs + 600_000
  while (!model.readers.every(hasEnded) && cluster.sim.nowMs < endMs) await cluster.sleep(100)
  model.stopping.abort()
  await Promise.all(model.running)

  assert.deepEqual(
    await cluster.values(TOPIC),
    model.logs.flat().map(({ value }) => value),
    'the model is not the log'
  )
  for (const reader of model.readers) {
    for (const partition of PARTITIONS) check(model, reader, partition)
  }
  assert.deepEqual(
    model.instances.flatMap(({ machine }) => machine.errors),
    []
  )
}

/**
 * An instance that has not noticed a loss yet gets the cursor after its gap (12), a reader from `latest` (73), or a
 * cursor at offset 0 (90).
 */
const RARE_SEEDS = [12, 73, 90]

const SETTINGS = {
  'broker.session.timeout.ms': '3000',
  'broker.heartbeat.interval.ms': '1000',
  'unclean.leader.election.enable': 'true'
}

test('a reader that has passed lost records gets a gap and the new log, and no other reader gets a gap', async (t) => {
  for (const seed of [...testSeeds(2), ...(process.env.SEEDS === undefined ? RARE_SEEDS : [])]) {
    const options = { brokerCount: seed % 2 === 0 ? 3 : 1, settings: SETTINGS }
    try {
      await simulate({ ...CALM, seed }, (sim) => sim.complete(SimulatedCluster.create(sim, options).then(live)))
    } catch (cause) {
      throw new Error(`seed ${seed} failed`, { cause })
    }
  }

  t.diagnostic(JSON.stringify(counts))
  if (process.env.SEEDS !== undefined) return
  assert.deepEqual(
    Object.entries(counts).filter(([, count]) => count === 0),
    [],
    'a kind of event never happened'
  )
})
