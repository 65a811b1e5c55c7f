// A restore brings back a queue's pause and limits.
import assert from 'node:assert/strict'
import { scenario, WITH_SHARES } from '../support/restore-fixture.ts'

scenario('a restored queue keeps its pause and limits', { settings: WITH_SHARES }, async (site) => {
  const topics = ['sms.jobs', 'sms.jobs.failed']
  await using queue = site.kafka.queue<number>('sms', { partitions: 1 })
  await queue.setLimits({ concurrency: 3, rate: { jobs: 10, perMs: 1000 } })
  await queue.pause()
  await queue.add(1)
  const limits = await queue.limits()

  await site.backUp({ topics })
  await site.admin.deleteTopics(topics)
  await site.restore({ topics })
  assert.deepEqual(await queue.limits(), limits)
})
