// Stores with headers, wrappers of processors, assignors of tasks.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { string, topic } from '@odradek/client'
import { runCustomAssignor } from '../src/assignment/assign-tasks.ts'
import { StreamsBuilder } from '../src/dsl/streams-builder.ts'
import type { StreamRecord } from '../src/processor/record.ts'
import type { TaskId } from '../src/processor/task-id.ts'
import type { Processor, ProcessorContext } from '../src/processor/types.ts'
import { keyValueStoreWithHeaders, windowStoreWithHeaders } from '../src/state/create-store.ts'
import type { KeyValueStoreWithHeaders, WindowStoreWithHeaders } from '../src/state/headers-store.ts'
import { TopologyTestDriver } from '../src/testing/topology-test-driver.ts'

const text = { key: string(), value: string() }

test('a store with headers writes them to its changelog, and gets them back from it', () => {
  const builder = new StreamsBuilder()
  builder.addStateStore(keyValueStoreWithHeaders('kept', text))
  builder.addStateStore(windowStoreWithHeaders('windows', { ...text, sizeMs: 10, retentionMs: 100_000 }))
  const keep = (): Processor<string, string> => {
    let kept: KeyValueStoreWithHeaders<string, string>
    let windows: WindowStoreWithHeaders<string, string>
    return {
      init(context: ProcessorContext) {
        kept = context.getStateStore('kept')
        windows = context.getStateStore('windows')
      },
      process({ key, value, timestamp, headers }: StreamRecord<string, string>) {
        kept.put(key, { value, timestamp, headers })
        windows.put(key, { value, timestamp, headers }, timestamp)
      }
    }
  }
  builder.stream(topic('in', text)).process(keep, 'kept', 'windows')
  const topology = builder.build()
  using driver = new TopologyTestDriver(topology)
  const headers = [{ key: 'trace', value: Buffer.from('t-1') }]
  driver.createInputTopic(topic('in', text)).pipeInput('k', 'v', { timestamp: 5, headers })
  const expected = { value: 'v', timestamp: 5, headers }
  assert.deepEqual((driver.getStateStore('kept') as KeyValueStoreWithHeaders<string, string>).get('k'), expected)
  assert.equal(driver.getKeyValueStore('kept').get('k'), 'v')
  using other = new TopologyTestDriver(topology)
  for (const name of ['kept', 'windows']) {
    const {
      key,
      value,
      timestamp = 0,
      headers: found
    } = driver.createOutputTopic(`test-${name}-changelog`).readRecord()
    assert.equal(String(value), 'v')
    assert.deepEqual(found, headers)
    other.getStateStore(name)?.restore({ key: key as Buffer, value, timestamp, headers: found })
  }
  assert.deepEqual((other.getStateStore('kept') as KeyValueStoreWithHeaders<string, string>).get('k'), expected)
  assert.deepEqual((other.getStateStore('windows') as WindowStoreWithHeaders<string, string>).fetch('k', 5), expected)
})

test('processorWrapper wraps every processor', () => {
  const builder = new StreamsBuilder()
  builder
    .stream(topic('in', text))
    .mapValues((_, value) => value.toUpperCase(), { name: 'upper' })
    .to('out')
  const seen: string[] = []
  const processorWrapper = (processor: Processor, name: string): Processor => ({
    init: (context) => processor.init?.(context),
    process(record) {
      seen.push(`${name} ${record.value}`)
      processor.process(record)
    },
    close: () => processor.close?.()
  })
  using driver = new TopologyTestDriver(builder.build(), { processorWrapper })
  driver.createInputTopic(topic('in', text)).pipeInput('k', 'v')
  assert.deepEqual([seen, String(driver.createOutputTopic('out').readValue())], [['upper v'], 'V'])
})

test('a custom assignor must assign every task', () => {
  const members = ['a', 'b'].map((id) => ({ id, processId: id, owned: new Set<TaskId>(), state: new Set<TaskId>() }))
  const application = { members, tasks: ['0_0', '0_1'] as TaskId[], stateful: new Set<TaskId>() }
  assert.deepEqual(runCustomAssignor(({ tasks }) => new Map([['b', tasks]]), application).get('b'), ['0_0', '0_1'])
  assert.throws(() => runCustomAssignor(() => new Map([['a', ['0_0']]]), application), /0_1 went to none/)
})

test('a predicate in JavaScript may return any value', () => {
  const builder = new StreamsBuilder()
  builder
    .stream('in', text)
    .filter((_, value) => value.match(/a/) as never)
    .filterNot((_, value) => value.match(/b/) as never)
    .to('out')
  using driver = new TopologyTestDriver(builder.build())
  driver.createInputTopic('in').pipeValueList(['a', 'ab', 'c'])
  assert.deepEqual(driver.createOutputTopic('out', text).readValuesToList(), ['a'])
})

test('a punctuation keeps to its start time, and its failure becomes a dead letter', () => {
  const builder = new StreamsBuilder()
  const fail = (time: number): void => assert.fail(`at ${time}`)
  builder
    .stream('in')
    .process(() => ({ init: (context) => context.schedule(10, 'WALL_CLOCK_TIME', fail, { startMs: 3 }), process() {} }))
  using driver = new TopologyTestDriver(builder.build(), { errorsDeadLetterQueueTopicName: 'dead' })
  for (let step = 0; step < 15; step++) driver.advanceWallClockTime(1)
  const headers = driver
    .createOutputTopic('dead')
    .readRecordsToList()
    .flatMap((record) => record.headers)
  assert.deepEqual(
    headers.filter(({ key }) => key.endsWith('message')).map(({ value }) => String(value)),
    ['at 3', 'at 13']
  )
})

test('the failure of a delayed change names its own record', () => {
  const builder = new StreamsBuilder()
  builder
    .table('in', text)
    .suppress({ untilTimeLimitMs: 5 })
    .toStream()
    .foreach(() => assert.fail())
  const offsets: unknown[] = []
  using driver = new TopologyTestDriver(builder.build(), {
    onRecordFailure(_, { record }) {
      offsets.push(record?.offset)
      return 'continue'
    }
  })
  for (const time of [0, 10]) driver.createInputTopic('in').pipeInput(`k${time}`, 'v', time)
  assert.deepEqual(offsets, [0])
})

test('a dead letter behind a cache or a buffer has the bytes of its record', () => {
  const programs: ((builder: StreamsBuilder) => { foreach(action: () => void): void })[] = [
    (builder) => builder.table('in', { ...text, store: 's' }).toStream(),
    (builder) => builder.table('in', text).suppress({ untilTimeLimitMs: 5 }).toStream(),
    (builder) =>
      builder
        .stream('in', text)
        .leftJoin(builder.table('other', { ...text, store: 's', historyMs: 5 }), String, { graceMs: 5 })
  ]
  for (const program of programs) {
    const builder = new StreamsBuilder()
    program(builder).foreach(() => assert.fail())
    using driver = new TopologyTestDriver(builder.build(), { errorsDeadLetterQueueTopicName: 'dead' })
    for (const time of [0, 10]) driver.createInputTopic('in').pipeInput(`k${time}`, `v${time}`, time)
    assert.deepEqual(driver.createOutputTopic('dead', text).readKeyValue(), ['k0', 'v0'])
  }
})
