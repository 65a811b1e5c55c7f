// A model-based test of a web application on a compacted topic. Users log in and out of shared browsers, stay away
// beyond the tombstone retention, and have requests repeated, while partitions are added and instances are killed.
//
// The model is the list of writes. A page applies its records to its items, and reloads them from the model at a gap.
// It must get only its user's records, once and in key order, and hold the model's items whenever it is up to date.
// A visit gets at most one gap, and only for a cause that the model knows. SEEDS=1-2000 is the sweep.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sweepSeeds } from '@odradek/testkit'
import { CALM, SimulatedCluster } from '@odradek/testkit/cluster'
import type { GapEvent, KafkaHttp, RecordEvent } from 'odradek/http'
import { type Asked, createClient, Instance, keys } from './instance.ts'

const TOPIC = 'items'
const USERS = ['ann', 'bob', 'cy']
const RETENTION_MS = 2000
const CONFIGS = {
  'cleanup.policy': 'compact,delete',
  'delete.retention.ms': String(RETENTION_MS),
  'segment.ms': '500',
  'min.cleanable.dirty.ratio': '0'
}

interface Write {
  readonly key: string
  readonly value: string | null
  readonly partition: number
  readonly offset: number
  readonly atMs: number
}

interface Page {
  readonly user: string
  readonly options: { readonly partitions?: 'key'; readonly maxReplay?: number }
  /** For each key, the index of the write that the page shows. */
  readonly shown: Map<string, number>
  /** For each key, the index of the last delivered write. */
  readonly delivered: Map<string, number>
  cursor?: string
  /** The number of writes when the page was last up to date. */
  seenCount: number
}

interface ReceivedGap {
  readonly reason: GapEvent['reason']
  readonly atMs: number
}

const counts = { logins: 0, repeats: 0, added: 0, records: 0, missedTombstones: 0, compacted: 0, behind: 0, deleted: 0 }
const listKeys = (user: string): string[] => [`${user}/1`, `${user}/2`]

class Application {
  readonly cluster: SimulatedCluster
  readonly instances: Instance[]
  readonly writes: Write[] = []
  readonly pages: Page[]
  /** One client serves all logins. */
  readonly browser: KafkaHttp
  readonly logEnds = [0, 0]
  /** The number of writes at the last deletion of records. */
  deletedCount = 0
  #token: string | null = null
  readonly #tokens = new Map<string, string>()

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    this.instances = this.pick([[0], [0], [0, 1]]).map((index) => this.startInstance(index))
    this.browser = createClient(cluster, {
      token: () => this.#token,
      fetch: (url, init) => this.#fetch(url, init as Asked)
    })
    this.pages = USERS.map((user) => ({
      user,
      options: this.pick<Page['options']>([
        {},
        {},
        { partitions: 'key' },
        { partitions: 'key', maxReplay: 4 },
        { maxReplay: 4 }
      ]),
      shown: new Map(),
      delivered: new Map(),
      seenCount: 0
    }))
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.cluster.sim.node('client').world.random.below(choices.length)]
  }

  startInstance(index: number): Instance {
    const settings = { 'token.key.app': keys.publicKey, 'cache.max.bytes': this.pick([1024, 4096, 1 << 20]) }
    return new Instance(this.cluster, settings, `http-${index}`)
  }

  logIn(user: string): void {
    counts.logins++
    const grants = listKeys(user).map((key) => ({ topic: TOPIC, verbs: ['read', 'send'] as const, key }))
    this.#token = this.#tokens.get(user) ?? this.instances[0].token(user, grants)
    this.#tokens.set(user, this.#token)
  }

  async logOut(): Promise<void> {
    this.#token = null
    await assert.rejects(this.browser.read(TOPIC), { code: 'LOGGED_OUT' })
  }

  /** A browser repeats a request whose response was lost. */
  async #fetch(url: string, asked: Asked): Promise<Response> {
    const instance = this.pick(this.instances)
    if (this.pick([true, false, false, false])) {
      counts.repeats++
      await (await instance.fetch(url, asked)).body?.cancel()
    }
    return instance.fetch(url, asked)
  }
}

async function write(app: Application, user = app.pick(USERS)): Promise<void> {
  app.logIn(user)
  const atMs = app.cluster.sim.nowMs
  const records = listKeys(user).map((key) => ({ key, value: app.pick([null, `v${app.writes.length}`]) }))
  // The default id is random, which would make a seed unrepeatable.
  const results = await app.browser.sendBatch(TOPIC, records, { id: `send-${app.writes.length}` })
  for (const [index, { partition, offset }] of results.entries()) {
    assert.equal(offset, app.logEnds[partition]++, 'a send was stored twice')
    app.writes.push({ ...records[index], partition, offset, atMs })
  }
}

function receiveRecord({ writes }: Application, page: Page, record: RecordEvent): void {
  counts.records++
  const index = writes.findIndex(({ partition, offset }) => partition === record.partition && offset === record.offset)
  const { key, value } = writes[index]
  assert.deepEqual([record.key, record.value], [key, value])
  assert.ok(listKeys(page.user).includes(key), `${page.user} got ${key}`)
  assert.ok(index > (page.delivered.get(key) ?? -1), `${key} is repeated or out of order`)
  page.delivered.set(key, index)
  // A reloaded item may be newer than the record.
  page.shown.set(key, Math.max(index, page.shown.get(key) ?? -1))
}

