// One partition with a backlog beside an idle one, for which the broker waits.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import type { Consumer } from '../../../src/index.ts'

const BACKLOG = 20
const [busy, idle] = [0, 1].map((partition) => ({ topic: 'a', partition }))

/** Each fetch brings one record, which fills the buffer of its partition. */
function scenario(name: string, run: (consumer: Consumer, cluster: SimulatedCluster) => Promise<void>): void {
  test(name, () =>
    withCluster({ topics: { a: 2 } }, async (cluster) => {
      const producer = cluster.kafka.producer()
      for (let count = 0; count < BACKLOG; count++) await producer.send('a', { partition: 0, value: 'x'.repeat(2000) })

      const kafka = cluster.connect(cluster.machine('reader').world)
      const consumer = kafka.consumer({ maxPartitionFetchBytes: 1000, autoOffsetReset: 'earliest' })
      consumer.assign([busy, idle])
      await run(consumer, cluster)
    })
  )
}

for (const pauses of [false, true]) {
  const occasion = pauses ? 'reader pauses it for each record' : 'buffer is full'

  scenario(`a backlog does not wait for an idle partition when its ${occasion}`, async (consumer, cluster) => {
    let seen = (await consumer.poll(2000)).count
    const startMs = cluster.sim.nowMs

    while (seen < BACKLOG) {
      if (pauses) consumer.pause([busy])
      await cluster.sleep(10)
      if (pauses) consumer.resume([busy])
      seen += (await consumer.poll(2000)).count
    }
    assert.ok(cluster.sim.nowMs - startMs < BACKLOG * 20, `${cluster.sim.nowMs - startMs} ms`)
  })
}

scenario(
  'the idle partition is fetched with the usual wait again while the reader takes long',
  async (consumer, cluster) => {
    await consumer.poll(2000)
    await cluster.sleep(5_000)

    const fetches = cluster.inject('Fetch', {})
    await cluster.sleep(5_000)
    assert.ok(fetches.count <= 11, `${fetches.count} fetches`)
  }
)
