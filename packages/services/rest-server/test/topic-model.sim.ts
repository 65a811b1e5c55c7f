// A model-based test of a topic behind two instances, through the real routes and the real client. Users send, follow,
// poll and reload while instances and brokers are killed, connections break, tokens expire, records are deleted,
// partitions are added, producers keep old partition counts, transactions abort, and the topic is recreated.
//
// The model is the list of sent records. Each reader must receive exactly its records, once and in partition order,
// except those that a gap covers, and no gap may cover existing records. A rejected record affects no other record, a
// key has one partition, a deleted topic stays deleted, and a group commits only what it has received. SEEDS=1-2000 is
// the sweep.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { murmur2, toPositive } from '@odradek/base'
import { simulate, testSeeds } from '@odradek/testkit'
import { CALM, SimulatedCluster } from '@odradek/testkit/cluster'
import {
  type Bytes,
  type GapEvent,
  type Grant,
  type KafkaHttp,
  KafkaHttpError,
  type RecordEvent,
  toBytes
} from 'odradek/http'
import { type Asked, createClient, Instance, keys } from './instance.ts'

const TOPIC = 'news'
const KEYS = ['ann', 'anna', 'bob', 'team/a', 'team/b', '', null]
const SELECTIONS = [{}, { key: 'ann' }, { key: 'bob' }, { keyPrefix: 'team/' }]
const VALUES = [null, '', 'tea', '\n\nid: x\ndata: {}\n\n', 'é€😀', Uint8Array.of(255, 0, 10), 'x'.repeat(9000)]

interface Sent {
  readonly id: string
  readonly key: string | null
  readonly value: Bytes
  readonly timestamp?: number
  readonly sentAtMs: number
  stored: 'yes' | 'no' | 'unknown'
  at?: { readonly topicId: string; readonly partition: number; readonly offset: number; readonly ackedAtMs: number }
}

interface Reader {
  readonly selection: { readonly key?: string; readonly keyPrefix?: string }
  readonly from: 'earliest' | 'latest'
  readonly partitions: 'all' | 'key'
  readonly openedAtMs: number
  /** The time of the reader's first cursor, that cursor's topic id, and the log start offsets at that time. */
  start?: { readonly atMs: number; readonly topicId: string; readonly logStarts: ReadonlyMap<string, number> }
  readonly events: (RecordEvent | GapEvent)[]
  cursor?: string
}

const counts = {
  stored: 0,
  failedSends: 0,
  refused: 0,
  delivered: 0,
  deleted: 0,
  recreated: 0,
  commits: 0,
  misplaced: 0,
  tokens: 0,
  retries: 0
}
const hashKey = (key: string): number => toPositive(murmur2(Buffer.from(key)))
const readId = (record: RecordEvent): string => String(record.headers[0].value)
const hex = (bytes: Bytes): string | null => (bytes === null ? null : Buffer.from(toBytes(bytes)).toString('hex'))
const wants = ({ selection: { key, keyPrefix } }: Reader, sent: Sent): boolean =>
  key === undefined ? keyPrefix === undefined || sent.key?.startsWith(keyPrefix) === true : sent.key === key

