// Restores that resemble unsafe ones, and that must not be refused.
import assert from 'node:assert/strict'
import { restore } from '@odradek/backup'
import { assertFields } from '@odradek/testkit/assert-fields'
import { FOLDER, ORDERS, scenario, WITH_SHARES } from '../support/restore-fixture.ts'

const DAY_MS = 86_400_000
const ONLY = { topics: ['orders'] }
const RETENTION = { 'log.retention.check.interval.ms': '500', 'log.initial.task.delay.ms': '0' }

scenario(
  '--as-of works after retention, and after the last backup of a deleted topic',
  { settings: RETENTION },
  async (site) => {
    await site.create('orders')
    await site.write('old')
    await site.backUp()
    site.jump(8 * DAY_MS)
    await site.sleep(2000)
    await site.write('tea')
    const asOfMs = site.pause()
    await site.write('cake')
    await site.backUp()
    await site.restore({ ...ONLY, newName: 'copy', asOfMs })
    assert.equal(await site.contents('copy'), '1:tea')

    await site.admin.deleteTopics(['orders'])
    await site.nodes.settle()
    await site.restore({ ...ONLY, asOfMs: site.pause() })
    assert.equal(await site.contents(), '1:tea 2:cake')
  }
)

scenario('--config for several topics may shorten a retention if no record expires', {}, async (site) => {
  for (const name of ['orders', 'other']) await site.create(name, { 'retention.ms': '-1' })
  await site.write('tea')
  await site.backUp()
  await site.replaceCluster()
  await site.restore({ configs: { 'retention.ms': String(DAY_MS) } })
  assert.equal(await site.contents(), '0:tea')
})

scenario('a share group is restored without ClusterAction', { settings: WITH_SHARES }, async (site) => {
  await site.create('orders')
  await site.admin.alterShareGroupOffsets('workers', [{ ...ORDERS, offset: 0 }])
  await site.write('slow', 'finished')
  const worker = site.kafka.shareConsumer({ groupId: 'workers', shareAcknowledgementMode: 'explicit' })
  worker.subscribe('orders')
  for (const record of await worker.poll(20_000)) worker.acknowledge(record, record.offset ? 'accept' : 'release')
  await worker.close()
  await site.backUp()

  // The simulated brokers share the client's principal, so a real ACL would stop them too.
  const { findings } = await site.runJob((job) => {
    const describe = job.admin.describeCluster.bind(job.admin)
    job.admin.describeCluster = async (options) => ({ ...(await describe(options)), authorizedOperations: ['ALTER'] })
    return restore(job, { ...ONLY, newName: 'copy' })
  }, FOLDER)
  assertFields(findings, [{ code: 'GROUP_REPEATS', cause: 'permission' }])
})
