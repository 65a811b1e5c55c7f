// MirrorMaker after long pauses. Both clusters keep records, offsets and transactional ids for seven days.
import assert from 'node:assert/strict'
import { EXACTLY_ONCE, type Flow, scenario } from './flow.ts'

const DAY_MS = 86_400_000
const CLEANING = {
  'log.retention.check.interval.ms': '1000',
  'log.initial.task.delay.ms': '0',
  'offsets.retention.minutes': '10080',
  'offsets.retention.check.interval.ms': '1000',
  'transaction.remove.expired.transaction.cleanup.interval.ms': '1000'
}
const SYNCING = {
  'emit.checkpoints.enabled': 'true',
  'sync.group.offsets.enabled': 'true',
  'sync.group.offsets.interval.seconds': '1'
}

async function pause({ west }: Flow, days: number): Promise<void> {
  west.sim.jumpWallClocks(days * DAY_MS)
  await west.sleep(2500)
}

for (const [mode, settings] of Object.entries({ 'at least once': {}, 'exactly once': EXACTLY_ONCE })) {
  scenario(
    `each record is copied once after 40 idle days, and after a stop of 40 days, ${mode}`,
    async (flow) => {
      await flow.createTopic('a', 'a')
      const first = await flow.start(settings)
      await flow.expectCopy('a', 'a')
      await pause(flow, 40)
      await flow.send('a', 'b')
      await flow.expectCopy('a', 'ab')
      await first.stop()

      await flow.send('a', 'c')
      await pause(flow, 40)
      await flow.start(settings)
      await flow.expectCopy('a', 'abc')
      assert.equal(await flow.problems(settings), '')
    },
    CLEANING
  )
}

scenario(
  'records that expired during a stop are reported, and a weekend loses none',
  async (flow) => {
    await flow.west.createTopics({ a: 1 })
    const send = async (value: string) => {
      await using producer = flow.west.kafka.producer()
      await producer.send('a', { value })
    }
    await send('a')
    await pause(flow, 3)
    const first = await flow.start()
    await flow.expectCopy('a', 'a')
    await first.stop()

    await send('b')
    await pause(flow, 40)
    await send('c')
    await flow.start()
    await flow.expectCopy('a', 'c')
    await flow.west.until(async () => /a-0 .*odradek.gaps.accepted.until/s.test(await flow.problems()))
  },
  CLEANING
)

scenario(
  'the offsets of an idle group are written again when they expire in the target',
  async (flow) => {
    await flow.createTopic('a', 'abc')
    await using consumer = flow.west.kafka.consumer({ groupId: 'billing' })
    consumer.subscribe(['a'])
    while (consumer.assignment().length === 0) await consumer.poll(100)
    await consumer.commitSync([{ topic: 'a', partition: 0, offset: 3 }])
    await flow.start({ ...SYNCING, 'offset.lag.max': '0' })
    const readOffset = async () => {
      const [{ offsets }] = (await flow.east.admin.listConsumerGroupOffsets(['billing'])).values()
      return offsets.get('west.a-0')?.offset
    }
    await flow.east.until(async () => (await readOffset()) === 3)

    const commits = flow.east.inject('OffsetCommit', {})
    await pause(flow, 40)
    assert.equal(commits.count, 1)
    assert.equal(await readOffset(), 3)
  },
  CLEANING
)