class Model {
  readonly cluster: SimulatedCluster
  readonly instances: Instance[]
  readonly sent = new Map<string, Sent>()
  readonly readers: Reader[] = []
  /** The last entry is the id of the current topic. */
  readonly topicIds: string[] = []
  /** By topic id and partition. */
  readonly logStarts = new Map<string, number>()
  readonly stopping = new AbortController()
  readonly running: Promise<void>[] = []
  partitionCount = 0
  hasKilledBroker = false
  readonly #settings: Record<string, unknown>

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    this.#settings = {
      'token.key.app': keys.publicKey,
      'allow.anonymous': true,
      'cache.max.bytes': this.pick([1024, 30_000, 1 << 20]),
      'replays.max': this.pick([1, 8]),
      'send.timeout.ms': this.pick([2000, 15_000])
    }
    this.instances = [0, 1].map((index) => this.startInstance(index))
  }

  get topicId(): string {
    return this.topicIds[this.topicIds.length - 1]
  }

  below(bound: number): number {
    return this.cluster.sim.node('client').world.random.below(bound)
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)]
  }

  startInstance(index: number): Instance {
    return new Instance(this.cluster, this.#settings, `http-${index}`)
  }

  /** Each request goes to the given instance, or to any. */
  connect(grant: Omit<Grant, 'topic'>, instance?: Instance): KafkaHttp {
    const cutPiece = (piece: Buffer) => {
      const at = this.below(piece.length)
      return [piece.subarray(0, at), piece.subarray(at)]
    }
    // Half of the clients are behind a gateway, which reports a broken connection in JSON of its own.
    const hasGateway = this.sent.size % 2 === 0
    const onBroken = (error: unknown) =>
      hasGateway ? Response.json({ code: 'BAD_GATEWAY', message: 'reset' }, { status: 502 }) : Promise.reject(error)
    return createClient(this.cluster, {
      fetch: (url, init) => (instance ?? this.pick(this.instances)).fetch(url, init as Asked, cutPiece).catch(onBroken),
      token: () => {
        counts.tokens++
        return this.instances[0].token('someone', [{ topic: TOPIC, ...grant }], 4000 + this.below(20_000))
      }
    })
  }

  draw(fixed: Partial<Sent> = {}): Sent {
    const sent: Sent = {
      id: `r${this.sent.size}`,
      key: this.pick(KEYS),
      value: this.pick(VALUES),
      sentAtMs: this.cluster.sim.nowMs,
      stored: 'unknown',
      ...fixed
    }
    this.sent.set(sent.id, sent)
    return sent
  }

  confirm(sent: Sent, { partition, offset }: { partition: number; offset: number }): void {
    counts.stored++
    sent.stored = 'yes'
    sent.at = { topicId: this.topicId, partition, offset, ackedAtMs: this.cluster.sim.nowMs }
  }

  async createTopic(): Promise<void> {
    const { admin, brokers } = this.cluster
    this.partitionCount = 1 + this.below(3)
    const created = await admin.createTopics([
      { name: TOPIC, numPartitions: this.partitionCount, replicationFactor: brokers.length }
    ])
    this.topicIds.push(String(created.get(TOPIC)?.topicId))
  }

  /** A reader starts between two steps, so that the model knows its starting position. */
  async addReader(): Promise<void> {
    const from = this.pick(['earliest', 'latest'] as const)
    const partitions = this.readers.length % 3 === 2 ? 'all' : 'key'
    const reader: Reader = {
      selection: this.pick(SELECTIONS),
      from,
      partitions,
      openedAtMs: this.cluster.sim.nowMs,
      events: []
    }
    this.readers.push(reader)
    this.running.push(this.#keepReading(reader).catch((error) => this.cluster.sim.fail(error)))
    await this.cluster.until(() => reader.cursor !== undefined)
    reader.start = { atMs: this.cluster.sim.nowMs, topicId: this.topicId, logStarts: new Map(this.logStarts) }
  }

  /** Each round is a reload of the page, which keeps only the cursor. The token or a parameter selects the keys. */
  async #keepReading(reader: Reader): Promise<void> {
    const { signal } = this.stopping
    while (!signal.aborted) {
      const isByToken = this.below(2) === 0
      const client = this.connect({ verbs: ['read'], ...(isByToken && reader.selection) })
      const partitions = reader.selection.key === undefined ? 'all' : reader.partitions
      const options = {
        ...(!isByToken && reader.selection),
        partitions,
        from: reader.from,
        cursor: reader.cursor,
        signal
      }
      if (this.below(3) === 0) await this.#poll(reader, client, options)
      else await this.#follow(reader, client, options)
      await this.cluster.sleep(this.pick([10, 10, 6000]))
    }
  }

  async #follow(reader: Reader, client: KafkaHttp, options: object): Promise<void> {
    let left = 1 + this.below(25)
    try {
      for await (const event of client.follow(TOPIC, { ...options, onRetry: () => counts.retries++ })) {
        if (event.type !== 'position') reader.events.push(event)
        reader.cursor = event.cursor
        if (--left === 0) return
        if (this.below(10) === 0) await this.cluster.sleep(this.below(5000))
      }
    } catch (error) {
      if (!(error instanceof KafkaHttpError && error.status === 404)) throw error
    }
  }

  async #poll(reader: Reader, client: KafkaHttp, options: object): Promise<void> {
    try {
      const page = await client.read(TOPIC, { ...options, waitMs: this.pick([0, 3000]), limit: this.pick([1, 3, 500]) })
      reader.events.push(...page.events)
      reader.cursor = page.cursor
    } catch (error) {
      const isPassing =
        error instanceof KafkaHttpError && (error.retriable || error.status === 404 || error.code === 'TOKEN_EXPIRED')
      if (!isPassing && !this.stopping.signal.aborted) throw error
    }
  }
}

