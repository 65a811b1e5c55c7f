// A restore with --config, which replaces settings of the backup.
import assert from 'node:assert/strict'
import { DAY_MS } from '../cluster/life/model.ts'
import { scenario } from './restore-fixture.ts'

scenario("a retention for all topics does not shorten a topic's own", {}, async (site) => {
  await site.create('orders', { 'retention.ms': '-1' })
  await site.create('inheriting')
  await site.write('a')
  site.jump(2 * DAY_MS)
  await site.backUp()
  await site.replaceCluster()

  const configs = { 'retention.ms': String(DAY_MS) }
  await site.assertRefused({ configs }, /orders has its own retention.ms=-1, .* --skip-topic orders/)
  await site.restore({ configs, skippedTopics: ['orders'] })
  assert.deepEqual(await site.listTopics(), ['inheriting'])

  await site.restore({ configs, topics: ['orders'] })
  assert.match(site.story.join(), /orders has records older than its retention.ms/)
})
