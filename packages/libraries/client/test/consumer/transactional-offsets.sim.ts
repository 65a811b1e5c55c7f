// Offsets that a `run` handler sends to a transaction while its cooperative group starts a new generation.
import assert from 'node:assert/strict'
import { type Application, scenariosOn } from '../support/application.ts'

const scenario = scenariosOn({ topics: { t: 2 } })
const PARTITIONS = [0, 1].map((partition) => ({ topic: 't', partition }))

function openMember({ kafka }: Application) {
  return kafka.consumer({
    groupId: 'g',
    partitionAssignmentStrategy: ['cooperative-sticky'],
    heartbeatIntervalMs: 300,
    enableAutoCommit: false,
    autoOffsetReset: 'earliest'
  })
}

scenario("a handler's transaction commits although a join has overtaken it", async (application) => {
  const { kafka, cluster } = application
  for (const partition of PARTITIONS) await application.fill(partition, 1)
  const consumer = openMember(application)
  const producer = kafka.producer({ transactionalId: 'first' })
  const stop = new AbortController()

  const running = consumer.run(
    't',
    async ({ topic, partition }) => {
      await producer.transaction(async (tx) => {
        const group = consumer.groupMetadata()
        void openMember(application).run('t', () => {})
        await cluster.until(() => consumer.groupMetadata().generationId > group.generationId)
        await tx.sendOffsets([{ topic, partition, offset: 1 }], group)
      })
      stop.abort()
    },
    { signal: stop.signal }
  )
  await running
  await cluster.sleep(100)
  const committed = await Promise.all(PARTITIONS.map((partition) => application.committed(partition)))
  assert.deepEqual(committed.sort(), [1, undefined])
})

scenario('earlier group metadata cannot commit a partition that has moved, even if it returns', async (application) => {
  const { kafka, cluster } = application
  const [first, second] = [openMember(application), openMember(application)]
  const producer = kafka.producer({ transactionalId: 'first' })
  void first.run('t', () => {})
  await first.ready()
  const group = first.groupMetadata()
  const commit = (partition: number) =>
    producer.transaction((tx) => tx.sendOffsets([{ topic: 't', partition, offset: 0 }], group))

  void second.run('t', () => {})
  await cluster.until(() => second.assignment().length === 1)
  const [{ partition: moved }] = second.assignment()
  await assert.rejects(commit(moved), { code: 'ILLEGAL_GENERATION' })

  await second.close()
  await cluster.until(() => first.assignment().length === 2)
  await assert.rejects(commit(moved), { code: 'ILLEGAL_GENERATION' })
  await commit(1 - moved)
})