const toRecord = ({ id, key, value, timestamp }: Sent) => ({
  key,
  value,
  timestamp,
  headers: [{ key: 'id', value: id }]
})

async function send(
  model: Model,
  list = Array.from({ length: 1 + model.below(8) }, () => model.draw()),
  instance?: Instance
): Promise<void> {
  const results = await model
    .connect({ verbs: ['send'] }, instance)
    .sendBatch(TOPIC, list.map(toRecord))
    .catch((error: unknown) => {
      counts.failedSends++
      return (error instanceof KafkaHttpError && error.records) || assert.fail(error as Error)
    })
  for (const [index, result] of results.entries()) {
    if (result.stored === 'yes') model.confirm(list[index], result)
    else list[index].stored = result.stored
  }
}

/** The fault comes while a send is under way. */
const during = (fault: (model: Model) => unknown) => async (model: Model) => {
  await Promise.all([send(model), model.cluster.sleep(model.below(15)).then(() => fault(model))])
}

const drawKeys = (model: Model): Sent[] =>
  ['ann', 'bob', 'team/a', 'team/b'].map((key) => model.draw({ key, value: key }))

/** Returns an instance that knows the topic and its leaders. */
async function warmUp(model: Model): Promise<Instance> {
  const instance = model.pick(model.instances)
  await model.cluster.until(async () => {
    const list = drawKeys(model)
    await send(model, list, instance)
    return list.every(({ stored }) => stored === 'yes')
  })
  return instance
}

/** One caller sends records that the broker refuses, among good ones, while another caller sends. */
async function sendInvalid(model: Model): Promise<void> {
  const instance = await warmUp(model)
  const timestamp = 2 ** 52
  const mixed = Array.from({ length: 40 }, (_, at) => model.draw({ value: 'tea', ...(at % 13 > 0 && { timestamp }) }))
  const others = drawKeys(model)
  await Promise.all([
    send(model, mixed, instance),
    model.cluster.sleep(model.below(3)).then(() => send(model, others, instance))
  ])

  for (const sent of [...mixed, ...others]) {
    // A former leader causes a retry, and a record that is refused at a retry is unknown.
    const ofInvalid = model.hasKilledBroker && sent.stored === 'unknown' ? 'unknown' : 'no'
    assert.equal(sent.stored, sent.timestamp === undefined ? 'yes' : ofInvalid, `${sent.id} beside invalid records`)
    assert.ok((sent.at?.ackedAtMs ?? 0) < sent.sentAtMs + 1000, `invalid records have delayed ${sent.id}`)
    if (sent.stored === 'no') counts.refused++
  }
}

async function addPartition(model: Model): Promise<void> {
  await model.cluster.admin.createPartitions({ [TOPIC]: { totalCount: ++model.partitionCount } })
  await model.cluster.sleep(100)
  // A reader with `partitions: 'key'` is promised gaps only for records that the default partitioner has placed.
  const sent = model.draw({ key: 'team/a' })
  await using producer = model.cluster.kafka.producer()
  model.confirm(sent, await producer.send(TOPIC, { ...toRecord(sent), partition: model.partitionCount - 1 }))
}

