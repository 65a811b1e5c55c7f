// `run` with large, uneven backlogs, of which some wait behind a record that keeps failing.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConsumerSettings, consumerConfigDefinitions } from '@odradek/config'
import { ApiKey, encodeBatch, type FetchRequest } from '@odradek/protocol'
import { Consumer } from '../../../src/consumer/consumer.ts'
import type { ConsumerRecord } from '../../../src/consumer/record.ts'
import { resolveOptions } from '../../../src/options.ts'
import { FakeCluster } from '../../support/fake-cluster.ts'

const topicId = 'AAAAAAAAQACAAAAAAAAAAQ'
const POLL_RECORDS = 50
const BATCH_RECORDS = 40
const BATCH_BYTES = 4000
/** Far longer than a fetch, so that a handler which waits for one is rare. */
const WORK_MS = 2000

/** Returns the offsets that were fetched. A response has one batch for each partition, as far as its size allows. */
function serve(fake: FakeCluster, logs: readonly string[][]): number[] {
  const fetched = logs.map(() => 0)
  fake.topics.set('a', { topicId, partitions: logs.map(() => ({ leader: 1, epoch: 1 })) })
  fake.handlers.set(ApiKey.FETCH, ({ body }) => {
    const { topics, maxBytes } = body as FetchRequest
    const partitions = (topics[0]?.partitions ?? [])
      .filter(({ partition, fetchOffset }) => fetchOffset < logs[partition].length)
      .slice(0, Math.ceil(maxBytes / BATCH_BYTES))
      .map(({ partition, fetchOffset }) => {
        const keys = logs[partition].slice(fetchOffset, fetchOffset + BATCH_RECORDS)
        const records = keys.map((key) => ({ key: Buffer.from(key), value: Buffer.alloc(100), timestamp: 1 }))
        fetched[partition] = fetchOffset + keys.length
        return { partitionIndex: partition, records: encodeBatch({ baseOffset: fetchOffset, records }) }
      })
    return { responses: [{ topicId, topic: 'a', partitions }] }
  })
  return fetched
}

async function workOff(seed: number): Promise<void> {
  const fake = await FakeCluster.start([1])
  const { sim } = fake
  const random = sim.prng.fork(`backlogs ${seed}`)
  const [by, stuckCount] = [seed % 2 === 0 ? 'key' : 'partition', seed % 3] as const
  const max = stuckCount + 2 + random.below(5)
  const logs = Array.from({ length: 4 + random.below(6) }, (_, partition) => {
    const [length, keyCount] = partition < stuckCount ? [400, 1] : [random.pick([3, 90, 400]), random.pick([1, 30])]
    return Array.from({ length }, () => `k${random.below(keyCount)}`)
  })
  const fetched = serve(fake, logs)
  const given = { autoOffsetReset: 'none', maxPollRecords: POLL_RECORDS, maxPartitionFetchBytes: BATCH_BYTES }
  const resolved = resolveOptions<ConsumerSettings>('consumer', consumerConfigDefinitions, given)
  const consumer = new Consumer({ cluster: fake.connect(), ...resolved, prefetchBytes: 2 * BATCH_BYTES })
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
    await new Promise<void>((resolve) => void sim.at(workMs, 'work', resolve))
    busy[partition]--
    left[partition].delete(offset)
  }
  const stop = new AbortController()
  const retry = { retries: 1000, delayMs: () => 20_000 }
  const run = consumer.run(undefined, handle, { concurrency: { by, max }, retry, signal: stop.signal })
  for (let idleCount = 0; left.some(({ size }) => size > 0); await sim.advance(WORK_MS / 2)) {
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
  await sim.complete(run.finally(() => consumer.close()))
}

for (let seed = 1; seed <= 6; seed++)
  test(`no handler idles while another partition has a record for it (seed ${seed})`, () => workOff(seed))
