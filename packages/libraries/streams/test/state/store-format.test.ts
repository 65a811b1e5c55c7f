// store-format.json has the output of Java's TopologyTestDriver 4.3.1 for these programs with
// `dsl.store.format=HEADERS`: by program and size of the cache, the value and the headers of each record of each topic.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { string } from '@odradek/client'
import {
  JoinWindows,
  KeyQuery,
  type KTable,
  type SessionStoreWithHeaders,
  SessionWindows,
  SlidingWindows,
  StreamsBuilder,
  TimestampedKeyQuery,
  TimeWindows,
  TopologyTestDriver,
  type TopologyTestDriverOptions,
  type Windowed
} from '../../src/index.ts'

const text = { key: string(), value: string() }
const kept = { store: 'm' }
const add = (a: string | null, b: string | null): string => `${a}${b}`

function drive(program: string, options: TopologyTestDriverOptions = {}): TopologyTestDriver {
  const builder = new StreamsBuilder()
  const stream = (name: string) => builder.stream(name, text)
  const table = (name: string) => builder.table(name, { ...text, store: `${name}s` })
  const grouped = () => stream('a').groupByKey()
  const out = <K>(result: KTable<K, string>) => result.toStream(() => 'k').to('out')
  const programs: Record<string, () => void> = {
    table: () => out(table('a')),
    mapped: () => out(table('a').mapValues((_, value) => `${value}!`, kept)),
    filtered: () => out(table('a').filter(() => true, kept)),
    reduce: () => out(grouped().reduce(add, kept)),
    regroup: () =>
      out(
        table('a')
          .groupBy((_, value) => ['g', value])
          .reduce(add, (sum) => sum, kept)
      ),
    window: () =>
      out(
        grouped()
          .windowedBy(new TimeWindows(10, { graceMs: 0 }))
          .reduce(add, kept)
      ),
    final: () =>
      out(
        grouped()
          .windowedBy(new TimeWindows(10, { graceMs: 0 }))
          .emitStrategy('onWindowClose')
          .reduce(add, kept)
      ),
    sliding: () =>
      out(
        grouped()
          .windowedBy(new SlidingWindows(10, { graceMs: 0 }))
          .reduce(add, kept)
      ),
    session: () =>
      out(
        grouped()
          .windowedBy(new SessionWindows(5, { graceMs: 0 }))
          .reduce(add, kept)
      ),
    tables: () => out(table('a').join(table('b'), add, kept)),
    foreign: () => out(table('a').join(table('b'), () => 'k', add, kept)),
    lookup: () => stream('a').join(table('b'), add).to('out'),
    streams: () =>
      stream('a')
        .outerJoin(stream('b'), add, new JoinWindows(1, { graceMs: 0 }))
        .to('out'),
    suppress: () => out(table('a').suppress({ untilTimeLimitMs: 5 }))
  }
  programs[program]()
  return new TopologyTestDriver(builder.build(), { ...text, dslStoreFormat: 'HEADERS', ...options })
}

const recorded: Record<string, Record<string, string>> = JSON.parse(
  readFileSync(new URL('store-format.json', import.meta.url), 'utf8')
)
const input = [
  ['b', 'w', 100],
  ['a', 'x', 101],
  ['a', 'y', 103],
  ['a', 'z', 111],
  ['a', null, 112]
] as const

for (const [name, expected] of Object.entries(recorded)) {
  const [program, cache] = name.split(' ')
  test(`the program "${program}" writes the headers of Java with a cache of ${cache} bytes`, () => {
    using driver = drive(program, { statestoreCacheMaxBytes: Number(cache) })
    for (const [at, [topic, value, timestamp]] of input.entries())
      if (topic === 'a' || ['tables', 'foreign', 'lookup', 'streams'].includes(program))
        driver
          .createInputTopic(topic)
          .pipeInput('k', value, { timestamp, headers: [{ key: 'h', value: Buffer.from(String(at)) }] })
    const hex = (bytes: Buffer | null): string => bytes?.toString('hex') ?? 'null'
    const read = (topic: string) =>
      driver
        .createOutputTopic(topic)
        .readRecordsToList()
        .map(({ value, headers }) => `${hex(value)}/${headers.map((each) => each.key + hex(each.value)).join('')}`)
    assert.deepEqual(
      Object.fromEntries([...driver.producedTopicNames()].map((topic) => [topic, read(topic).join(' ')])),
      expected
    )
  })
}

test('stores with headers keep those of their changelog, and answer the queries of plain stores', () => {
  const headers = [{ key: 'schema', value: Buffer.from('7') }]
  using tables = drive('table')
  const store = tables.getStateStore('as')
  assert.ok(store)
  store.restore({ key: Buffer.from('k'), value: Buffer.from('v'), timestamp: 3, headers })
  assert.equal(KeyQuery.withKey('k').run(store), 'v')
  assert.deepEqual(TimestampedKeyQuery.withKey('k').run(store), { value: 'v', timestamp: 3 })
  using driver = drive('session')
  const sessions = driver.getStateStore('m') as SessionStoreWithHeaders<string, string>
  sessions.restore({ key: Buffer.from('k'.padEnd(17, '\0')), value: Buffer.from('v'), timestamp: 0, headers })
  assert.deepEqual(sessions.fetchSession('k', 0, 0), { aggregation: 'v', headers })
  assert.equal(driver.getSessionStore('m').fetchSession('k', 0, 0), 'v')
})

for (const dslStoreFormat of ['DEFAULT', 'HEADERS'] as const)
  test(`windows and sessions are found by a range of keys in the format ${dslStoreFormat}`, () => {
    using one = drive('window', { dslStoreFormat })
    using other = drive('session', { dslStoreFormat })
    for (const driver of [one, other])
      for (const [at, key] of ['a', 'b', 'c', 'ca'].entries()) driver.createInputTopic('a').pipeInput(key, key, at)
    const values = (found: Iterable<[Windowed<unknown>, unknown]>): string =>
      [...found].map(([, value]) => value).join()
    const [windows, sessions] = [one.getWindowStore('m'), other.getSessionStore('m')]
    assert.deepEqual(
      [windows.fetch('b', 'c', 0, 9), windows.backwardFetch('b', undefined, 0, 9), windows.fetch('a', 'c', 1, 9)].map(
        values
      ),
      ['b,c', 'ca,c,b', '']
    )
    assert.deepEqual(
      [
        sessions.fetch('b', 'c'),
        sessions.backwardFetch(undefined, 'b'),
        sessions.backwardFindSessions('a', 'z', 1, 2)
      ].map(values),
      ['b,c', 'b,a', 'c,b']
    )
  })

test('generated names of stores and topics are refused on request', () => {
  const options = { ensureExplicitInternalResourceNaming: true }
  assert.throws(() => drive('streams', options), /generated names .*KSTREAM-OUTERTHIS-0000000004-store/)
  assert.throws(() => drive('suppress', options), /KTABLE-SUPPRESS-STATE-STORE-0000000003/)
  for (const program of ['regroup', 'session', 'tables', 'foreign']) drive(program, options).close()
})