async function checkGapCause(app: Application, page: Page, { reason, atMs }: ReceivedGap): Promise<void> {
  const unread = app.writes.slice(page.seenCount)
  assert.ok(reason === 'compacted' || reason === 'behind' || reason === 'deleted', reason)
  const causes = {
    compacted: () => unread.some((each) => each.atMs < atMs - RETENTION_MS + 1) || isFirstCompacted(app, unread),
    behind: () => unread.length > (page.options.maxReplay ?? Infinity),
    deleted: () => app.deletedCount > page.seenCount
  }
  assert.ok(await causes[reason](), `a needless gap: ${reason}`)
  counts[reason]++
}

/** A record that compaction has removed has no timestamp, so the service must assume that it was an old tombstone. */
async function isFirstCompacted(app: Application, unread: readonly Write[]): Promise<boolean> {
  const stored = await app.cluster.read(TOPIC)
  return Map.groupBy(unread, ({ partition }) => partition)
    .values()
    .map(([first]) => first)
    .filter((first) => app.writes.indexOf(first) >= app.deletedCount)
    .some((first) => !stored.some(({ partition, offset }) => partition === first.partition && offset === first.offset))
}

const findLatest = ({ writes }: Application, key: string): number => writes.findLastIndex((each) => each.key === key)

async function visit(app: Application, page = app.pick(app.pages)): Promise<void> {
  app.logIn(page.user)
  const gaps: ReceivedGap[] = []
  const receive = (event: RecordEvent | GapEvent): void => {
    if (event.type === 'record') {
      receiveRecord(app, page, event)
      return
    }
    gaps.push({ reason: event.reason, atMs: app.cluster.sim.nowMs })
    assert.equal(gaps.length, 1, `several gaps: ${gaps.map(({ reason }) => reason)}`)
    for (const key of listKeys(page.user)) page.shown.set(key, findLatest(app, key))
  }

  // Some visits start with a stream, which is closed after its first event.
  const hasNews = listKeys(page.user).some((key) => findLatest(app, key) >= page.seenCount)
  if (hasNews && app.pick([true, false])) {
    const startMs = app.cluster.sim.nowMs
    for await (const event of app.browser.follow(TOPIC, { ...page.options, cursor: page.cursor })) {
      page.cursor = event.cursor
      assert.ok(app.cluster.sim.nowMs < startMs + 10_000, 'the stream delivers neither a record nor a gap')
      if (event.type === 'position') continue
      receive(event)
      break
    }
  }
  for (let round = 0, isAtEnd = false; !isAtEnd; round++) {
    assert.ok(round < 100, 'the page never catches up')
    const read = await app.browser.read(TOPIC, { ...page.options, cursor: page.cursor, limit: app.pick([1, 500, 500]) })
    read.events.forEach(receive)
    page.cursor = read.cursor
    isAtEnd = read.isAtEnd
  }

  for (const gap of gaps) await checkGapCause(app, page, gap)
  for (const key of listKeys(page.user)) {
    const latest = findLatest(app, key)
    assert.equal(page.shown.get(key) ?? -1, latest, `${key} is stale without a gap`)
    const isMissed = latest >= page.seenCount && page.delivered.get(key) !== latest
    if (isMissed && gaps[0]?.reason === 'compacted' && page.options.maxReplay === undefined) counts.missedTombstones++
  }
  page.seenCount = app.writes.length
  await app.logOut()
}

const steps: Record<string, (app: Application) => Promise<void>> = {
  write,
  writeAgain: write,
  visit,
  visitAgain: visit,
  /** One user's writes roll the segments, so that the cleaner first marks and then removes the others' tombstones. */
  async stayAway(app) {
    const user = app.pick(USERS)
    for (const awayMs of [600, RETENTION_MS + 600]) {
      await app.cluster.sleep(awayMs)
      await write(app, user)
    }
    await app.cluster.sleep(600)
  },
  async addPartition(app) {
    counts.added++
    const user = app.pick(USERS)
    await write(app, user)
    await app.cluster.admin.createPartitions({ [TOPIC]: { totalCount: app.logEnds.push(0) } })
    // Producers use the previous partition count for up to a second.
    await app.cluster.sleep(1300)
    await write(app, user)
  },
  async deleteRecords(app) {
    await app.cluster.admin.deleteRecords(
      app.logEnds.map((_, partition) => ({ topic: TOPIC, partition, beforeOffset: -1 }))
    )
    app.deletedCount = app.writes.length
  },
  async killInstance(app) {
    app.instances[0].kill()
    app.instances[0] = app.startInstance(0)
  }
}

async function run(cluster: SimulatedCluster): Promise<void> {
  await cluster.admin.createTopics([{ name: TOPIC, numPartitions: 2, configs: CONFIGS }])
  const app = new Application(cluster)
  for (const page of app.pages) await visit(app, page)
  await write(app)
  for (let count = 0; count < 8; count++) await app.pick(Object.values(steps))(app)
  for (const page of app.pages) await visit(app, page)
  assert.deepEqual(
    app.instances.flatMap(({ machine }) => machine.errors),
    []
  )
}

const CLUSTER = { brokerCount: 1, settings: { 'log.cleaner.backoff.ms': '500' } }

sweepSeeds('a returning user gets all their changes in order, or one gap', { seeds: 10, simulation: CALM }, (sim) =>
  sim.complete(SimulatedCluster.create(sim, CLUSTER).then(run))
)

if (process.env.SEEDS === undefined) {
  test('the default seeds cover every kind of event', () => {
    for (const [name, count] of Object.entries(counts)) assert.ok(count > 0, name)
  })
}
