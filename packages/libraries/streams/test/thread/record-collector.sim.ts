// What a thread writes and commits after its records were refused, or its transaction was given up.
import assert from 'node:assert/strict'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import type { TurnBudget } from '@odradek/world'
import type { StreamsOptions } from '../../src/index.ts'
import { RecordCollector } from '../../src/thread/record-collector.ts'
import { createHost, IN_0, scenario, signal } from './support.ts'

const TOPICS = { in: 1, out: 1 }
const OFFSETS = [{ ...IN_0, offset: 1, metadata: '' }]
const EXACTLY_ONCE = { processingGuarantee: 'exactly_once_v2' } as const

/** Its consumer joins the group only with `join`. */
async function start(cluster: SimulatedCluster, given: StreamsOptions = {}, turnBudget?: TurnBudget) {
  const { kafka, world, options } = createHost(cluster, given)
  const collector = new RecordCollector(
    { kafka, world: { ...world, turnBudget }, options, outputs: new Map(), cachedBytes: () => 0 },
    given.processingGuarantee && 't'
  )
  await collector.start()
  const consumer = kafka.consumer({ groupId: 'app', enableAutoCommit: false })

  const send = (value: string, topic = 'out'): void =>
    collector.send({ topic, key: null, value: Buffer.from(value), timestamp: 1, headers: [] })
  const commit = (offsets = OFFSETS) => collector.commit(offsets, consumer, signal)
  const join = async (): Promise<void> => {
    consumer.subscribe(['in'])
    while (consumer.assignment().length === 0) await consumer.poll(100)
  }
  return { collector, send, commit, join }
}

scenario('after a refused result no offset is committed, and no record follows', TOPICS, async (cluster) => {
  const { collector, send, commit } = await start(cluster)
  cluster.inject('Produce', { error: 'MESSAGE_TOO_LARGE', times: 1 })
  send('refused')
  await assert.rejects(commit(), { code: 'MESSAGE_TOO_LARGE' })

  send('later')
  await assert.rejects(collector.drain(), { code: 'MESSAGE_TOO_LARGE' })
  await cluster.sleep(1000)
  const [{ offsets }] = (await cluster.admin.listConsumerGroupOffsets(['app'])).values()
  assert.equal(offsets.size, 0)
  assert.deepEqual(await cluster.values('out'), [])
})

scenario(
  'onRecordFailure may skip a refused result, but no record of a changelog, and none for missing permissions',
  { ...TOPICS, 'app-counts-changelog': 1, 'other-counts-changelog': 1 },
  async (cluster) => {
    const rows = [
      ['out', 'MESSAGE_TOO_LARGE', /^true$/],
      ['app-counts-changelog', 'MESSAGE_TOO_LARGE', /could not be written/],
      ['other-counts-changelog', 'MESSAGE_TOO_LARGE', /^true$/],
      ['out', 'SASL_AUTHENTICATION_FAILED', /SASL/],
      ['out', 'TOPIC_AUTHORIZATION_FAILED', /TOPIC_AUTHORIZATION_FAILED/]
    ] as const
    for (const [topic, error, outcome] of rows) {
      const { send, commit } = await start(cluster, { onRecordFailure: () => 'continue' })
      cluster.inject('Produce', { error, times: 1 })
      send('refused', topic)
      assert.match(await commit().then(String, String), outcome, `${error} for ${topic}`)
    }
  }
)

scenario('a commit yields between its records when the time slice is over', TOPICS, async (cluster) => {
  let yieldCount = 0
  const nextSlice = (): Promise<void> => {
    yieldCount++
    return cluster.sleep(1)
  }
  const turnBudget = { isSpent: () => true, isSpentSampled: () => true, nextSlice }
  const { send, commit, join } = await start(cluster, EXACTLY_ONCE, turnBudget)
  await join()
  const values = [...'abcde']
  for (const value of values) send(value)
  await commit()

  assert.equal(yieldCount, values.length)
  assert.deepEqual(await cluster.values('out'), values)
})

scenario('a transaction needs a generation and an offset, and a reset forgets its records', TOPICS, async (cluster) => {
  const { collector, send, commit, join } = await start(cluster, EXACTLY_ONCE)
  send('without a generation')
  await assert.rejects(commit(), { code: 'UNKNOWN_MEMBER_ID' })

  await join()
  await assert.rejects(commit([]), { code: 'UNKNOWN_MEMBER_ID' })
  await cluster.until(() => collector.writtenOffset('out', 0) === 1)

  send('waiting')
  await collector.reset()
  assert.equal(collector.hasRecords, false)
  assert.equal(collector.writtenOffset('out', 0), 0)

  send('committed')
  await commit()
  await cluster.sleep(200)
  assert.deepEqual(await cluster.values('out'), ['committed'])
})

scenario(
  'held records ask for a commit by their size, and begin their transaction at twice that',
  TOPICS,
  async (cluster) => {
    const { collector } = await start(cluster, EXACTLY_ONCE)
    // The producer refuses these as too large, which shows that it has got them.
    const headers = [{ key: 'h', value: Buffer.alloc(2_000_000) }]
    const sendAll = async (count: number): Promise<void> => {
      for (let at = 0; at < count; at++) collector.send({ topic: 'out', key: null, value: null, timestamp: 1, headers })
      await collector.drain()
    }

    await sendAll(15)
    assert.equal(collector.wantsCommit, false)
    await sendAll(1)
    assert.equal(collector.wantsCommit, true, 'headers count too')
    await collector.reset()
    assert.equal(collector.wantsCommit, false)

    await sendAll(31)
    await cluster.sleep(100)
    await collector.drain()
    await assert.rejects(
      sendAll(1)
        .then(() => cluster.sleep(100))
        .then(() => collector.drain()),
      /large/i
    )
  }
)
