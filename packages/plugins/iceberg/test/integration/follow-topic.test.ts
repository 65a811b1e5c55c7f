// The loop of `odradek table` with a consumer that reads arrays.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DataError, RetriableError } from '@odradek/connect'
import { type FollowOptions, followTopic } from '@odradek/iceberg/follow-topic'
import { pass } from '@odradek/testkit/virtual-time'
import { Decoder, type SchemaLookup } from '../../src/command/decoder.ts'
import type { TopicConsumer } from '../../src/command/topic-consumer.ts'
import { BUCKET, reply } from './support/fake-lake.ts'
import { acceptLosses } from './support/fake-topic.ts'
import { BASE, isCommit, UPSERTS, VirtualLake } from './support/virtual-task.ts'

type Partition = { topic: string; partition: number }
const rows = (...ids: unknown[]): string[] => ids.map((id) => JSON.stringify({ id }))

const registryWith = (calls: Partial<SchemaLookup>) => async (): Promise<SchemaLookup> => {
  const unexpected = () => assert.fail('the registry was asked something else')
  return { getById: unexpected, lookup: unexpected, resolve: unexpected, subjectsById: unexpected, ...calls }
}

class Topic {
  readonly lake = new VirtualLake()
  readonly logs: (string | null)[][]
  readonly abort = new AbortController()
  readonly warnings: string[] = []
  /** The number of snapshots at each announcement. */
  readonly announced: number[] = []
  id = 'A'
  startOffset = 0
  timeOf: (value: string | null) => number = () => -1
  onPoll: (position: number) => void = () => undefined

  constructor(...logs: (string | null)[][]) {
    this.logs = logs
  }

  start(settings = {}, options: Partial<FollowOptions> = {}) {
    return followTopic(this.lake.world, {
      topic: 't',
      settings: {
        ...BASE,
        'iceberg.control.commit.interval-ms': '60000',
        'iceberg.tables.text-fallback-enabled': 'false',
        ...settings
      },
      consumer: this.#consumer(),
      losses: acceptLosses(() => ({ topicId: this.id, partitions: this.logs })),
      signal: this.abort.signal,
      stopsAtEnd: true,
      skipsMisfits: false,
      reporter: { warn: (message) => this.warnings.push(message), progress() {} },
      openRegistry: assert.fail,
      onReadable: () => this.announced.push(this.lake.tables.get('db.t')?.metadata.snapshots.length ?? 0),
      ...options
    })
  }

  follow(...given: Parameters<Topic['start']>) {
    return this.lake.complete(this.start(...given))
  }

  #consumer(): TopicConsumer {
    let assigned: readonly Partition[] = []
    const positions: number[] = []
    const paused = new Set<number>()
    const read = ({ topic, partition }: Partition) =>
      this.logs[partition]
        .slice(positions[partition] ?? Infinity)
        .slice(0, 2)
        .map((value) => ({
          ...{ topic, partition, topicId: this.id, offset: positions[partition]++, headers: [] },
          isTransactional: false,
          timestamp: this.timeOf(value),
          rawKey: Buffer.from(value === null ? '{"id":0}' : '{no JSON'),
          rawValue: value === null ? null : Buffer.from(value)
        }))
    return {
      partitionsFor: async () => this.logs.map((_, partition) => ({ partition })),
      assign: (partitions: readonly Partition[]) => (assigned = partitions),
      assignment: () => [...assigned],
      pause: (partitions: readonly Partition[]) => partitions.map(({ partition }) => paused.add(partition)),
      resume: (partitions: readonly Partition[]) => partitions.map(({ partition }) => paused.delete(partition)),
      beginningOffsets: async () => new Map([['t-0', this.startOffset]]),
      offsetsForTimes: () => assert.fail('no test has a truncate'),
      consumedOffsets: () => assigned.map((each) => ({ ...each, offset: positions[each.partition] })),
      caughtUpAgoMs: () => 0,
      endOffsets: async () => new Map(this.logs.map((log, partition) => [`t-${partition}`, log.length])),
      position: async ({ partition }: Partition) => positions[partition],
      seek: ({ partition }: Partition, offset: number) => (positions[partition] = offset),
      seekToBeginning: (partitions: readonly Partition[] = assigned) =>
        partitions.map(({ partition }) => (positions[partition] = this.startOffset)),
      poll: async () => {
        this.onPoll(positions[0])
        const records = assigned.filter(({ partition }) => !paused.has(partition)).flatMap(read)
        if (records.length === 0) await new Promise<void>((resolve) => this.lake.time.timers.schedule(200, resolve))
        return records.values()
      }
    }
  }
}

