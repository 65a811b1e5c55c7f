// The work of a queue's leader for counts, lists, lookups, lag and metrics, measured in visits of its table's entries
// and in bytes read from the log.
// Runs alone
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PartitionLog } from '@odradek/storage'
import { simulateKafka } from 'odradek'
import { HeldRecords } from '../../packages/node/broker/src/queue/delivery/held-records.ts'

const HOUR_MS = 3_600_000
const work = { visits: 0, bytes: 0 }

const { add } = HeldRecords.prototype
HeldRecords.prototype.add = function (group) {
  const watched = new Proxy(group, {
    get(target, name) {
      work.visits++
      return Reflect.get(target, name)
    }
  })
  add.call(this, watched)
}
const { read } = PartitionLog.prototype
PartitionLog.prototype.read = async function (...args) {
  const result = await read.apply(this, args)
  if (this.name === 'imports.jobs-0') work.bytes += result.sizeInBytes
  return result
}

test('the work of each call does not grow with the held jobs', () =>
  simulateKafka({ brokers: 1, config: { 'share.coordinator.state.topic.num.partitions': 1 } }, async (cluster) => {
    await using kafka = cluster.kafka()
    const queue = kafka.queue<number>('imports', { limits: { concurrencyPerGroup: 5 } })
    const admin = kafka.admin()
    await queue.setUp()
    await queue.pause()
    void queue.work(() => assert.fail('the queue is paused'))
    await queue.schedule('tick', 0, { everyMs: HOUR_MS })
    await queue.addMany([0, 1, 2].map((value) => ({ value, group: 'small', batch: 'doc', id: `page-${value}` })))
    await cluster.sleep(10_000)

    const addJobs = (first: number, length: number) => {
      const values = Array.from({ length }, (_, at) => first + at)
      const pickGroup = (value: number) => (value % 4 < 2 ? 'large' : `tenant-${value}`)
      return queue.addMany(values.map((value) => ({ value, group: pickGroup(value), delayMs: (value % 2) * HOUR_MS })))
    }
    const calls = {
      counts: () => queue.counts({ retrying: true }),
      breakdown: () => queue.counts({ breakdown: true }),
      countsOfGroup: () => queue.counts({ group: 'large' }),
      countsOfBatch: () => queue.counts({ group: 'small', batch: 'doc' }),
      waiting: async () => queue.listWaiting({ limit: 5, after: (await queue.listWaiting({ limit: 5 })).next }),
      delayed: () => queue.listDelayed({ limit: 5 }),
      waitingOfGroup: () => queue.listWaiting({ group: 'large', limit: 5 }),
      byId: () => queue.listWaiting({ id: 'page-1' }),
      schedules: () => queue.listSchedules(),
      lag: () => admin.listShareGroupOffsets(['imports.jobs']),
      cleanup: () => admin.describeBacklog('imports.jobs', { groupId: 'imports.jobs', isQueue: true })
    }
    const measure = async () => {
      const costs = new Map<string, typeof work>()
      for (const [name, call] of Object.entries(calls)) {
        // The first call also pays for the records that have been appended since the last one.
        await call()
        Object.assign(work, { visits: 0, bytes: 0 })
        await call()
        costs.set(name, { ...work })
      }
      return costs
    }

    await addJobs(0, 200)
    const small = await measure()
    await addJobs(200, 9800)
    assert.partialDeepStrictEqual(await queue.counts(), { waiting: 5003, delayed: 5000 })

    assert.ok((small.get('waiting')?.bytes ?? 0) > 0 && (small.get('counts')?.visits ?? 0) > 0, 'the work is observed')
    for (const [name, { visits, bytes }] of await measure()) {
      assert.ok(visits <= 2 * (small.get(name)?.visits ?? 0) + 50, `${name} visits ${visits} entries`)
      // A read takes at least a whole batch of the log, and up to 256 KB. The log has 2 MB.
      assert.ok(bytes <= (small.get(name)?.bytes ? 600_000 : 0), `${name} reads ${bytes} bytes`)
    }
  }))
