// The bytes that a replay of many partitions downloads.
import assert from 'node:assert/strict'
import { encodeBatch, FetchRequest, FetchResponse, iterateBatches } from '@odradek/protocol'
import { ORDERS } from '../cluster/incident.ts'
import { tieredIncident } from './tiered-incident.ts'

const PARTITIONS = 120
const BATCHES = 40
// As with the defaults, the largest chunks of all partitions are twice the cache.
const settings = { 'odradek.remote.cache.bytes': String(128 * 1024) }

tieredIncident('a replay of 120 partitions downloads at most 1.2 times their bytes', { settings }, async (steps) => {
  const all = Array.from({ length: PARTITIONS }, (_, partition) => partition)
  await steps.create(
    all.map(() => [1]),
    { 'remote.storage.enable': 'true', 'local.retention.ms': '1' }
  )
  let storedBytes = 0
  for (const partition of all) {
    const leader = await steps.leader(partition)
    for (let count = 0; count < BATCHES; count++)
      leader.append(encodeBatch({ records: [{ value: Buffer.alloc(50) }], timestamp: 1 }), { origin: 'client', now: 1 })
    storedBytes += leader.log.sizeInBytes
  }
  await steps.until(() => all.every((partition) => steps.replica(1, partition)?.log.localLogStartOffset === BATCHES))
  for (const partitionMaxBytes of [130, 1_000]) {
    steps.store.fetchedBytes = 0
    const offsets = new Map(all.map((partition) => [partition, 0]))
    await steps.ask(1, async (client) => {
      while (offsets.size > 0) {
        const partitions = Array.from(offsets, ([partition, fetchOffset]) => ({
          partition,
          fetchOffset,
          partitionMaxBytes
        }))
        const request = { maxWaitMs: 100, minBytes: 1, topics: [{ topic: ORDERS, partitions }] }
        const { responses } = await client.request(FetchRequest, FetchResponse, 12, request)
        for (const { partitionIndex, records } of responses[0].partitions) {
          const next = iterateBatches(records ?? Buffer.alloc(0)).at(-1)?.nextOffset
          // Like Java's consumer, this one puts a partition that had records last.
          if (next !== undefined && offsets.delete(partitionIndex) && next < BATCHES) offsets.set(partitionIndex, next)
        }
        await new Promise<void>((resolve) => void steps.cluster.sim.node('consumer').world.timers.schedule(30, resolve))
      }
    })
    const ratio = steps.store.fetchedBytes / storedBytes
    assert.ok(ratio > 0.7 && ratio <= 1.2, `${ratio} times with fetches of ${partitionMaxBytes} bytes`)
  }
})