test('a run reads on from the offsets of the table, and stops at a log that is shorter', async () => {
  const topic = new Topic(rows(0, 1, 2))
  assert.deepEqual([(await topic.follow()).read, (await topic.follow()).read], [3, 0])
  topic.logs[0].push(...rows(3, 4))
  topic.startOffset = 4
  await topic.follow()
  Object.assign(topic, { id: 'B' }).logs[0][4] = '{"id":5}'
  await topic.follow()
  assert.deepEqual(
    [await topic.lake.ids(), topic.announced],
    [
      [0, 1, 2, 4, 5],
      [1, 1, 2, 3]
    ]
  )
  Object.assign(topic, { startOffset: 0 }).logs[0].pop()
  await assert.rejects(topic.follow(), /the log ends before/)
})

test('a running command announces its table once, finds new partitions, and commits when it is stopped', async () => {
  const topic = new Topic([])
  const { lake } = topic
  const running = topic.start({ 'iceberg.control.commit.interval-ms': '25000' }, { stopsAtEnd: false })
  for (const [value, waitMs] of [
    [null, 1000],
    ['{"id":0}', 4000],
    ['{"id":1}', 24_000]
  ] as const) {
    await pass(lake.time, 200)
    topic.logs[0].push(value)
    await pass(lake.time, waitMs, 200)
  }
  topic.logs.push(rows(2))
  await pass(lake.time, 8000, 200)
  assert.deepEqual(await lake.ids(), [0, 1, 2])
  topic.logs[1].push(...rows(3))
  await pass(lake.time, 1000)
  topic.abort.abort()
  await lake.complete(running)
  assert.deepEqual([await lake.ids(), topic.announced], [[0, 1, 2, 3], [1]])
})

test('the records before a misfit are committed, and the types of a new table come from all first records', async () => {
  for (const misfit of ['{', '{"id":"x"}']) {
    const topic = new Topic([...rows(0, 0.5, 1), misfit, ...rows(2)])
    await assert.rejects(topic.follow(), /t-0, offset 3: .*--skip-bad/s)
    assert.deepEqual(await topic.lake.ids(), [0, 0.5, 1])
  }
  assert.deepEqual(await new Topic(['7', '{', ...rows(0)]).follow({}, { skipsMisfits: true }), { read: 3, skipped: 2 })
})

test('records that are read again after failures count once, and progress begins the count of failures again', async () => {
  const topic = new Topic(['{', ...rows(1, 'x', 3, 4)])
  const failing = new Set([2, 4])
  topic.onPoll = (position) => assert.ok(!failing.delete(position), new RetriableError('away'))
  assert.deepEqual(await topic.follow({ 'max.retries': '1' }, { skipsMisfits: true }), { read: 5, skipped: 2 })
  assert.deepEqual(
    [await topic.lake.ids(), topic.announced, topic.lake.time.clock.monotonicMs()],
    [[1, 3, 4], [1], 2000]
  )
})

test('a stop during a failure reports it, since the table lacks the records that were read', async () => {
  const topic = new Topic(rows(0))
  topic.onPoll = () => {
    topic.abort.abort()
    throw new RetriableError('away')
  }
  await assert.rejects(topic.follow(), /away/)
})

