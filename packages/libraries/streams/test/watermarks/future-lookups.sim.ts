// A task with a punctuator holds its table's rows for the watermark, while a record from the future is not held.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withCluster } from '@odradek/testkit/cluster'
import { KafkaStreams, type ProcessorContext, StreamsBuilder } from '../../src/index.ts'
import { text } from '../simulated.ts'

const createTimer = () => ({
  init: (context: ProcessorContext) => void context.schedule(1000, 'STREAM_TIME', () => {}),
  process() {}
})

for (const leads of [[600_000], [600_000, 0], [0, 600_000]]) {
  test(`a record from the future finds the earlier rows of a table, in a backlog with the leads ${leads}`, () =>
    withCluster({ topics: { visits: 1, users: 1, out: 1 } }, async (cluster) => {
      const { world } = cluster.machine('app')
      const nowMs = Math.floor(world.clock.now())
      await using producer = cluster.kafka.producer()
      await producer.send('users', { key: 'ann', value: 'Ann', timestamp: nowMs - 60_000 })
      for (const leadMs of leads) await producer.send('visits', { key: 'ann', value: '/', timestamp: nowMs + leadMs })

      const builder = new StreamsBuilder()
      const visits = builder.stream('visits', text).repartition({ name: 'again', ...text })
      visits.process(createTimer)
      visits
        .leftJoin(builder.table('users', { ...text, store: 'users' }), (_, name) => name ?? 'nobody')
        .to('out', text)
      await using streams = new KafkaStreams(builder.build(), { applicationId: 'app', brokers: cluster.brokers, world })
      await streams.start()
      await cluster.until(async () => (await cluster.values('out')).length === leads.length, 20_000)
      assert.deepEqual(new Set(await cluster.values('out')), new Set(['Ann']))
    }))
}