/** Producers that still use each lower partition count, however long ago the topic has grown. */
async function sendWithStaleMetadata(model: Model): Promise<void> {
  await using producer = model.cluster.kafka.producer()
  for (let count = 1; count < model.partitionCount; count++) {
    for (const key of ['ann', 'bob']) {
      const [sent, hash] = [model.draw({ key, value: key }), hashKey(key)]
      if (hash % count !== hash % model.partitionCount) counts.misplaced++
      model.confirm(sent, await producer.send(TOPIC, { ...toRecord(sent), partition: hash % count }))
    }
  }
}

/** `late` sends while the topic is missing. */
async function recreate(model: Model, late?: Instance): Promise<void> {
  const { admin } = model.cluster
  await admin.deleteTopics([TOPIC])
  await (late === undefined ? model.cluster.sleep(model.pick([0, 3000])) : send(model, [model.draw()], late))
  if (late !== undefined) {
    // Each broker needs a moment to learn of the deletion.
    await model.cluster.sleep(100)
    assert.ok(!(await admin.listTopics()).has(TOPIC), 'the deleted topic is back')
  }
  await model.createTopic()
  await model.cluster.sleep(100)
}

/** The topic changes under an instance that has sent to it, and under a consumer of v2 that has got one record. */
async function changeInUse(model: Model): Promise<void> {
  const instance = await warmUp(model)
  const finishConsuming = await startConsuming(model, instance)
  await model.pick([addPartition, recreate, (_: Model) => recreate(model, instance)])(model)
  await model.cluster.sleep(1500)

  const [overHttp, direct] = [drawKeys(model), drawKeys(model)]
  await send(model, overHttp, instance)
  await using producer = model.cluster.kafka.producer()
  for (const [index, result] of (await producer.sendBatch(TOPIC, direct.map(toRecord))).entries()) {
    model.confirm(direct[index], result)
    assert.equal(overHttp[index].at?.partition, result.partition, `the partition of ${direct[index].key}`)
  }
  await finishConsuming()
}

/** The returned function commits in both ways, and checks that the group would skip no record. */
async function startConsuming(model: Model, instance: Instance): Promise<() => Promise<void>> {
  const { cluster } = model
  const group = `g${model.sent.size}`
  const path = `/consumers/${group}/instances/c`
  const post = (to: string, body?: object) =>
    instance.ask(to, { method: 'POST', body: body && JSON.stringify(body) }).then(({ status }) => status)
  await post(`/consumers/${group}`, { name: 'c', 'auto.offset.reset': 'earliest', 'auto.commit.enable': 'false' })
  const partitions = Array.from({ length: model.partitionCount }, (_, partition) => ({ topic: TOPIC, partition }))
  await post(`${path}/assignments`, { partitions })

  const handled = new Set<string>()
  const handleFirst = async (query: string) => {
    const records: { partition: number; offset: number; headers: { value: string }[] }[] = []
    await cluster.until(async () => records.push(...(await instance.ask(`${path}/records${query}`)).body))
    const [{ partition, offset, headers }] = records
    handled.add(atob(headers[0].value))
    return { offsets: [{ topic: TOPIC, partition, offset }] }
  }
  const first = await handleFirst('?max_bytes=1')

  const requireNoneSkipped = async (): Promise<void> => {
    const committed = (await cluster.admin.listConsumerGroupOffsets([group])).get(group)?.offsets
    const skipped = [...model.sent.values()].filter(({ id, at }) => {
      if (at?.topicId !== model.topicId || handled.has(id)) return false
      const logStart = model.logStarts.get(`${at.topicId} ${at.partition}`) ?? 0
      return logStart <= at.offset && at.offset < (committed?.get(`${TOPIC}-${at.partition}`)?.offset ?? 0)
    })
    assert.deepEqual(
      skipped.map(({ id }) => id),
      [],
      'the group has committed records that it has not handled'
    )
  }

  const readTopicId = model.topicId
  return async () => {
    // The commit of a partition that no longer exists is refused.
    if (model.partitionCount < partitions.length)
      await post(`${path}/assignments`, { partitions: partitions.slice(0, model.partitionCount) })
    await cluster.until(async () => (await post(`${path}/offsets`)) === 200)
    await requireNoneSkipped()
    const status = await post(`${path}/offsets`, first)
    await requireNoneSkipped()
    assert.equal(status, model.topicId === readTopicId ? 200 : 409)

    // The client reads on, and ends after the first record of the response, which may be one of the deleted topic.
    await post(`${path}/offsets`, await handleFirst(''))
    await requireNoneSkipped()
    await instance.ask(path, { method: 'DELETE' })
    counts.commits++
  }
}

