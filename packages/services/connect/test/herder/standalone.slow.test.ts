import assert from 'node:assert/strict'
import { appendFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import {
  type ConnectObject,
  RetriableError,
  type SinkConnector,
  type SinkRecord,
  type SourceConnector
} from '@odradek/connect'
import { startKafka } from 'odradek'
import { eventually, TestWorker } from '../support/test-worker.ts'

const STRINGS = { 'value.converter': 'org.apache.kafka.connect.storage.StringConverter' }

/** Continues counting from its stored offset. */
const counter: SourceConnector = {
  type: 'source',
  name: 'counter',
  version: '1',
  settings: { until: { type: 'INT', required: true } },
  async *read({ settings, signal, offsetOf }) {
    const partition = { counter: 'one' }
    let last = Number((await offsetOf(partition))?.last ?? 0)
    while (last < Number(settings.until)) {
      last++
      yield { key: { n: last }, value: { n: last, text: `number ${last}` }, partition, offset: { last } }
    }
    await new Promise((resolve) => signal.addEventListener('abort', resolve))
  }
}

function collector(refusals = 0): SinkConnector & { readonly values: unknown[] } {
  const values: unknown[] = []
  let left = refusals
  return {
    type: 'sink',
    name: 'collector',
    version: '1',
    values,
    open: ({ reject }) => ({
      write: async (records: readonly SinkRecord[]) => {
        if (left-- > 0) throw new RetriableError('busy')
        for (const record of records) {
          if ((record.value as ConnectObject)?.n === 13) await reject(record, new Error('an unlucky number'))
          else values.push(record.value)
        }
      }
    })
  }
}

test('lines of a file go through a topic to another file, once each over restarts', async () => {
  await using kafka = await startKafka()
  const folder = await mkdtemp(join(tmpdir(), 'odradek-connect-'))
  const [from, to] = [join(folder, 'in'), join(folder, 'out')]
  const run = async (wanted: string) => {
    await using worker = await TestWorker.start({ folder, bootstrapServers: kafka.bootstrapServers, worker: STRINGS })
    await worker.herder.put({ name: 'in', 'connector.class': 'FileStreamSource', file: from, topic: 'lines' })
    await worker.herder.put({ name: 'out', 'connector.class': 'FileStreamSink', file: to, topics: 'lines' })
    await eventually(async () => assert.equal(await readFile(to, 'utf8'), wanted))
  }
  await writeFile(from, 'one\r\ntwo\n\nhalf')
  await run('one\ntwo\n\n')
  await appendFile(from, ' of it\nfünf\n')
  await run('one\ntwo\n\nhalf of it\nfünf\n')
  await rm(folder, { recursive: true })
})

test('records go through the transforms of a connector when their predicates match', async () => {
  const sink = collector()
  await using worker = await TestWorker.start({
    connectors: [counter, sink],
    worker: { 'value.converter.schemas.enable': 'false' }
  })
  await worker.herder.put({
    name: 'numbers',
    'connector.class': 'counter',
    topic: 'numbers',
    until: '3',
    transforms: 'drop,route',
    'transforms.drop.type': 'org.apache.kafka.connect.transforms.ReplaceField$Value',
    'transforms.drop.exclude': 'text',
    'transforms.route.type': 'org.apache.kafka.connect.transforms.RegexRouter',
    'transforms.route.regex': '(.*)',
    'transforms.route.replacement': 'routed-$1',
    'transforms.route.predicate': 'isNumbers',
    predicates: 'isNumbers',
    'predicates.isNumbers.type': 'org.apache.kafka.connect.transforms.predicates.TopicNameMatches',
    'predicates.isNumbers.pattern': 'num.*'
  })
  await worker.herder.put({ name: 'all', 'connector.class': 'collector', topics: 'routed-numbers' })
  await eventually(() => assert.deepEqual(sink.values, [{ n: 1 }, { n: 2 }, { n: 3 }]))
})

test('a busy sink gets the same records again, and none is skipped', async () => {
  const sink = collector(2)
  await using worker = await TestWorker.start({ connectors: [counter, sink] })
  await worker.herder.put({ name: 'numbers', 'connector.class': 'counter', topic: 'numbers', until: '12' })
  await worker.herder.put({ name: 'all', 'connector.class': 'collector', topics: 'numbers' })
  await eventually(() =>
    assert.deepEqual(
      sink.values.map((value) => (value as { n: number }).n),
      [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]
    )
  )
  await eventually(async () => assert.equal((await worker.herder.connectorOffsets('all'))[0]?.offset?.kafka_offset, 12))
})

test('an unreadable record stops the task; when tolerated, it goes to the dead letter queue with the reason', async () => {
  const sink = collector()
  await using worker = await TestWorker.start({
    connectors: [sink],
    worker: { 'value.converter.schemas.enable': 'false' }
  })
  const { kafka, herder } = worker
  const producer = kafka.producer()
  for (const value of ['{"n":1}', 'no json', '{"n":13}', '{"n":2}']) await producer.send('mixed', { value })
  await herder.put({ name: 'strict', 'connector.class': 'collector', topics: 'mixed' })
  await eventually(() => assert.equal(herder.get('strict').taskState(0), 'FAILED'))
  assert.match(String(herder.get('strict').tasks[0].error), /Tolerance exceeded/)
  assert.equal((await herder.connectorOffsets('strict')).length, 0, 'nothing counts as delivered')
  sink.values.length = 0
  await herder.put({
    name: 'tolerant',
    'connector.class': 'collector',
    topics: 'mixed',
    'errors.tolerance': 'all',
    'errors.deadletterqueue.topic.name': 'letters',
    'errors.deadletterqueue.context.headers.enable': 'true'
  })
  await eventually(() => assert.deepEqual(sink.values, [{ n: 1 }, { n: 2 }]))
  const consumer = kafka.consumer({ groupId: 'reader', autoOffsetReset: 'earliest' })
  consumer.subscribe(['letters'])
  const letters: [string, string, string][] = []
  await eventually(async () => {
    for (const { rawValue, headers } of await consumer.poll({ timeoutMs: 100 })) {
      const header = (name: string) => String(headers.find(({ key }) => key === `__connect.errors.${name}`)?.value)
      letters.push([String(rawValue), header('stage'), header('offset')])
    }
    assert.deepEqual(letters, [
      ['no json', 'VALUE_CONVERTER', '1'],
      ['{"n":13}', 'TASK_PUT', '2']
    ])
  })
})

test('topics are created with the settings of their group', async () => {
  await using worker = await TestWorker.start({ connectors: [counter] })
  await worker.herder.put({
    name: 'numbers',
    'connector.class': 'counter',
    topic: 'compact-numbers',
    until: '1',
    'topic.creation.default.partitions': '2',
    'topic.creation.default.replication.factor': '1',
    'topic.creation.groups': 'compacted',
    'topic.creation.compacted.include': 'compact-.*',
    'topic.creation.compacted.partitions': '3',
    'topic.creation.compacted.cleanup.policy': 'compact'
  })
  const admin = worker.kafka.admin()
  await eventually(async () =>
    assert.equal((await admin.describeTopics(['compact-numbers'])).get('compact-numbers')?.partitions.length, 3)
  )
  const [[, configs]] = await admin.describeConfigs([{ type: 'TOPIC', name: 'compact-numbers' }])
  assert.equal(configs.entries.get('cleanup.policy')?.value, 'compact')
})
