// Acquisition locks that expire or are renewed. test/client/consumer/share-consumer.e2e.ts has these for Apache Kafka.
import assert from 'node:assert/strict'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import { type ConsumerRecord, type ShareConsumer, string, topic } from '../../src/index.ts'
import { type Application, scenariosOn } from '../support/application.ts'
import { joinShareGroup, LOCK_MS, SHARE_SETTINGS, startAtEarliest } from '../support/sharing.ts'

const scenario = scenariosOn({ topics: { a: 1 }, settings: SHARE_SETTINGS })
const EXPLICIT = { shareAcknowledgementMode: 'explicit' } as const
const FIFTY = { maxPollRecords: 50, shareAcquireMode: 'record_limit' } as const
const TEXTS = topic('a', { key: string(), value: string() })

/** The values of the records are their offsets. */
async function prepare(application: Application, { count, lockMs }: { count: number; lockMs: number }): Promise<void> {
  await startAtEarliest(application)
  const ops = [{ name: 'share.record.lock.duration.ms', value: lockMs }]
  await application.cluster.admin.incrementalAlterConfigs([{ type: 'GROUP', name: 'g', ops }])
  await application.fill({ topic: 'a', partition: 0 }, count, '')
}

async function take(consumer: ShareConsumer): Promise<ConsumerRecord[]> {
  const records = await consumer.poll(2 * LOCK_MS)
  assert.ok(!records.isEmpty, 'no records')
  return records.toArray()
}

scenario('a late acknowledgement fails, and its record is delivered again', async (application) => {
  await prepare(application, { count: 1, lockMs: LOCK_MS })
  await using consumer = joinShareGroup(application, EXPLICIT)
  const codes: unknown[] = []
  consumer.setAcknowledgementCommitCallback((_, error) => void codes.push(error?.code))
  const [late] = await take(consumer)
  {
    // Another member gets the record when the lock has expired.
    await using other = joinShareGroup(application, EXPLICIT)
    const [expired] = await take(other)
    assert.deepEqual([expired.offset, expired.deliveryCount], [0, 2])
    other.acknowledge(expired, 'release')
    await other.commitSync()
  }

  late.ack()
  assert.equal((await consumer.commitSync()).get('a-0')?.code, 'INVALID_RECORD_STATE')
  assert.deepEqual(codes, ['INVALID_RECORD_STATE'])
  const [redelivered] = await take(consumer)
  assert.deepEqual([redelivered.offset, redelivered.deliveryCount], [0, 3])
  redelivered.ack()
})

const LOSSES = [
  { when: 'at once if it is killed', lockMs: 60_000, lose: (cluster) => cluster.sim.node('lost').kill() },
  { when: 'when their locks expire', lockMs: LOCK_MS, lose: (cluster) => cluster.cutOff('lost') }
] satisfies { when: string; lockMs: number; lose(cluster: SimulatedCluster): unknown }[]

for (const { when, lockMs, lose } of LOSSES) {
  scenario(`records of a lost member go to another ${when}, and so do those of a closed one`, async (application) => {
    const { cluster } = application
    await prepare(application, { count: 200, lockMs })
    const lost = cluster.connect(cluster.sim.node('lost').world).shareConsumer({ groupId: 'g', ...FIFTY })
    lost.subscribe('a')
    const taken = await take(lost)
    const closing = joinShareGroup(application, { ...EXPLICIT, ...FIFTY })
    const given = await take(closing)
    assert.deepEqual([taken.length, given.length], [50, 50])

    // This member's session stays open, because a broker forgets all locks of a group without sessions.
    await using consumer = joinShareGroup(application)
    const seen = new Set((await take(consumer)).map(({ value }) => String(value)))
    lose(cluster)
    await closing.close()
    while (seen.size < 200) {
      for (const { value } of await take(consumer)) seen.add(String(value))
    }
  })
}

scenario(
  'a stream accepts the records it passed and releases the rest; run renews locks and releases failed records',
  async (application) => {
    const lockMs = 7000
    await prepare(application, { count: 10, lockMs })
    await using streaming = application.kafka.shareConsumer({ groupId: 'g' })
    for await (const record of streaming.stream(TEXTS)) {
      if (record.value === '4') break
      record.ack()
    }
    assert.deepEqual(streaming.subscription(), [])

    await using running = application.kafka.shareConsumer({ groupId: 'g' })
    const stop = new AbortController()
    const handled: [string, number | undefined][] = []
    let failedDelivery: number | undefined
    await running.run(
      TEXTS,
      async ({ value, deliveryCount }) => {
        if (value === '5' && failedDelivery === undefined) {
          failedDelivery = deliveryCount
          // One renewal is not enough for this time.
          await application.cluster.sleep(1.6 * lockMs)
          throw new Error('not now')
        }
        handled.push([String(value), deliveryCount])
        if (handled.length === 6) stop.abort()
      },
      { signal: stop.signal, concurrency: 3, onError: () => 'release' }
    )

    assert.deepEqual(handled.map(([value]) => value).sort(), ['4', '5', '6', '7', '8', '9'])
    const deliveries = new Map(handled)
    assert.equal(deliveries.get('4'), 2, 'the record at which the loop broke')
    // An expired lock would have counted as a further delivery.
    assert.equal(deliveries.get('5'), Number(failedDelivery) + 1, 'the released record')
  }
)