test('a conflict in the last commit does not end the run without its records', async () => {
  const topic = new Topic(rows(0, 1))
  topic.lake.before(isCommit, async () => (await topic.lake.open()).commit({ id: 0 }))
  await topic.follow()
  assert.deepEqual([await topic.lake.ids(), topic.announced], [[0, 1], [2]])
})

test('a table of upserts is announced without delete files, and takes no plain rows later', async () => {
  const topic = new Topic([...rows(0, 1), null])
  await assert.rejects(topic.follow({ 'iceberg.tables': 'db.t,db.u' }), /writes one table/)
  await assert.rejects(topic.follow({ 'iceberg.tables.auto-create-enabled': 'false' }), /there is no table/)
  for (const _ of [1, 2]) await topic.follow(UPSERTS)
  assert.deepEqual([await topic.lake.ids(), (await topic.lake.files()).length, topic.announced], [[1], 1, [2, 2]])
  await assert.rejects(topic.follow(), /add --upsert/)
})

test('maintenance that fails is reported, and the command still announces its table', async () => {
  const topic = new Topic(rows(0))
  await topic.follow()
  topic.logs[0].push(...rows(1))
  topic.lake.intercept = ({ body }) => String(body).includes('remove-snapshots') && reply(500)
  await topic.follow({ 'iceberg.upkeep.snapshots': '1' })
  assert.deepEqual(
    [await topic.lake.ids(), topic.announced],
    [
      [0, 1],
      [1, 2]
    ]
  )
  assert.match(topic.warnings.join(), /maintenance of db.t has failed.*old snapshots/)
})

test('a command without a catalog holds its lease while it reads, and gives it up after a failure', async () => {
  const topic = new Topic(rows(0))
  topic.onPoll = () => assert.fail([...topic.lake.objects.keys()].join())
  await assert.rejects(topic.follow(BUCKET), /db\/t\/\.writer/)
  assert.equal(topic.lake.objects.size, 0)
})

test('an integer beyond 64 bits is a bad record even in an envelope or a choice of types', async () => {
  const object = { type: 'object', properties: { n: { type: 'integer' } } }
  const root = { properties: { id: { oneOf: [{ type: 'string' }, { type: 'integer' }, object] } } }
  const schema = { schemaType: 'JSON', schema: JSON.stringify(root), imports: [], references: [] } as const
  const registry = {
    getById: async () => schema,
    lookup: async () => ({ ...schema, id: 1, subject: 't-value', version: 1 }),
    resolve: async () => schema
  }
  const decoder = new Decoder(registryWith(registry))
  const decode = async (text: string) =>
    decoder.decodeValue({ topic: 't', rawKey: null, rawValue: Buffer.from(text), headers: [] })
  for (const text of [
    '{"schema":{"type":"int64"},"payload":N}',
    '\0\0\0\0\x01{"id":N}',
    '\0\0\0\0\x01{"id":{"n":N}}'
  ]) {
    await decode(text.replace('N', String(2n ** 63n - 1n)))
    await assert.rejects(decode(text.replace('N', String(2n ** 63n))), DataError)
  }
})

test('a failure that comes back at the same record ends the run after max.retries', async () => {
  const topic = new Topic(rows(0, 1, 2))
  topic.onPoll = (position) => assert.ok(position < 2, new RetriableError('away'))
  await assert.rejects(topic.follow({ 'max.retries': '2' }), /away; max.retries ends the retries after 2/)
})

test('a record whose schema cannot be loaded yet is read again, and is not skipped for a refusal', async () => {
  const topic = new Topic(['\0\0\0\0\x01'])
  const failures = [new RetriableError('away'), new Error('denied')]
  const openRegistry = registryWith({ getById: () => Promise.reject(failures.shift()) })
  await assert.rejects(topic.follow({}, { openRegistry, skipsMisfits: true }), /denied/)
})

test('a refusal of the new table or of a commit by the clock ends the run', async () => {
  for (const matches of [({ url }: { url: string }) => url.endsWith('/tables'), isCommit]) {
    const topic = new Topic(rows(0))
    topic.lake.before(matches, () => reply(403))
    await assert.rejects(topic.follow({ 'iceberg.control.commit.interval-ms': '0' }), /refuses/)
  }
})

