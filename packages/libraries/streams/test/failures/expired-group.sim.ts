// An application is paused for so long that its group expires, and its next commit arrives before its next heartbeat.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'
import { KafkaStreams, StreamsBuilder } from '../../src/index.ts'
import { text } from '../simulated.ts'

const settings = {
  'offsets.retention.minutes': '10080',
  'offsets.retention.check.interval.ms': '500',
  'group.streams.initial.rebalance.delay.ms': '0'
}
const COMMITS = [
  ['at_least_once', 'OffsetCommit'],
  ['exactly_once_v2', 'TxnOffsetCommit']
] as const

for (const groupProtocol of ['streams', 'classic'] as const) {
  for (const [processingGuarantee, api] of COMMITS) {
    test(`an application rejoins after a commit to its expired group: ${groupProtocol}, ${processingGuarantee}`, () =>
      withCluster({ topics: { in: 1, out: 1 }, settings }, async (cluster) => {
        const { admin, brokers, sim } = cluster
        const { world, errors } = cluster.machine('app')
        const builder = new StreamsBuilder()
        builder.stream('in', text).to('out', text)
        // The commit and its transaction outlast the member's session.
        const patient = { requestTimeoutMs: 120_000 }
        const clients = { consumer: patient, producer: { ...patient, transactionTimeoutMs: 600_000 } }
        const options = { applicationId: 'app', brokers, world, groupProtocol, processingGuarantee, ...clients }
        const streams = new KafkaStreams(builder.build(), { ...options, commitIntervalMs: 300 })
        await streams.start()

        const paused = cluster.before(api, async () => {
          sim.node('app').suspend()
          await cluster.until(async () => (await admin.listGroups()).length === 0)
        })
        const producer = cluster.kafka.producer()
        await producer.send('in', { key: 'k', value: 'before' })
        await paused
        await cluster.sleep(100)
        sim.node('app').resume()

        await producer.send('in', { key: 'k', value: 'after' })
        const isCommitted = async (): Promise<boolean> => {
          const [{ offsets }] = (await admin.listConsumerGroupOffsets(['app'])).values()
          return offsets.get('in-0')?.offset === 2
        }
        await Promise.race([streams.closed, cluster.until(isCommitted)])
        await streams.close()

        const repeated = processingGuarantee === 'at_least_once' ? ['before'] : []
        assert.deepEqual([await cluster.values('out'), errors], [[...repeated, 'before', 'after'], []])
      }))
  }
}
