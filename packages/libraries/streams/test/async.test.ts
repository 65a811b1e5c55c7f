// Functions that return promises: in order for each key, and otherwise in parallel.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { runInNewContext } from 'node:vm'
import { string, topic } from '@odradek/client'
import { StreamsBuilder } from '../src/dsl/streams-builder.ts'
import { JoinWindows, SessionWindows, TimeWindows } from '../src/dsl/windows.ts'
import { currentSignal } from '../src/processor/stream-functions.ts'
import type { ProcessorWrapper } from '../src/processor/types.ts'
import { TopologyTestDriver } from '../src/testing/topology-test-driver.ts'

const text = { key: string(), value: string() }

test('records of one key wait for each other, others proceed', async () => {
  const builder = new StreamsBuilder()
  const [source, target] = [topic('in', text), topic('out', text)]
  const waiting = new Map<string, () => void>()
  const started: string[] = []
  builder
    .stream(source)
    .mapValues(async (_, value) => {
      started.push(value)
      await new Promise<void>((resolve) => waiting.set(value, resolve))
      return `${value}!`
    })
    .to(target)
  using driver = new TopologyTestDriver(builder.build())
  const input = driver.createInputTopic(source)
  const output = driver.createOutputTopic(target)
  for (const [key, value] of ['a1', 'a2', 'b1'].map((name) => [name[0], name])) input.pipeInput(key, value)
  assert.deepEqual(started, ['a1', 'b1'])
  waiting.get('b1')?.()
  waiting.get('a1')?.()
  const settled = driver.settle()
  while (!waiting.has('a2')) await Promise.resolve()
  waiting.get('a2')?.()
  await settled
  assert.deepEqual(output.readValuesToList(), ['b1!', 'a1!', 'a2!'])
})

test('a rejected promise is a failure of its record', async () => {
  const builder = new StreamsBuilder()
  builder.stream(topic('in', text)).foreach(async (_, value) => {
    throw new Error(`no ${value}`)
  })
  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic(topic('in', text)).pipeInput('k', 'v')
  await assert.rejects(driver.settle(), {
    code: 'PROCESSING_FAILED',
    message: /KSTREAM-FOREACH-0000000001 failed on in-0 at offset 0: no v/
  })
})

test('a slow record is not overtaken by one that would close its window', async () => {
  const builder = new StreamsBuilder()
  builder
    .stream('in', text)
    .mapValues((key, value) => (key === 'slow' ? nextTurn(value) : value))
    .groupByKey()
    .windowedBy(new TimeWindows(10, { graceMs: 0 }))
    .count()
    .toStream(({ key }) => key)
    .to('out')
  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic('in').pipeInput('slow', 'v', 9)
  driver.createInputTopic('in').pipeInput('quick', 'v', 10)
  await driver.settle()
  assert.deepEqual([...driver.createOutputTopic('out', text).readKeyValuesToMap().keys()], ['slow', 'quick'])
})

test('a slow record is joined with the table of its own time', async () => {
  const builder = new StreamsBuilder()
  builder
    .stream('in', text)
    .mapValues((_, value) => nextTurn(value))
    .join(builder.table('prices', text), (_, price) => price)
    .to('out')
  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic('prices').pipeInput('tea', 'old', 1)
  driver.createInputTopic('in').pipeInput('tea', 'order', 2)
  driver.createInputTopic('prices').pipeInput('tea', 'new', 3)
  await driver.settle()
  assert.deepEqual(driver.createOutputTopic('out', text).readValuesToList(), ['old'])
})

test('calls of an async processor do not overlap, and are waited for', async () => {
  const builder = new StreamsBuilder()
  let seen = ''
  builder
    .stream('in', text)
    .flatMapValues((_, value) => [...value])
    .process(() => ({
      async process({ value }) {
        seen = await nextTurn(seen + value)
      }
    }))
  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic('in').pipeValueList(['ab', 'c'])
  await driver.settle()
  assert.equal(seen, 'abc')
})

/** Like the query of a database library: it is no promise, and starts when it is awaited. */
function query<T>(run: () => T): PromiseLike<T> {
  // biome-ignore lint/suspicious/noThenProperty: that is the point
  return { then: (resolve, reject) => nextTurn().then(run).then(resolve, reject) }
}

test('queries and promises of another realm are awaited', async () => {
  const builder = new StreamsBuilder()
  const inserted: string[] = []
  builder
    .stream('in', text)
    .peek((_, value) => query(() => inserted.push(value)))
    .filter((_, value) => query(() => value === 'kept'))
    .mapValues((): Promise<string> => runInNewContext('Promise.resolve("other realm")'))
    .to('out')
  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic('in').pipeValueList(['kept', 'dropped'])
  await driver.settle()
  assert.deepEqual(inserted, ['kept', 'dropped'])
  assert.deepEqual(driver.createOutputTopic('out', text).readValuesToList(), ['other realm'])
})

