// Typical applications, written as docs/streams/README.md describes, with their expected results.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { json, number, string, topic } from 'odradek'
import {
  type Cancellable,
  type FixedKeyProcessorContext,
  type FixedKeyRecord,
  type KeyValueStore,
  keyValueStore,
  type ProcessorContext,
  SessionWindows,
  StreamRecord,
  StreamsBuilder,
  TimeWindows,
  TopologyTestDriver,
  type WindowStore,
  windowStore
} from 'odradek/streams'

test('only the final count of each window is forwarded', () => {
  const readings = topic('readings', { key: string(), value: json<{ id: string; pressure: number }>() })
  const builder = new StreamsBuilder()
  builder
    .stream(readings)
    .selectKey((_, reading) => reading.id)
    .groupByKey()
    .windowedBy(new TimeWindows(10_000, { advanceMs: 10_000, graceMs: 20_000 }))
    .count()
    .suppress({ untilWindowCloses: true })
    .toStream()
    .map(({ key, window }, count) => [`${key}@${window.start}`, count])
    .to(topic('counts', { key: string(), value: number() }))
  using driver = new TopologyTestDriver(builder.build())
  const input = driver.createInputTopic(readings)
  const output = driver.createOutputTopic(topic('counts', { key: string(), value: number() }))
  for (const timestamp of [0, 5000, 12_000, 9000]) input.pipeInput(null, { id: 'a', pressure: 1 }, { timestamp })
  assert.ok(output.isEmpty())
  input.pipeInput(null, { id: 'b', pressure: 1 }, { timestamp: 31_000 })
  assert.deepEqual(output.readKeyValuesToList(), [['a@0', 3]])
})

test('clicks of one address within two minutes count once', () => {
  interface Click {
    readonly ip: string
    readonly url: string
  }
  const clicks = topic('clicks', { key: string(), value: json<Click>() })
  const unique = topic('unique', { key: string(), value: json<Click>() })
  const windowMs = 120_000

  class Deduplicate {
    context!: FixedKeyProcessorContext<string, Click | null>
    seen!: WindowStore<string, number>

    init(context: FixedKeyProcessorContext<string, Click | null>) {
      this.context = context
      this.seen = context.getStateStore('seen')
    }

    process(record: FixedKeyRecord<string, Click>) {
      const { ip } = record.value
      const now = record.timestamp
      const isNew = this.seen.fetch(ip, now - windowMs, now + windowMs).next().done
      this.seen.put(ip, now, now)
      this.context.forward(record.withValue(isNew ? record.value : null))
    }
  }

  const builder = new StreamsBuilder()
  builder.addStateStore(
    windowStore('seen', { key: string(), value: number(), sizeMs: windowMs, retentionMs: windowMs })
  )
  builder
    .stream(clicks)
    .processValues(() => new Deduplicate(), 'seen')
    .filter((_, click) => click !== null)
    .to(unique)
  using driver = new TopologyTestDriver(builder.build())
  const input = driver.createInputTopic(clicks)
  for (const [ip, url, timestamp] of [
    ['1', '/a', 0],
    ['1', '/b', 60_000],
    ['2', '/c', 61_000],
    ['1', '/d', 400_000]
  ] as const)
    input.pipeInput('k', { ip, url }, { timestamp })
  const urls = driver
    .createOutputTopic(unique)
    .readValuesToList()
    .map((click) => click?.url)
  assert.deepEqual(urls, ['/a', '/c', '/d'])
})

