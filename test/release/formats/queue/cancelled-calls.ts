// The id of a call whose batch was cancelled while it was adding jobs. In a HELD record, and in a list of ids.
import assert from 'node:assert/strict'
import { CALL_ID } from '@odradek/queue/internal'
import { archived } from '../archive.ts'
import { startNode } from '../test-node.ts'

const NAMES = ['held', 'listed']
const DELAYED = { delayMs: 3_600_000 }

const toJob = (callId: string) => ({ value: callId, batch: 'doc', [CALL_ID]: callId, ...DELAYED })

export const cancelledCalls = archived({
  name: 'cancelled-calls',
  title: 'the rest of a cancelled call is dropped, and another call adds to the same batch',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    for (const name of NAMES) {
      await using queue = node.kafka.queue<string>(name, { partitions: 1 })
      await queue.addMany([toJob('cancelled')])
      await queue.cancel({ batch: 'doc' })
    }

    // The deletion removes the cancellation, and writes a new list because a job is held.
    const partition = { topic: 'listed.jobs', partition: 0 }
    const [end] = (await node.admin.listOffsets([{ ...partition, spec: 'latest' }])).values()
    await node.kafka.queue<string>('listed').add('other', { id: 'a', ...DELAYED })
    await node.admin.deleteRecords([{ ...partition, beforeOffset: end.offset }])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    for (const name of NAMES) {
      await using queue = node.kafka.queue<string>(name)
      for (const callId of ['cancelled', 'new']) await queue.addMany([toJob(callId)])
      const values = (await queue.listDelayed({ batch: 'doc' })).map(({ value }) => value)
      assert.deepEqual(values, ['new'])
    }
  }
})
