// The offsets that a sink task commits while its sink holds records, retries or fails.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RetriableError, type Sink } from '@odradek/connect'
import { startKafka } from 'odradek'
import { eventually, TestWorker } from '../../packages/services/connect/test/support/test-worker.ts'

const PATIENCE_MS = 40_000

/** Runs the sink on a topic with three records. */
async function start(sink: Sink) {
  const broker = await startKafka({ topics: ['t'] })
  const worker = await TestWorker.start({
    bootstrapServers: broker.bootstrapServers,
    worker: { 'value.converter': 'StringConverter', 'consumer.heartbeat.interval.ms': '100' },
    connectors: [{ type: 'sink', name: 'test', version: '1', open: () => sink }]
  })
  const producer = worker.kafka.producer()
  for (const value of ['a', 'b', 'c']) await producer.send('t', { value })
  await worker.request('PUT', '/connectors/c/config', { 'connector.class': 'test', topics: 't' })
  const get = async (path: string) => JSON.stringify((await worker.request('GET', `/connectors/c/${path}`)).body)
  return {
    broker,
    kafka: worker.kafka,
    shows: (path: string, text: RegExp) => eventually(async () => assert.match(await get(path), text), PATIENCE_MS),
    [Symbol.asyncDispose]: () => worker[Symbol.asyncDispose]().then(() => broker.close())
  }
}

test('held records are committed only after the sink releases them, even when a commit is refused first', async () => {
  let held: number | undefined = 1
  await using running = await start({ write: () => undefined, heldFrom: () => held })
  await running.shows('offsets', /"kafka_offset":1/)
  running.broker.inject('OffsetCommit', { error: 'INVALID_COMMIT_OFFSET_SIZE', times: 2 })
  held = undefined
  await running.shows('offsets', /"kafka_offset":3/)
  await running.shows('status', /"id":0,"state":"RUNNING"|"state":"RUNNING"[^}]*"id":0/)
})

test('records that wait for a retry are dropped when their partition is revoked', async () => {
  const written: unknown[] = []
  const refused = Promise.withResolvers<void>()
  let isReleased = false
  await using running = await start({
    write: (records) => {
      refused.resolve()
      if (!isReleased) throw new RetriableError('away')
      written.push(...records.map(({ value }) => value))
    },
    release: () => {
      isReleased = true
    }
  })
  await refused.promise
  await running.kafka.admin().createTopics(['other'])
  const other = running.kafka.consumer({ groupId: 'connect-c' })
  other.subscribe(['other'])
  await eventually(() => other.poll(100).then(() => assert.equal(other.assignment().length, 1)), PATIENCE_MS)
  await running.kafka.producer().send('t', { value: 'd' })
  await running.shows('offsets', /"kafka_offset":4/)
  assert.deepEqual(written, ['a', 'b', 'c', 'd'])
})

test('records are not committed after their flush has failed', async () => {
  let flushes = 0
  await using running = await start({ write: () => undefined, flush: () => assert.ok(flushes++ > 0) })
  await running.shows('status', /FAILED/)
  await running.shows('offsets', /"offsets":\[\]/)
})