test('entries without an event for a day leave the table', () => {
  const DAY = 86_400_000
  const text = { key: string(), value: string() }
  const [events, latest] = [topic('events', text), topic('latest', text)]

  class Expire {
    context!: ProcessorContext<string, string | null>
    times!: KeyValueStore<string, number>
    sweep!: Cancellable

    init(context: ProcessorContext<string, string | null>) {
      this.context = context
      this.times = context.getStateStore('times')
      this.sweep = context.schedule(DAY / 24, 'STREAM_TIME', (now) => {
        for (const [key, time] of this.times.all()) {
          if (time >= now - DAY) continue
          this.times.delete(key)
          context.forward(new StreamRecord(key, null, now))
        }
      })
    }

    process(record: StreamRecord<string, string>) {
      this.times.put(record.key, record.timestamp)
      this.context.forward(record)
    }

    close() {
      this.sweep.cancel()
    }
  }

  const builder = new StreamsBuilder()
  builder.addStateStore(keyValueStore('times', { key: string(), value: number() }))
  builder
    .stream(events)
    .process(() => new Expire(), 'times')
    .toTable({ store: 'current', ...text })
    .toStream()
    .to(latest)
  using driver = new TopologyTestDriver(builder.build())
  const input = driver.createInputTopic(events)
  input.pipeInput('a', '1', { timestamp: 0 })
  input.pipeInput('b', '2', { timestamp: DAY / 2 })
  input.pipeInput('b', '3', { timestamp: DAY + 1 })
  assert.deepEqual([...driver.getKeyValueStore<string, string>('current').all()], [['b', '3']])
  assert.deepEqual(driver.createOutputTopic(latest).readKeyValuesToList(), [
    ['a', '1'],
    ['b', '2'],
    ['b', '3'],
    ['a', null]
  ])
})

test('windows of a screen are joined with the process that they belong to', () => {
  const processes = topic('processes', { key: string(), value: json<{ name: string }>() })
  const windows = topic('windows', { key: string(), value: json<{ processId: number; title: string }>() })
  const builder = new StreamsBuilder()
  const known = builder.stream(processes).toTable({ store: 'processes' })
  builder
    .stream(windows)
    .selectKey((_, { processId }) => String(processId))
    .join(known, ({ title }, { name }) => `${title} of ${name}`)
    .to(topic('titles', { key: string(), value: string() }))
  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic(processes).pipeInput('7', { name: 'editor' })
  driver.createInputTopic(windows).pipeInput('w-1', { processId: 7, title: 'notes' })
  driver.createInputTopic(windows).pipeInput('w-2', { processId: 8, title: 'lost' })
  assert.deepEqual(
    driver.createOutputTopic(topic('titles', { key: string(), value: string() })).readKeyValuesToList(),
    [['7', 'notes of editor']]
  )
})

test('the average of ratings is a count and a sum', () => {
  const ratings = topic('ratings', { key: string(), value: json<{ movie: string; stars: number }>() })
  const averages = topic('averages', { key: string(), value: number() })
  const builder = new StreamsBuilder()
  builder
    .stream(ratings)
    .groupBy((_, { movie }) => movie)
    .aggregate(
      () => ({ count: 0, sum: 0 }),
      (_, { stars }, { count, sum }) => ({ count: count + 1, sum: sum + stars })
    )
    .mapValues((_, { count, sum }) => sum / count)
    .toStream()
    .to(averages)
  using driver = new TopologyTestDriver(builder.build())
  for (const stars of [10, 8, 9]) driver.createInputTopic(ratings).pipeInput(null, { movie: 'm', stars })
  assert.deepEqual(driver.createOutputTopic(averages).readValuesToList(), [10, 9, 9])
})

test('orders go to a topic for their country, and the rest to another', () => {
  const orders = topic('orders', { key: string(), value: json<{ country: string }>() })
  const builder = new StreamsBuilder()
  const branches = builder
    .stream(orders)
    .split({ name: 'by-' })
    .branch((_, { country }) => country === 'NO' || country === 'SE', { name: 'nordic' })
    .defaultBranch({ name: 'other' })
  branches.get('by-nordic').to((_, { country }) => `orders-${country.toLowerCase()}`)
  branches.get('by-other').to('orders-other')
  // @ts-expect-error No branch has this name.
  assert.throws(() => branches.get('by-nrodic').to('lost'))
  using driver = new TopologyTestDriver(builder.build())
  for (const country of ['NO', 'DE', 'SE']) driver.createInputTopic(orders).pipeInput(country, { country })
  const keysOf = (name: string) =>
    driver
      .createOutputTopic(name, { key: string() })
      .readKeyValuesToList()
      .map(([key]) => key)
  assert.deepEqual([keysOf('orders-no'), keysOf('orders-se'), keysOf('orders-other')], [['NO'], ['SE'], ['DE']])
})