const steps: Record<string, (model: Model) => Promise<void>> = {
  send,
  sendAgain: send,
  sendOnceMore: (model) => send(model).then(() => sendWithStaleMetadata(model)),
  sendInvalid,
  changeInUse,
  wait: (model) => model.cluster.sleep(model.below(5000)),
  addReader: (model) => model.addReader(),
  async transact(model) {
    await using producer = model.cluster.kafka.producer({ transactionalId: `t${model.sent.size}` })
    await producer.initTransactions()
    producer.beginTransaction()
    const list = [model.draw(), model.draw(), model.draw()]
    const results = await producer.sendBatch(TOPIC, list.map(toRecord))
    await send(model)

    const commits = model.below(2) === 0
    await (commits ? producer.commitTransaction() : producer.abortTransaction())
    for (const [index, sent] of list.entries()) {
      if (commits) model.confirm(sent, results[index])
      else sent.stored = 'no'
    }
    // The markers follow the response. Until then, the end for a new reader is before the transaction.
    await model.cluster.sleep(500)
  },
  async deleteRecords(model) {
    const partition = model.below(model.partitionCount)
    const [{ lowWatermark }] = (
      await model.cluster.admin.deleteRecords([{ topic: TOPIC, partition, beforeOffset: -1 }])
    ).values()
    model.logStarts.set(`${model.topicId} ${partition}`, lowWatermark)
  },
  addPartition,
  recreate,
  breakConnections: during((model) => {
    for (const cut of model.pick(model.instances).connections) cut()
  }),
  killInstance: during(async (model) => {
    const index = model.below(2)
    model.instances[index].kill()
    await model.cluster.sleep(model.below(2000))
    model.instances[index] = model.startInstance(index)
  }),
  killBroker: during(async (model) => {
    const { cluster } = model
    model.hasKilledBroker = true
    const { random } = cluster.sim.node('client').world
    await cluster.killBroker(1 + random.below(cluster.brokers.length), random.below(4000))
    await cluster.until(async () => {
      const { values } = await cluster.admin.describeTopics([TOPIC]).outcomes()
      return values.get(TOPIC)?.partitions.every(({ isr }) => isr.length === cluster.brokers.length)
    })
  })
}

/** The records that the reader must have received by the end, unless a gap covers them. */
function listOwed(model: Model, reader: Reader): Sent[] {
  const { from, start } = reader
  return [...model.sent.values()].filter((sent) => {
    if (sent.at === undefined || start === undefined || !wants(reader, sent)) return false
    const { topicId, partition, offset } = sent.at
    const wasThere = topicId === start.topicId && offset >= (start.logStarts.get(`${topicId} ${partition}`) ?? 0)
    return sent.sentAtMs >= start.atMs || (from === 'earliest' && wasThere)
  })
}

