// A queue's pause and limits belong to its cluster.
import assert from 'node:assert/strict'
import { scenario } from './flow.ts'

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
