// Held jobs on a leader whose appends take longer than a busy worker's fetch waits.
import assert from 'node:assert/strict'
import { ShareFetchResponse } from '@odradek/protocol'
import { scenario } from './ticket-states.ts'

const JOBS = 2000

scenario('a fetch waits for the jobs that are released for it, so the worker prefetches', async (application) => {
  const { kafka, cluster, wire } = application
  const queue = kafka.queue<number>('mail')
  await queue.addMany(Array.from({ length: JOBS }, (_, value) => ({ value, priority: 1 })))
  const { storage } = cluster.sim.node(cluster.brokers[0].split(':')[0])
  Object.assign(storage.conditions, { latencyMs: [15, 15], immediateWriteChance: 0, slowChance: 0 })

  let runs = 0
  const fetches = { all: 0, empty: 0 }
  wire.rewrite(ShareFetchResponse, ({ responses }) => {
    if (runs === 0 || runs === JOBS) return undefined

    const hasJobs = responses.some(({ partitions }) => partitions.some((each) => each.acquiredRecords.length > 0))
    fetches.all++
    if (!hasJobs) fetches.empty++
    return undefined
  })
  void queue.work(() => void runs++, { concurrency: 10 })
  while (runs < JOBS) await cluster.sleep(100)

  assert.ok(fetches.empty === 0 && fetches.all < JOBS / 50, JSON.stringify(fetches))
})