function check(model: Model, reader: Reader): void {
  const got = new Set<string>()
  let nextOffsets = new Map<number, number>()
  let gaps: { partition: number; from: number; to: number }[] = []
  let recreations = 0

  const events = reader.events.flatMap((event): Reader['events'] =>
    'others' in event ? [event, ...(event.others ?? []).map((range) => ({ ...event, ...range }))] : [event]
  )
  for (const event of events) {
    if (event.type === 'gap' && event.reason === 'recreated') {
      counts.recreated++
      recreations++
      nextOffsets = new Map()
      gaps = []
      continue
    }

    const first = event.type === 'gap' ? event.from : event.offset
    assert.ok(first >= (nextOffsets.get(event.partition) ?? 0), `out of order: ${JSON.stringify(event).slice(0, 200)}`)
    nextOffsets.set(event.partition, event.type === 'gap' ? event.to : event.offset + 1)
    if (event.type === 'gap') {
      counts.deleted++
      const isTrue = model.topicIds.some((id) => event.to <= (model.logStarts.get(`${id} ${event.partition}`) ?? 0))
      assert.ok(event.reason === 'deleted' && isTrue, `a gap names records that exist: ${JSON.stringify(event)}`)
      gaps.push(event)
      continue
    }

    counts.delivered++
    const sent = model.sent.get(readId(event)) ?? assert.fail('a record that nobody has sent')
    assert.deepEqual([event.key, hex(event.value)], [sent.key, hex(sent.value)])
    assert.ok(wants(reader, sent), `${sent.id} has another reader's key`)
    assert.notEqual(sent.stored, 'no', `${sent.id} was refused or aborted`)
    assert.ok(!got.has(sent.id), `${sent.id} came twice`)
    assert.ok(
      reader.from === 'earliest' || (sent.at?.ackedAtMs ?? Infinity) >= reader.openedAtMs,
      `${sent.id} is older than the reader`
    )
    got.add(sent.id)
  }

  // Records of a deleted topic are excused by the gap that must have announced its end.
  const later = model.topicIds.length - 1 - model.topicIds.indexOf(String(reader.start?.topicId))
  assert.ok(recreations <= later && recreations >= Math.min(later, 1), `${recreations} gaps for ${later} recreations`)
  assert.deepEqual(listMissing(model, reader, got, gaps), [], 'records were skipped without a gap')
}

function listMissing(
  model: Model,
  reader: Reader,
  got: ReadonlySet<string>,
  gaps: readonly { partition: number; from: number; to: number }[]
): string[] {
  const isInGap = ({ partition, offset }: NonNullable<Sent['at']>) =>
    gaps.some((gap) => gap.partition === partition && (offset < 0 || (gap.from <= offset && offset < gap.to)))
  return listOwed(model, reader)
    .filter(({ id, at }) => at?.topicId === model.topicId && !got.has(id) && !isInGap(at))
    .map(({ id }) => id)
}

async function live(cluster: SimulatedCluster): Promise<void> {
  const model = new Model(cluster)
  await model.createTopic()
  await model.addReader()
  await model.addReader()
  for (let count = 0; count < 12; count++) await model.pick(Object.values(steps))(model)

  // A last record of each key in each of its partitions shows when a reader has reached the end.
  await using producer = cluster.kafka.producer()
  const isReachable = (key: string, partition: number) =>
    Array.from({ length: model.partitionCount }, (_, index) => hashKey(key) % (index + 1)).includes(partition)
  const last = Array.from({ length: model.partitionCount }, (_, partition) =>
    ['ann', 'bob', 'team/a']
      .filter((key) => key === 'team/a' || isReachable(key, partition))
      .map((key) => ({ sent: model.draw({ key, value: 'last' }), partition }))
  ).flat()
  await Promise.all(
    last.map(async ({ sent, partition }) =>
      model.confirm(sent, await producer.send(TOPIC, { ...toRecord(sent), partition }))
    )
  )
  const hasEnded = (reader: Reader) =>
    last.every(
      ({ sent }) =>
        !wants(reader, sent) || reader.events.some((event) => event.type === 'record' && readId(event) === sent.id)
    )
  await cluster.until(() => model.readers.every(hasEnded), 900_000)

  model.stopping.abort()
  await Promise.all(model.running)
  for (const reader of model.readers) check(model, reader)
  assert.deepEqual(
    model.instances.flatMap(({ machine }) => machine.errors),
    []
  )
}

/** With seed 348, a replay validates its position just after the topic was recreated. */
const RARE_SEEDS = [348]

const SETTINGS = {
  'broker.session.timeout.ms': '3000',
  'broker.heartbeat.interval.ms': '1000'
}

test('each reader gets its records once and in order, or a gap that names them', async (t) => {
  for (const seed of [...testSeeds(7), ...(process.env.SEEDS === undefined ? RARE_SEEDS : [])]) {
    const options = { brokerCount: seed % 4 === 0 ? 2 : 1, settings: SETTINGS }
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
  assert.ok(counts.failedSends * 10 < counts.stored, 'too many sends have failed')
})