test('a purchase has the name of its album, even after the album has another one', () => {
  const albums = topic('albums', { key: string(), value: json<{ title: string }>() })
  const purchases = topic('purchases', { key: string(), value: json<{ album: string; price: number }>() })
  const named = topic('named', { key: string(), value: string() })
  const builder = new StreamsBuilder()
  builder
    .table(purchases)
    .join(
      builder.table(albums),
      (_, { album }) => album,
      ({ price }, { title }) => `${title} for ${price}`
    )
    .toStream()
    .to(named)
  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic(albums).pipeInput('a-1', { title: 'Blue' })
  driver.createInputTopic(purchases).pipeInput('p-1', { album: 'a-1', price: 9 })
  driver.createInputTopic(albums).pipeInput('a-1', { title: 'Kind of Blue' })
  driver.createInputTopic(purchases).pipeInput('p-1', null)
  assert.deepEqual(driver.createOutputTopic(named).readKeyValuesToList(), [
    ['p-1', 'Blue for 9'],
    ['p-1', 'Kind of Blue for 9'],
    ['p-1', null]
  ])
})

test('logins of several applications are counted together', () => {
  const login = { key: string(), value: json<{ user: string }>() }
  const [one, two] = [topic('app-one', login), topic('app-two', login)]
  const builder = new StreamsBuilder()
  type Logins = Readonly<Record<string, number>>
  const add =
    (app: string) =>
    (_: string, { user }: { user: string }, all: Logins): Logins => ({
      ...all,
      [`${app}/${user}`]: (all[`${app}/${user}`] ?? 0) + 1
    })
  builder
    .stream(one)
    .groupByKey()
    .cogroup<Logins>(add('one'))
    .cogroup(builder.stream(two).groupByKey(), add('two'))
    .aggregate(() => ({}), { store: 'logins' })
  using driver = new TopologyTestDriver(builder.build())
  for (const source of [one, two, one]) driver.createInputTopic(source).pipeInput('today', { user: 'ann' })
  assert.deepEqual(driver.getKeyValueStore('logins').get('today'), { 'one/ann': 2, 'two/ann': 1 })
})

test('a visit ends after half an hour of silence', () => {
  const visits = topic('visits', { key: string(), value: string() })
  const builder = new StreamsBuilder()
  builder
    .stream(visits)
    .groupByKey()
    .windowedBy(new SessionWindows(30 * 60_000, { graceMs: 0 }))
    .aggregate(
      () => 0,
      (_, __, pages) => pages + 1,
      (_, a, b) => a + b,
      { store: 'pages', retentionMs: 86_400_000 }
    )
  using driver = new TopologyTestDriver(builder.build())
  for (const minute of [0, 20, 45, 100])
    driver.createInputTopic(visits).pipeInput('ann', '/', { timestamp: minute * 60_000 })
  const sessions = [...driver.getSessionStore<string, number>('pages').fetch('ann')]
  assert.deepEqual(
    sessions.map(([{ window }, pages]) => [window.start / 60_000, window.end / 60_000, pages]),
    [
      [0, 45, 3],
      [100, 100, 1]
    ]
  )
})

test('the time of an event comes from the event, and its headers stay', () => {
  const events = topic('events', { key: string(), value: json<{ at: number }>() })
  const builder = new StreamsBuilder()
  builder
    .stream(events, { timestampExtractor: ({ value }) => (value as { at: number }).at })
    .filter((_, { at }) => at > 0)
    .to(topic('later', { key: string(), value: json<{ at: number }>() }))
  using driver = new TopologyTestDriver(builder.build())
  const headers = [{ key: 'trace', value: Buffer.from('t-1') }]
  driver.createInputTopic(events).pipeInput('k', { at: 1234 }, { timestamp: 9, headers })
  const record = driver.createOutputTopic('later').readRecord()
  assert.equal(record.timestamp, 1234)
  assert.equal(String(record.headers[0].value), 't-1')
})