test('a failure makes the command read again only what the table lacks, and an empty topic ends it at once', async () => {
  const topic = new Topic([])
  assert.deepEqual([await topic.follow(), topic.announced], [{ read: 0, skipped: 0 }, []])
  topic.logs[0].push(...rows(0, 1, 2))
  await topic.follow()
  topic.logs[0].push('{', ...rows(4), '{', ...rows(6))
  const failing = new Set([3])
  topic.onPoll = (position) => assert.ok(!failing.delete(position), new RetriableError('away'))
  assert.deepEqual([await topic.follow({}, { skipsMisfits: true }), topic.announced], [{ read: 4, skipped: 2 }, [1, 2]])
})

test('a command that fails removes the files that it has not committed', async () => {
  const topic = new Topic(rows(0))
  await topic.follow()
  const committed = [...topic.lake.objects.keys()]

  topic.logs[0].push(...rows(1, 2, 3))
  topic.onPoll = () => assert.equal(topic.lake.parquetPaths.length, 1, 'denied')
  await assert.rejects(topic.follow({ 'iceberg.buffer.bytes': '100' }), /denied/)
  assert.deepEqual([...topic.lake.objects.keys()], committed)
})

test('a running command counts each partition, and starts again in a topic that is created anew', async () => {
  const topic = new Topic(rows(0), rows(1))
  const running = topic.start({}, { stopsAtEnd: false })
  await pass(topic.lake.time, 8000)
  Object.assign(topic, { id: 'B' }).logs[0] = rows(2, 3)
  await pass(topic.lake.time, 1000)
  topic.abort.abort()
  assert.deepEqual([(await topic.lake.complete(running)).read, await topic.lake.ids()], [4, [0, 1, 2, 3]])
})

test('each partition resumes from its own offset, and one that begins late costs the others no record', async () => {
  const topic = new Topic(rows(0, 1, 2), rows(3), [])
  await topic.follow()
  topic.logs[1].push(...rows(4, 5, 6))
  const late = [[], rows(7)]
  topic.onPoll = () => topic.logs[2].push(...(late.shift() ?? []))
  await topic.follow()
  assert.deepEqual(await topic.lake.ids(), [0, 1, 2, 3, 4, 5, 6, 7])
})

test('a long run ends at the end that its topic had at the start', async () => {
  const topic = new Topic(rows(0, 1))
  topic.onPoll = () => {
    topic.onPoll = () => undefined
    topic.logs[0].push(...rows(2, 3))
    throw new RetriableError('away', { retryAfterMs: 30_000 })
  }
  assert.deepEqual(await topic.follow(), { read: 2, skipped: 0 })
})

test("a key's schema is looked for under its own subject, and a missing one is the fault of its record", async (t) => {
  const getById = t.mock.fn(() => Promise.reject({ errorCode: 40403 }))
  const record = { topic: 't', rawKey: Buffer.of(0, 0, 0, 0, 7), rawValue: null, headers: [] }
  await assert.rejects(async () => new Decoder(registryWith({ getById })).decodeKey(record), DataError)
  assert.deepEqual(getById.mock.calls[0].arguments, [7, { subject: 't-key' }])
})

test('a run without new records stores its settings for columns, and reports what it cannot do', async () => {
  const topic = new Topic(['{"id":0,"pin":1}'])
  await topic.follow()
  await topic.follow({
    'iceberg.tables.column.pin': 'omit',
    'iceberg.tables.default-partition-by': 'id'
  })
  topic.logs[0].push('{"id":1,"pin":2}')
  await topic.follow({ 'iceberg.tables.default-partition-by': '' })

  assert.deepEqual(await topic.lake.rows(), [{ id: 0, pin: 1 }, { id: 1 }])
  assert.deepEqual(topic.warnings, [
    'db.t keeps its partitions. Only a new table, with --name, can be partitioned by id\n' +
      'A new table gets only the records that the topic still has, so db.t may have more.',
    'db.t: The field pin is excluded from now on. Earlier rows keep their values'
  ])
})

