// A queue's pause and limits belong to its cluster.
import assert from 'node:assert/strict'
import { SHARE_GROUPS, scenario } from './flow.ts'

scenario('a mirror does not copy the pause and limits of a queue', async (flow) => {
  await flow.createTopic('sms.jobs', 'x')
  await flow.west.kafka.queue('sms').setLimits({ concurrency: 3 })
  await flow.west.kafka.queue('sms').pause()

  await flow.start({ 'sync.topic.configs.interval.seconds': '1' })
  await flow.expectCopy('sms.jobs', 'x')
  await flow.west.sleep(3000)
  const { pause, concurrency } = await flow.east.kafka.queue('west.sms').limits()
  assert.deepEqual([pause, concurrency, flow.machine.warnings], [null, null, []])
})

scenario(
  'a mirror gets the last job of a batch after its parts, and no cancelled job',
  async (flow) => {
    await flow.createTopic('sms.jobs', 'x')
    const queue = flow.west.kafka.queue<string>('sms')
    for (const batch of ['kept', 'cancelled']) {
      await queue.addMany([
        { value: 'last', batch, isLast: true },
        { value: 'part', batch }
      ])
    }
    await queue.cancel({ batch: 'cancelled' })
    await queue.pause({ group: 'acme' })
    void queue.work(() => {})
    await flow.start({ 'sync.topic.configs.interval.seconds': '1' })
    await flow.west.sleep(15_000)

    assert.deepEqual(await flow.east.values('west.sms.jobs'), ['x', '"part"', '"last"'])
    assert.equal((await flow.east.kafka.queue('west.sms').limits()).groups, undefined)
    await queue.close()
  },
  SHARE_GROUPS
)
