// A queue with pending, replaced and cancelled ids, a schedule, and a job that waits for the running one of its id.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { eventually } from '@odradek/testkit'
import { assertFields } from '@odradek/testkit/assert-fields'
import { archived } from '../archive.ts'
import { readJson, writeJson } from '../format.ts'
import { startNode } from '../test-node.ts'

const HOUR_MS = 3_600_000
const WAIT_MS = 60_000

export const jobIds = archived({
  name: 'job-ids',
  title: 'pending jobs and schedules keep their ids and times, and an id does not overlap',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<string>('sync', { partitions: 1 })
    await queue.add('first', { id: 'replaced', delayMs: HOUR_MS })
    await queue.add('second', { id: 'replaced', delayMs: HOUR_MS, ifPending: 'replace' })
    await queue.add('first', { id: 'cancelled', delayMs: HOUR_MS })
    await queue.cancel('cancelled')
    await queue.schedule('hourly', 'tick', { everyMs: HOUR_MS })
    await queue.schedule('leap', 'day', { cron: '0 9 29 2 *', timeZone: 'Europe/Berlin' })
    writeJson('schedules.json', await queue.listSchedules())

    await queue.add('first', { id: 'running' })
    const started = Promise.withResolvers<void>()
    const working = queue.work(async (_, { signal }) => {
      started.resolve()
      await once(signal, 'abort')
      signal.throwIfAborted()
    })
    await started.promise
    await queue.add('second', { id: 'running' })
    await Promise.all([queue.close({ timeoutMs: 1000 }), working])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    const queue = node.kafka.queue<string>('sync')
    assert.deepEqual(await queue.listSchedules(), readJson('schedules.json'))
    // The first job has lost its worker, so both jobs of this id wait.
    assertFields(await queue.get('running'), { isRunning: false, pending: { value: 'second' } })
    await queue.add('third', { id: 'replaced' })
    await queue.cancel('leap')

    await node.broker.stop()
    await node.broker.clock.advance(1.5 * HOUR_MS)
    await node.broker.start()
    const runs: string[] = []
    const working = queue.work(({ customId, value }) => void runs.push(`${customId} ${value}`))
    await eventually(() => assert.ok(runs.length >= 4), WAIT_MS)
    await eventually(async () => assertFields(await queue.counts(), { waiting: 0, active: 0, failed: 0 }), WAIT_MS)
    await Promise.all([queue.close(), working])
    assert.deepEqual(runs.toSorted(), ['hourly tick', 'replaced second', 'running first', 'running second'])
    assert.ok(runs.indexOf('running first') < runs.indexOf('running second'))
  }
})
