// Reads up to an offset: what they return, and when they fail. The application's `default.api.timeout.ms` is 10 s.
import assert from 'node:assert/strict'
import { type ReadRange, type ReadRangesOptions, readRanges } from '../../src/consumer/read-ranges.ts'
import type { Consumer, ConsumerOptions } from '../../src/index.ts'
import { type Application, scenariosOn } from '../support/application.ts'

const scenario = scenariosOn({ topics: { t: 2 } })
const [FIRST, SECOND] = [0, 1].map((partition) => ({ topic: 't', partition }))
const TIMED_OUT = { code: 'REQUEST_TIMED_OUT', retriable: true }
/** Each fetch returns one batch. */
const SMALL_FETCHES = { maxPartitionFetchBytes: 1 }

function open({ kafka }: Application, options: ConsumerOptions = {}): Consumer {
  return kafka.consumer({ isolationLevel: 'read_committed', autoOffsetReset: 'earliest', ...options })
}

async function read(consumer: Consumer, ranges: ReadRange[], options?: ReadRangesOptions): Promise<string> {
  const records = (await Array.fromAsync(readRanges(consumer, ranges, options))).flat()
  return records
    .map(({ partition, offset }) => `${partition}:${offset}`)
    .sort()
    .join(' ')
}

/** Disposal waits for the delayed fetches, which keep their connections open. */
function delayFetches({ cluster }: Application, delayMs: number): AsyncDisposable {
  const fault = cluster.inject('Fetch', { delayMs })
  return {
    [Symbol.asyncDispose]: () => {
      fault.remove()
      return cluster.sleep(delayMs)
    }
  }
}

/** Begins a transaction with one record in the first partition. */
async function beginTransaction({ cluster }: Application) {
  const producer = cluster.kafka.producer({ transactionalId: 'writer' })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send({ ...FIRST, value: 'transactional' })
  return producer
}

scenario('each range is read from its start to its end, also by a consumer that has read before', async (app) => {
  for (const partition of [FIRST, SECOND]) await app.fill(partition, 4)
  const consumer = open(app)
  const both = [
    { ...FIRST, start: 1, end: 3 },
    { ...SECOND, start: 3, end: 4 }
  ]

  assert.equal(await read(consumer, both), '0:1 0:2 1:3')
  assert.equal(await read(consumer, both), '0:1 0:2 1:3')
  assert.equal(await read(consumer, [{ ...FIRST, start: 2, end: 2 }]), '')
  assert.equal(await read(consumer, []), '')
})

scenario(
  'a consumer can continue after a read that includes later records, even in an empty partition',
  async (app) => {
    await app.fill(FIRST, 3)
    const consumer = open(app)
    const ranges = [
      { ...FIRST, end: 1 },
      { ...SECOND, end: 0 }
    ]
    assert.equal(await read(consumer, ranges, { includesLater: true }), '0:0 0:1 0:2')

    await app.fill(FIRST, 1)
    assert.deepEqual(consumer.assignment(), [FIRST, SECOND])
    assert.equal(await read(consumer, [{ ...FIRST, end: 4 }]), '0:3')
  }
)

scenario('a range ends where its caller has lowered the end', async (app) => {
  await app.fill(FIRST, 9)
  const range = { ...FIRST, start: 0, end: 9 }
  const offsets: number[] = []
  for await (const records of readRanges(open(app, { maxPollRecords: 2 }), [range])) {
    offsets.push(...records.map(({ offset }) => offset))
    range.end = 3
  }
  assert.deepEqual(offsets, [0, 1, 2])
})

scenario('a range whose start was deleted is read from the start of the log', async (app) => {
  await app.fill(FIRST, 4)
  await app.cluster.admin.deleteRecords([{ ...FIRST, beforeOffset: 2 }])
  assert.equal(await read(open(app), [{ ...FIRST, start: 0, end: 3 }]), '0:2')
  assert.equal(await read(open(app), [{ ...FIRST, start: 0, end: 1 }]), '')
})

scenario('a slow read outlasts its timeout, even while it passes only aborted records', async (app) => {
  for (let count = 0; count < 10; count++) await (await beginTransaction(app)).abortTransaction()
  await app.fill(FIRST, 1)
  await using _slow = delayFetches(app, 1000)
  const startMs = app.nowMs

  assert.equal(await read(open(app, SMALL_FETCHES), [{ ...FIRST, start: 0, end: 21 }]), '0:20')
  assert.ok(app.nowMs - startMs > 20_000)
})

scenario("the caller's time between two polls is not a stall", async (app) => {
  await app.fill(FIRST, 1)
  await using _slow = delayFetches(app, 1000)
  const consumer = open(app)
  const counts: number[] = []
  for await (const records of readRanges(consumer, [{ ...FIRST, start: 0, end: 1 }], { timeoutMs: 100 })) {
    counts.push(records.length)
    await app.cluster.sleep(500)
  }
  assert.deepEqual([counts[0], counts.at(-1)], [0, 1])
})

scenario('a read waits for an open transaction', async (app) => {
  const producer = await beginTransaction(app)
  void app.cluster.sleep(8000).then(() => producer.commitTransaction())
  assert.equal(await read(open(app), [{ ...FIRST, start: 0, end: 1 }]), '0:0')
})

type Stall = Disposable | AsyncDisposable | undefined

const STALLS: Record<string, (app: Application) => Stall | Promise<Stall>> = {
  'a leader that does not respond': (app) => delayFetches(app, 60_000),
  'fetches that fail': ({ cluster }) => cluster.inject('Fetch', { error: 'NOT_LEADER_OR_FOLLOWER' }),
  'an unreachable cluster': ({ cluster }) => cluster.cutOff('application'),
  'a deleted topic': async ({ cluster }) => void (await cluster.admin.deleteTopics(['t'])),
  'a transaction that stays open': beginTransaction,
  'a log that is shorter than the range': () => undefined
}

for (const [cause, stall] of Object.entries(STALLS)) {
  scenario(`a read fails after its timeout with ${cause}`, async (app) => {
    await app.fill(FIRST, 1)
    await using _stall = await stall(app)
    for (const timeoutMs of [undefined, 3000]) {
      const startMs = app.nowMs
      const consumer = open(app, { allowAutoCreateTopics: false })
      await assert.rejects(read(consumer, [{ ...FIRST, start: 0, end: 2 }], { timeoutMs }), TIMED_OUT)
      const lateMs = app.nowMs - startMs - (timeoutMs ?? 10_000)
      assert.ok(lateMs >= 0 && lateMs < 1000, `${lateMs} ms late`)
    }
  })
}

scenario('a signal ends a stalled read', async (app) => {
  const controller = new AbortController()
  void app.cluster.sleep(1000).then(() => controller.abort(new Error('stopped')))
  await assert.rejects(read(open(app), [{ ...FIRST, start: 0, end: 1 }], { signal: controller.signal }), /stopped/)
})
