// `run` with large, uneven backlogs, of which some wait behind a record that keeps failing.
import assert from 'node:assert/strict'
import { FetchResponse, iterateBatches } from '@odradek/protocol'
import type { ConsumerRecord } from '../../../src/index.ts'
import { type Application, scenariosOn } from '../../support/application.ts'

const POLL_RECORDS = 50
const BATCH_RECORDS = 40
const BATCH_BYTES = 4000
const FETCH_WAIT_MS = 100
/** Longer than a fetch, so that a handler which waits for one is rare. */
const WORK_MS = 200

/** Writes records with these keys, in batches of which a fetch takes one for each partition. */
async function write({ cluster }: Application, logs: readonly string[][]): Promise<void> {
  await cluster.createTopics({ a: logs.length })
  const producer = cluster.kafka.producer()
  for (const [partition, keys] of logs.entries()) {
    const records = keys.map((key) => ({ partition, key, value: Buffer.alloc(80) }))
    while (records.length > 0) await producer.sendBatch('a', records.splice(0, BATCH_RECORDS))
  }
}

/** Returns the offsets up to which each partition has been fetched. */
function watchFetches({ wire }: Application, partitionCount: number): number[] {
  const fetched = new Array<number>(partitionCount).fill(0)
  wire.rewrite(FetchResponse, ({ responses }) => {
    for (const { partitionIndex, records } of responses.flatMap(({ partitions }) => partitions)) {
      for (const batch of iterateBatches(records ?? Buffer.alloc(0))) fetched[partitionIndex] = batch.lastOffset + 1
    }
    return undefined
  })
  return fetched
}

async function workOff(application: Application, seed: number): Promise<void> {
  const { cluster } = application
  const { sim } = cluster
  const random = sim.prng.fork(`backlogs ${seed}`)
  const by = seed % 2 === 0 ? 'key' : 'partition'
  const stuckCount = seed % 3
  const max = stuckCount + 2 + random.below(5)
  const logs = Array.from({ length: 4 + random.below(6) }, (_, partition) => {
    const [length, keyCount] = partition < stuckCount ? [400, 1] : [random.pick([3, 90, 400]), random.pick([1, 30])]
    return Array.from({ length }, () => `k${random.below(keyCount)}`)
  })
  await write(application, logs)
  const fetched = watchFetches(application, logs.length)
  const consumer = application.kafka.consumer({
    autoOffsetReset: 'none',
    maxPollRecords: POLL_RECORDS,
    maxPartitionFetchBytes: BATCH_BYTES,
    prefetchBytes: 2 * BATCH_BYTES,
    fetchMaxWaitMs: FETCH_WAIT_MS
  })
  consumer.assign(logs.map((_, partition) => ({ topic: 'a', partition })))
  for (const partition of consumer.assignment()) consumer.seek(partition, 0)

  const left = logs.map((log) => new Set(log.keys()))
  const busy = logs.map(() => 0)
  const handle = async ({ partition, offset }: ConsumerRecord, { attempt }: { attempt: number }): Promise<void> => {
    const first = left[partition]
      .values()
      .find((at) => by === 'partition' || logs[partition][at] === logs[partition][offset])
    if (first !== offset) sim.fail(new Error(`offset ${offset} of ${partition} comes in place of ${first}`))
    if (attempt === 1) busy[partition]++
    if (partition < stuckCount && left.slice(stuckCount).some(({ size }) => size > 0)) throw new Error('not now')
    const workMs = partition < stuckCount ? 1 : random.below(WORK_MS)
    await cluster.sleep(workMs)
    busy[partition]--
    left[partition].delete(offset)
  }
  const stop = new AbortController()
  const retry = { retries: 1000, delayMs: () => 10 * WORK_MS }
  const run = consumer.run(undefined, handle, { concurrency: { by, max }, retry, signal: stop.signal })
  for (let idleCount = 0; left.some(({ size }) => size > 0); await cluster.sleep(WORK_MS / 2)) {
    const running = busy.reduce((sum, count) => sum + count)
    idleCount = running < max && left.some(({ size }, at) => size > 0 && busy[at] === 0) ? idleCount + 1 : 0
    assert.ok(running <= max && idleCount < 4, `${running} of ${max} handlers run: ${busy}`)
    for (const { partition, offset } of consumer.consumedOffsets()) {
      const { length } = logs[partition]
      assert.equal(offset, Math.min(length, ...left[partition]), 'the offset to commit')
      const heldCount = fetched[partition] - (length - left[partition].size)
      assert.ok(heldCount <= max + POLL_RECORDS + 2 * BATCH_RECORDS, `${heldCount} records are in memory`)
    }
  }
  stop.abort()
  await run
}

const scenario = scenariosOn({})
for (let seed = 1; seed <= 6; seed++) {
  scenario(`no handler idles while another partition has a record for it (seed ${seed})`, (application) =>
    workOff(application, seed)
  )
}
