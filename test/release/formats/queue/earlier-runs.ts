// What the leader stores about a retry's earlier run: its position, and whether it was postponed. In HELD records, and
// in a list of ids.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { RetryLater } from 'odradek'
import { archived } from '../archive.ts'
import { startNode } from '../test-node.ts'

const HOUR_MS = 3_600_000
const WAIT_MS = 60_000
const NAMES = ['held', 'listed']
const IDS = ['a', 'b', 'c']

export const earlierRuns = archived({
  name: 'earlier-runs',
  title: 'postponed jobs keep their positions, and can be replaced',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    for (const name of NAMES) {
      const queue = node.kafka.queue<string>(name)
      await queue.setLimits({ concurrency: 1 })
      await queue.addMany(IDS.map((id) => ({ value: id, id })))
      let runs = 0
      // The later jobs are due first.
      const working = queue.work(() => {
        throw new RetryLater({ afterMs: HOUR_MS / ++runs })
      })
      await eventually(() => assert.equal(runs, IDS.length), WAIT_MS)
      await Promise.all([queue.close(), working])
    }

    // The deletion writes a new list, and leaves the retries where they are.
    await node.admin.deleteRecords([{ topic: 'listed.jobs', partition: 0, beforeOffset: 1 }])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    await node.broker.stop()
    await node.broker.clock.advance(2 * HOUR_MS)
    await node.broker.start()

    for (const name of NAMES) {
      const queue = node.kafka.queue<string>(name)
      await queue.add('new b', { id: 'b', ifPending: 'replace' })
      const runs: string[] = []
      const working = queue.work(({ value }) => void runs.push(value))
      await eventually(() => assert.equal(runs.length, 3), WAIT_MS)
      await Promise.all([queue.close(), working])
      assert.deepEqual(runs, ['a', 'new b', 'c'])
    }
  }
})
