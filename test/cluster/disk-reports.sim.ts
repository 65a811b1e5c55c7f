// Bug reports of Apache Kafka about lost or wrong records on disks and in replication, replayed.
import assert from 'node:assert/strict'
import { DeleteTopicsRequest, encodeBatch } from '@odradek/protocol'
import { type Incident, incident, ORDERS } from './incident.ts'

const UNCLEAN = { 'unclean.leader.election.enable': 'true' }

incident('a replica that started anew leads with its high watermark (KAFKA-9491)', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]], UNCLEAN)
  await steps.commit(['a'])
  await steps.stop(2)
  await steps.commit(['b', 'c'])
  steps.replica(1)?.log.advanceLogStartOffset(3)
  await steps.start(2)
  await steps.until(() => steps.replica(2)?.log.logEndOffset === 3)
  await steps.kill(1)
  const { log } = await steps.leader()
  assert.deepEqual([log.logStartOffset, log.highWatermark, log.logEndOffset], [3, 3, 3])
  await steps.commit(['d'])
  await steps.start(1)
  await steps.until(() => steps.state().isr.length === 2 && steps.replica(1)?.highWatermark === 4)
})

incident('elections without records leave no follower stuck (KAFKA-10706)', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]], UNCLEAN)
  await steps.commit(['a'])
  await steps.stop(2)
  for (const [leader, next] of [
    [1, 2],
    [2, 1],
    [1, 2]
  ]) {
    await steps.stop(leader)
    await steps.start(next)
    await steps.leader()
  }
  await steps.commit(['b'])
  await steps.start(1)
  await steps.assertInSync([1, 2], 2)
})

/** The topic gets another id and as many other records while broker 2 is down. */
async function recreate(steps: Incident): Promise<void> {
  await steps.call('deleteTopics', DeleteTopicsRequest.create({ topicNames: [ORDERS], timeoutMs: 5_000 }))
  await steps.create([[1, 2]])
  await steps.commit(['new'])
  await steps.start(2)
  await steps.assertInSync([1, 2], 1)
}

incident('a stopped broker drops the log of a recreated topic (KAFKA-14616)', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]])
  await steps.commit(['old'])
  await steps.stop(2)
  await recreate(steps)
})

for (const isAdopted of [true, false])
  incident(
    `a log without partition.metadata is not taken for a recreated topic (KAFKA-16814, ${isAdopted ? 'later' : 'at once'})`,
    { brokers: 2 },
    async (steps) => {
      await steps.create([[1, 2]])
      await steps.commit(['old'])
      await (isAdopted ? steps.stop(2) : steps.kill(2))
      steps.storage(2).image.unlink('/data/orders-0/partition.metadata')
      if (isAdopted) {
        await steps.start(2)
        await steps.assertInSync([1, 2], 1)
        await steps.stop(2)
      }
      await recreate(steps)
    }
  )

incident('the last in-sync replica keeps a log without partition.metadata', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]])
  await steps.commit(['a'])
  await steps.kill(2)
  await steps.commit(['b'])
  await steps.kill(1)
  steps.storage(1).image.unlink('/data/orders-0/partition.metadata')
  await steps.start(1)
  await steps.start(2)
  await steps.assertInSync([1, 2], 2)
})

incident('an in-sync follower keeps its producers when all records are deleted', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]])
  const leader = await steps.leader()
  const batch = encodeBatch({
    records: [{ value: 'a' }],
    timestamp: 1,
    producerId: 7,
    producerEpoch: 0,
    baseSequence: 0
  })
  assert.equal(leader.append(batch, { origin: 'client', now: 1 }).errorCode, 0)
  await steps.assertInSync([1, 2], 1)
  leader.log.advanceLogStartOffset(1)
  await steps.commit(['b'])
  await steps.until(() => steps.replica(2)?.log.logStartOffset === 1)
  assert.equal(steps.replica(2)?.log.activeProducers().length, 1)
})