test('the advice of a new table lists the settings that only the old one remembers', async () => {
  const topic = new Topic(['{"id":0,"pin":1}'])
  const settings = { 'iceberg.tables.upsert-mode-enabled': 'true', 'iceberg.tables.evolve-schema-enabled': 'true' }
  const first = {
    'iceberg.tables.column.pin': 'omit',
    'iceberg.tables.column.id': 'int',
    'iceberg.tables.default-partition-by': 'bucket(id, 4)'
  }
  await topic.follow({ ...settings, ...UPSERTS, ...first })

  await topic.follow({ ...settings, 'iceberg.tables.default-partition-by': 'id' })
  assert.match(topic.warnings.join('\n'), /Only a new table.*so also set .*pin=omit.* and \S+default-id-columns=id$/s)

  await topic.follow({ ...settings, 'iceberg.tables.column.pin': 'auto' })
  topic.logs[0].push('{"id":"a"}')
  const failure = topic.follow({ ...settings, ...UPSERTS })
  await assert.rejects(failure, { reason: 'NEW_TABLE_ADVISED', details: { retypedFields: ['id'] } })
  await assert.rejects(
    failure,
    /NEW_TABLE and \S+id=string.*pin was previously excluded.*pin=omit\n.*so also set \S+partition-by=bucket\(id,4\)$/s
  )
})

test('the advice of a new table lists each unit that a time has had, and no field that was never excluded', async () => {
  const topic = new Topic(['{"id":0,"at":1700000000}'])
  await topic.follow({ 'iceberg.tables.column.at': 'timestamptz:s', 'iceberg.tables.column.note': 'auto' })
  topic.logs[0].push('{"id":1,"at":1700000000123}')
  await topic.follow({ 'iceberg.tables.column.at': 'timestamptz:ms' })

  topic.warnings.length = 0
  await topic.follow({ 'iceberg.tables.default-partition-by': 'id' })
  assert.match(topic.warnings[0], /so also set iceberg.tables.column.at=timestamptz:s,ms$/)
  assert.doesNotMatch(topic.warnings[0], /note/)
})

