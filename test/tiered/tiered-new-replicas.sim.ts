// The time and the bytes that a new replica of a tiered partition needs.
import assert from 'node:assert/strict'
import { CreateTopicsRequest, ErrorCode, FetchRequest, FetchResponse, iterateBatches } from '@odradek/protocol'
import { ORDERS } from '../cluster/incident.ts'
import { deleteRecords, tieredIncident } from './tiered-incident.ts'

tieredIncident(
  'the requests of a new replica wait behind no idle fetch',
  { brokers: 2, settings: { 'replica.fetch.wait.max.ms': '2500' } },
  async (steps) => {
    await steps.createTiered([1])
    await steps.write(25)
    await steps.offloaded(1)
    // The new replica shares its fetcher with this partition.
    const assignments = [{ partitionIndex: 0, brokerIds: [1, 2] }]
    const topics = [{ name: 'idle', numPartitions: -1, replicationFactor: -1, assignments }]
    await steps.call('createTopics', CreateTopicsRequest.create({ topics }))
    await steps.advance(2_000)
    await steps.reassign([1, 2])
    await steps.until(() => steps.state().isr.length === 2, 3_000)
  }
)

tieredIncident(
  'a new replica begins after the last copy even when its leader has all records locally',
  { brokers: 2, settings: { 'follower.fetch.last.tiered.offset.enable': 'true' } },
  async (steps) => {
    await steps.createTiered([1], { 'local.retention.bytes': '-1' })
    await steps.write(45)
    await steps.until(() => steps.log(1).state.copiedEndOffset === 40)
    assert.equal(await deleteRecords(steps, ORDERS, 10), ErrorCode.NONE)
    await steps.reassign([1, 2])
    await steps.until(() => steps.state().isr.length === 2)
    assert.equal(steps.log(2).localLogStartOffset, 40)
    await steps.assertServes(2, 10)
  }
)

const CLEANS = { brokers: 2, settings: { 'log.cleaner.backoff.ms': '200' } }

for (const replicas of [[1, 2], [2]]) {
  const role = replicas.length === 1 ? 'leader' : 'follower'
  tieredIncident(
    `a ${role} that has replicated a compacted log frees its disk when that is tiered`,
    CLEANS,
    async (steps) => {
      const compacted = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' }
      await steps.create([[1]], { ...compacted, 'internal.segment.bytes': '400' })
      // Compaction removes the first records of two leader epochs, and all of a third.
      for (const keys of ['aab', 'cc', 'ddce']) {
        for (const key of keys) await steps.commit([key])
        await steps.stop(1)
        await steps.start(1)
      }
      for (const key of 'afghi') await steps.commit([key])
      await steps.until(() => steps.batches(1).length === 9)
      const offsets = steps.batches(1).map((batch) => Number.parseInt(batch, 10))
      await steps.reassign(replicas)
      await steps.until(() => String(steps.state().isr.toSorted()) === String(replicas))
      // Apache Kafka and releases up to 0.8 send no epochs, so a copy of their log has those of its batches.
      const later = steps.log(2).leaderEpochs.filter(({ epoch }) => epoch > 4)
      steps.log(2).replaceEpochs([{ epoch: 0, startOffset: 2 }, { epoch: 4, startOffset: 6 }, ...later])
      const tiered = { 'cleanup.policy': 'delete', 'local.retention.bytes': '1', 'remote.storage.enable': 'true' }
      for (const [name, value] of Object.entries(tiered)) await steps.configure(name, value)
      await steps.offloaded(replicas[0])
      // A follower rolls at other offsets.
      await steps.until(() => steps.log(2).state.segmentEnd(0) > steps.log(replicas[0]).localLogStartOffset)
      for (let fetchOffset = 0; fetchOffset < 14; fetchOffset++) {
        const topics = [{ topic: ORDERS, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 }] }]
        const { responses } = await steps.ask(2, (client) =>
          client.request(FetchRequest, FetchResponse, 12, { topics })
        )
        const [batch] = iterateBatches(responses[0].partitions[0].records ?? assert.fail())
        assert.equal(
          batch.baseOffset,
          offsets.find((offset) => offset >= fetchOffset)
        )
      }
    }
  )
}
