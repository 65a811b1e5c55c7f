// What a restore reports about its result.
import assert from 'node:assert/strict'
import { PermanentError } from '@odradek/client'
import { ORDERS, scenario, WITH_SHARES } from '../support/restore-fixture.ts'

scenario('a partial point-in-time restore reports the offsets and the time that it reached', {}, async (site) => {
  await site.create('orders')
  await site.backUp()
  await site.write('a', 'b', 'c')
  const asOfMs = site.pause()
  await site.write('d', 'e')
  await site.admin.deleteRecords([{ ...ORDERS, beforeOffset: 1 }])
  await site.backUp()

  const { topics } = await site.restore({ topics: ['orders'], newName: 'copy', asOfMs, isPartial: true })
  assert.equal(await site.contents('copy'), '1:b 2:c')
  assert.partialDeepStrictEqual(topics, [{ offsets: 2, timeMs: asOfMs }])
})

scenario('a restore reports a recreated topic, and the overrides of internal topics', {}, async (site) => {
  await site.create('orders')
  await site.commit(0)
  const ops = [{ name: 'segment.ms', value: '60000' }]
  await site.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: '__consumer_offsets', ops }])
  await site.nodes.settle()
  await site.backUp()
  await site.admin.deleteTopics(['orders'])
  await site.create('orders')
  await site.assertRefused({ topics: ['orders'] }, { code: 'TOPIC_EXISTS', cause: 'recreated' })

  await site.replaceCluster()
  const items = ['odradek config set topic __consumer_offsets segment.ms=60000']
  assert.partialDeepStrictEqual((await site.restore()).findings, [{ code: 'SETTINGS_WITHHELD', items }])
})

scenario('a restore warns if the backup lacks the failed jobs of a queue', { settings: WITH_SHARES }, async (site) => {
  const queue = site.kafka.queue<number>('mails', { partitions: 1 })
  await queue.add(1)
  const asOfMs = site.pause()
  void queue.work(() => Promise.reject(new PermanentError('failed')))
  await site.sleep(3000)
  await queue.trim()
  await site.backUp({ excluded: ['*.failed'] })

  const { findings } = await site.restore({ topics: ['mails.jobs'], newName: 'then.jobs', asOfMs })
  assert.partialDeepStrictEqual(findings, [{ code: 'JOBS_UNCHECKED' }])
})