test('the functions of all nodes get the records of one key one after the other', async () => {
  const builder = new StreamsBuilder()
  let balance = 0
  builder
    .stream('in', text)
    .mapValues(() => query(() => balance + 1))
    .selectKey((key) => key)
    .foreach(async (_, value) => {
      balance = await nextTurn(await nextTurn(value))
    })
  using driver = new TopologyTestDriver(builder.build())
  for (let at = 0; at < 3; at++) driver.createInputTopic('in').pipeInput('account', 'deposit')
  await driver.settle()
  assert.equal(balance, 3)
})

test('the calls for one record are limited, and run side by side', async () => {
  const builder = new StreamsBuilder()
  const calls = { begun: 0, ended: 0, most: 0 }
  builder
    .stream('in', text)
    .flatMap(() => Array.from({ length: 50 }, (_, at) => [at, at] as const))
    .foreach(() => {
      calls.most = Math.max(calls.most, ++calls.begun - calls.ended)
      return query(() => calls.ended++)
    })
  using driver = new TopologyTestDriver(builder.build(), { maxInFlightCallsPerTask: 7 })
  driver.createInputTopic('in').pipeInput('k', 'v')
  await driver.settle()
  assert.deepEqual(calls, { begun: 50, ended: 50, most: 7 })
})

test('an async init is awaited, also inside a wrapper that drops the promises', async () => {
  const dropping: ProcessorWrapper = (processor) => ({
    init: (context) => void processor.init?.(context),
    process: (record) => void processor.process(record)
  })
  for (const processorWrapper of [undefined, dropping]) {
    const builder = new StreamsBuilder()
    const events: string[] = []
    builder.stream('in', text).process(() => ({
      init: () => nextTurn().then(() => query(() => events.push('init'))),
      process: ({ value }) => query(() => events.push(value))
    }))
    using driver = new TopologyTestDriver(builder.build(), { processorWrapper })
    driver.createInputTopic('in').pipeValueList(['a', 'b'])
    await driver.settle()
    assert.deepEqual(events, ['init', 'a', 'b'])
  }
})

test('a function finds its signal when it is bound or wrapped, and gets no third argument', async () => {
  const builder = new StreamsBuilder()
  const seen: unknown[] = []
  const own = (_key: string, _value: string, signal?: AbortSignal) => seen.push(signal, currentSignal().aborted)
  const later = async (): Promise<void> => {
    await null
    assert.throws(currentSignal, /before its first await/)
  }
  builder
    .stream('in', text)
    .peek((...args) => seen.push(args.length))
    .peek(own)
    .peek(own.bind(null))
    .peek((...args) => own(...args))
    .foreach(later)
  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic('in').pipeInput('k', 'v')
  await driver.settle()
  assert.deepEqual(seen, [2, undefined, false, undefined, false, undefined, false])
})

test('async functions are refused where their results are needed at once', () => {
  const later = (() => query(() => false)) as never
  const stream = (builder: StreamsBuilder) => builder.stream('in', text)
  const table = (builder: StreamsBuilder) => builder.table('in', text)
  const other = (builder: StreamsBuilder) => builder.table('other', text)
  const programs: ((builder: StreamsBuilder) => unknown)[] = [
    (b) => table(b).filter(later),
    (b) => table(b).mapValues(later),
    (b) => table(b).transformValues(() => ({ transform: later })),
    (b) => table(b).groupBy(later).count(),
    (b) => table(b).leftJoin(other(b), later),
    (b) => table(b).leftJoin(other(b), later, String),
    (b) => table(b).leftJoin(other(b), String, later),
    (b) => stream(b).split().branch(later).noDefaultBranch(),
    (b) => stream(b).groupByKey().aggregate(String, later),
    (b) => stream(b).groupByKey().aggregate(later, String),
    (b) =>
      stream(b)
        .groupByKey()
        .windowedBy(new SessionWindows(5, { graceMs: 0 }))
        .aggregate(String, String, later),
    (b) => stream(b).leftJoin(other(b), later),
    (b) => stream(b).leftJoin(b.globalTable('other', text), later, String),
    (b) => stream(b).leftJoin(b.stream('other', text), later, JoinWindows.of(5)),
    (b) => stream(b).flatMapValues(() => [query(String)]),
    (b) => stream(b).map((key) => [key, query(String)]),
    (b) => stream(b).print({ mapper: later }),
    (b) => stream(b).to(later),
    (b) => stream(b).to('out', { partitioner: later }),
    (b) => stream(b).to('out', { value: { serialize: later, deserialize: String } }),
    (b) => b.stream('in', { value: { serialize: String, deserialize: later } }),
    (b) => b.stream('in', { timestampExtractor: later })
  ]
  for (const program of programs) {
    const builder = new StreamsBuilder()
    program(builder)
    using driver = new TopologyTestDriver(builder.build())
    const input = driver.createInputTopic('in')
    assert.throws(
      () => input.pipeKeyValueList(['a', 'b'].map((value) => ['k', value])),
      /cannot be async/,
      String(program)
    )
  }
})
