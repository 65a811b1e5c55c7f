// A backlog of records that compress so well that one small response holds all of them.
import assert from 'node:assert/strict'
import type { Consumer, ConsumerRecord } from '../../../src/index.ts'
import { type Application, scenariosOn } from '../../support/application.ts'

const scenario = scenariosOn({})
const RECORDS = 50
/** 32 MiB, and one more batch for each partition. */
const DECODED_MAX = 34 + 2
const value = Buffer.alloc(1_000_000)

async function open({ cluster, kafka }: Application) {
  await cluster.createTopics({ a: 2 })
  await using producer = cluster.kafka.producer({ compressionType: 'zstd' })
  for (let sent = 0; sent < 2 * RECORDS; sent++) await producer.send('a', { partition: sent % 2, value })

  const counts = { decoded: 0 }
  const onConsume = <R extends Iterable<unknown>>(records: R): R => {
    counts.decoded += [...records].length
    return records
  }
  // Each partition arrives in several responses.
  const options = { groupId: 'g', autoOffsetReset: 'earliest', maxPartitionFetchBytes: 3000 } as const
  return { counts, consumer: kafka.consumer({ ...options, interceptorClasses: [{ onConsume }] }) }
}

type Handle = (record: ConsumerRecord) => Promise<void>

const readers: Record<string, (consumer: Consumer, handle: Handle) => Promise<void>> = {
  run: (consumer, handle) => consumer.run('a', handle),
  runBatch: (consumer, handle) => consumer.runBatch('a', ([record]) => handle(record)),
  async stream(consumer, handle) {
    for await (const record of consumer.stream('a')) {
      await handle(record)
      record.ack()
    }
  },
  async poll(consumer, handle) {
    consumer.subscribe('a')
    for (let count = 0; count < 2 * RECORDS;) {
      for (const record of await consumer.poll()) {
        count++
        await handle(record)
      }
    }
  }
}

for (const [name, read] of Object.entries(readers)) {
  scenario(`${name} decodes about 32 MiB ahead of its handler, and keeps the order`, async (application) => {
    const { consumer, counts } = await open(application)
    const handled: number[][] = [[], []]
    let [startedCount, aheadMax] = [0, 0]
    const reading = read(consumer, async ({ partition, offset }) => {
      handled[partition].push(offset)
      aheadMax = Math.max(aheadMax, counts.decoded - ++startedCount)
      await application.cluster.sleep(50)
    })
    while (startedCount < 2 * RECORDS) await application.cluster.sleep(100)
    await Promise.all([consumer.close(), reading])

    const offsets = [...Array(RECORDS).keys()]
    assert.deepEqual(handled, [offsets, offsets])
    assert.ok(aheadMax > 20 && aheadMax <= DECODED_MAX, `${aheadMax} records are in memory`)
  })
}

scenario("a stuck partition's large records do not stop the other partition", async (application) => {
  const { consumer } = await open(application)
  const finished = Promise.withResolvers<void>()
  const handle: Handle = async ({ partition, offset }) => {
    if (partition === 0) await finished.promise
    else if (offset === RECORDS - 1) finished.resolve()
    else await application.cluster.sleep(50)
  }
  const running = consumer.run('a', handle, { concurrency: { by: 'partition', max: 2 } })
  await finished.promise
  await Promise.all([consumer.close(), running])
})
