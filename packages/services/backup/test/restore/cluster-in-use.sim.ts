// A cluster in use gets the saved settings, ACLs and quotas only on request.
import assert from 'node:assert/strict'
import { assertFields } from '@odradek/testkit/assert-fields'
import { type Fixture, scenario } from '../support/restore-fixture.ts'

const CLUSTER = { type: 'BROKER', name: '' } as const
const WORKERS = { type: 'GROUP', name: 'workers' } as const
const ANN_READS = { resourceType: 'TOPIC', resourceName: 'orders', principal: 'User:ann', operation: 'READ' } as const
const ALL = ['ACL', 'quota', 'setting of brokers', 'setting of a group']

async function changeAll(site: Fixture, op: 'SET' | 'DELETE'): Promise<void> {
  await (op === 'SET' ? site.admin.createAcls([ANN_READS]) : site.admin.deleteAcls([{}]))
  await site.admin.alterClientQuotas([
    { entity: { user: 'ann' }, ops: { consumer_byte_rate: op === 'SET' ? 9 : null } }
  ])
  await site.admin.incrementalAlterConfigs([
    { ...CLUSTER, ops: [{ name: 'log.retention.ms', op, value: '5000000000' }] },
    { ...WORKERS, ops: [{ name: 'share.auto.offset.reset', op, value: 'earliest' }] }
  ])
  await site.nodes.settle()
}

async function listPresent({ admin, nodes }: Fixture): Promise<string[]> {
  await nodes.settle()
  const [ofCluster] = (await admin.describeConfigs([CLUSTER])).values()
  const [ofGroup] = (await admin.describeConfigs([WORKERS])).values()

  const isPresent = [
    (await admin.describeAcls()).length > 0,
    (await admin.describeClientQuotas()).length > 0,
    ofCluster.entries.has('log.retention.ms'),
    ofGroup.entries.get('share.auto.offset.reset')?.value === 'earliest'
  ]
  return ALL.filter((_, index) => isPresent[index])
}

async function backUpAll(site: Fixture, ...topics: string[]): Promise<void> {
  for (const name of topics) await site.create(name)
  await site.write('a')
  await changeAll(site, 'SET')
  await site.backUp()
}

scenario('what was removed since the backup returns only on request, even without any topic', {}, async (site) => {
  await backUpAll(site, 'orders')
  await changeAll(site, 'DELETE')
  await site.admin.deleteTopics(['orders'])
  await site.nodes.settle()
  await site.backUp()

  await site.restore({ backup: 1 })
  assert.match(
    site.story.join(),
    /--with-settings.*log.retention.ms=5000000000 of all brokers.*of workers.*User:ann.*quotas/s
  )
  assert.deepEqual(await listPresent(site), [])
  assertFields((await site.observe('orders')).settings, { 'retention.ms': '5000000000' })

  await site.restore({ backup: 1, includesSettings: true, skipsExisting: true })
  assert.deepEqual(await listPresent(site), ALL)
})

scenario('a dry run adds none of the saved settings, ACLs and quotas', {}, async (site) => {
  await backUpAll(site, 'orders')
  await changeAll(site, 'DELETE')

  await site.restore({ includesSettings: true, skipsExisting: true, isDryRun: true })
  assert.deepEqual(await listPresent(site), [])
})

scenario(
  'a new cluster gets everything once, even in several restores, after an interruption and with a backup job',
  {},
  async (site) => {
    await backUpAll(site, 'orders', 'urgent')
    await site.replaceCluster({ clusterId: site.nodes.clusterId })
    await site.backUp()

    const rest = { backup: 1, skipsExisting: true }
    await site.restore({ backup: 1, topics: ['urgent'] })
    await site.interruptRestore(rest)
    await site.restore(rest)
    assert.deepEqual(await listPresent(site), ALL)

    await changeAll(site, 'DELETE')
    await site.restore(rest)
    assert.deepEqual(await listPresent(site), [])
  }
)

scenario('the topics of another cluster keep their records when it gets the settings', {}, async (site) => {
  const saved = { 'log.retention.ms': '5000000', 'log.cleanup.policy': 'compact', 'message.max.bytes': '2000000' }
  await site.configure(CLUSTER, saved)
  await site.admin.createAcls([ANN_READS])
  for (const name of ['orders', 'ledger']) await site.create(name)
  await site.backUp()

  await site.replaceCluster()
  await site.create('ledger')
  const { effective } = await site.observe('ledger')
  await site.restore({ skipsExisting: true })
  assertFields((await site.observe('orders')).effective, { 'cleanup.policy': 'compact' })
  await site.nodes.settle()
  assert.deepEqual((await site.observe('ledger')).effective, { ...effective, 'max.message.bytes': '2000000' })
  assert.match(site.story.join(), /could lose records:\s+log.retention.ms=5000000 as a cluster-wide default/)
  assert.match(site.story.join(), /The cluster gets message.max.bytes=2000000/)
  assert.match(site.story.join(), /ACLs of User:ann, from the backup/)

  await site.replaceCluster()
  await site.restore({ topics: ['ledger'] })
  await site.restore({ skipsExisting: true })
  assertFields((await site.observe('orders')).effective, { 'retention.ms': '5000000' })
  assertFields((await site.observe('ledger')).effective, { 'retention.ms': '604800000', 'cleanup.policy': 'compact' })
  assert.match(site.story.join(), /ledger gets retention.ms=604800000, its previous value/)
})
