import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'

const JOBS = { topic: 'mail.jobs', partition: 0 }
const settings = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}

test('a trim is repeated if a former leader rejects its offset, but not forever', () =>
  withCluster({ settings }, async (cluster) => {
    const queue = cluster.connect(cluster.machine('clerk').world).queue('mail')
    await queue.addMany([{ value: 1 }, { value: 2 }])
    await cluster.admin.alterShareGroupOffsets(JOBS.topic, [{ ...JOBS, offset: 1 }])

    cluster.inject('DeleteRecords', { error: 'OFFSET_OUT_OF_RANGE', times: 12 })
    await assert.rejects(queue.trim(), { code: 'OFFSET_OUT_OF_RANGE' })
    await queue.trim()

    const [start] = (await cluster.admin.listOffsets([{ ...JOBS, spec: 'earliest' }])).values()
    assert.equal(start.offset, 1)
  }))