test('the advice of a new table counts the unit that no setting has named, and partitions no text by day', async () => {
  const evolving = { 'iceberg.tables.evolve-schema-enabled': 'true' }
  const topic = new Topic(['{"at":1700000000123}'])
  await topic.follow({ ...evolving, 'iceberg.tables.default-partition-by': 'day(at)' })
  await topic.follow({ 'iceberg.tables.column.at': 'timestamptz:us' })

  await topic.follow({ 'iceberg.tables.default-partition-by': 'hour(at)' })
  assert.match(String(topic.warnings.at(-1)), /so also set iceberg.tables.column.at=timestamptz:ms,us$/)

  topic.logs[0].push('{"at":"soon"}')
  await assert.rejects(topic.follow(evolving), ({ message }) => /at=string/.test(message) && !/day\(/.test(message))
})

test('a renamed field of JSON can get its name back, or leave it to a new field', async () => {
  const renaming = (from: string, to: string) => ({
    'iceberg.tables.evolve-schema-enabled': 'true',
    [`iceberg.tables.rename.${from}`]: to
  })
  const topic = new Topic(['{"user":"a"}'])
  await topic.follow()
  topic.logs[0].push('{"login":"b"}')
  await topic.follow(renaming('user', 'login'))
  topic.logs[0].push('{"user":"c"}')
  await topic.follow(renaming('login', 'user'))

  topic.logs[0].push('{"user":"d","login":"e"}')
  await assert.rejects(topic.follow(renaming('usr', 'name')), /own, set iceberg.tables.rename.login=login/)
  assert.ok(topic.warnings.includes('db.t: there is no column usr to rename'))
  await topic.follow(renaming('login', 'login'))
  assert.deepEqual(await topic.lake.rows(), [{ user: 'a' }, { user: 'b' }, { user: 'c' }, { user: 'd', login: 'e' }])
})

const columnRules = (rules: Record<string, string>) =>
  Object.fromEntries(Object.entries(rules).map(([path, rule]) => [`iceberg.tables.column.${path}`, rule]))

test('a field stays excluded from the items of a declared map, and of an object whose names are numbers', async () => {
  const item = (n: number) => ({ card: 'secret', n })
  const topic = new Topic([JSON.stringify({ a: { k: item(1), card: 'secret' }, b: { 0: item(2) } })])
  await topic.follow(columnRules({ a: 'map', 'a.card': 'omit', 'a.crad': 'omit', 'b.card': 'omit' }))

  const text = JSON.stringify(await topic.lake.rows(), (_, value) => (value instanceof Map ? [...value] : value))
  assert.deepEqual(text.match(/\b[12]\b|secret/g), ['1', '2'])
  assert.deepEqual(topic.warnings.join().match(/(?<=has the field )a\.\w+/g), ['a.crad'])
})

test('the items of a declared map are not maps themselves', async () => {
  const topic = new Topic([JSON.stringify({ m: { k: { name: 'secret', product: { name: 'tea' } } } })])
  const rules = { m: 'map', 'm.name': 'omit' }
  await assert.rejects(topic.follow(columnRules(rules)), /m.product.name has the name of the excluded m.name/)

  await topic.follow(columnRules({ ...rules, 'm.product.name': 'auto' }))
  const text = JSON.stringify(await topic.lake.rows(), (_, value) => (value instanceof Map ? [...value] : value))
  assert.deepEqual(text.match(/secret|tea/g), ['tea'])
})

test('a deeper field with the name of an excluded one needs a decision', async () => {
  const record = { o: { name: 'secret', items: [{ name: 'tea' }], old: { name: 'secret' } } }
  const rules = { o: 'json', 'o.name': 'omit' }
  const topic = new Topic([JSON.stringify(record)])
  await assert.rejects(topic.follow(columnRules(rules)), /o.items.name has the name of the excluded o.name/)

  await topic.follow(columnRules({ ...rules, 'o.items.name': 'auto', 'o.old.name': 'omit' }))
  assert.deepEqual(await topic.lake.rows(), [{ o: '{"items":[{"name":"tea"}],"old":{}}' }])
})

test('the latest record of a key wins after the key has moved to another partition', async () => {
  // The values are large, so that a partition has to pause while it waits.
  const record = (id: number, at: number) => JSON.stringify({ id, at, text: 'x'.repeat(700_000) })
  const later = [0, 1, 2, 3, 4, 5].map((id) => record(id, 10 + id))
  const earlier = [5, 4, 3, 2, 1, 0].map((id) => record(id, 6 - id))

  const topic = new Topic(later, earlier, [])
  topic.timeOf = (value) => JSON.parse(value ?? '{}').at
  assert.equal((await topic.follow(UPSERTS)).read, 12)
  const times = (await topic.lake.rows()).map(({ at }) => at)
  assert.deepEqual(times.sort(), [10, 11, 12, 13, 14, 15])
})

test('a running command that has fallen behind keeps the order of time too', async () => {
  const record = (id: number, at: number) => JSON.stringify({ id, at })
  const topic = new Topic([record(0, 0)], [record(1, 1)])
  topic.timeOf = (value) => JSON.parse(value ?? '{}').at
  const running = topic.start(UPSERTS, { stopsAtEnd: false })
  await pass(topic.lake.time, 2000)

  topic.logs[0].push(record(0, 2), record(0, 3), record(0, 4))
  topic.logs[1].push(record(0, 5))
  await pass(topic.lake.time, 2000)
  topic.abort.abort()
  assert.equal((await topic.lake.complete(running)).read, 6)
  assert.equal((await topic.lake.rows()).find(({ id }) => id === 0)?.at, 5)
})
