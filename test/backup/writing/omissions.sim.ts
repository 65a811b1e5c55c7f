// A cluster that changes or fails during a backup, or that hides a part of itself.

import assert from 'node:assert/strict'
import type { AclBinding } from '@odradek/client'
import { restoreMark } from '@odradek/protocol'
import type { Site } from '../site.ts'
import {
  COMPACTED,
  configure,
  contents,
  create,
  newestManifest,
  numbers,
  ORDERS,
  paused,
  restored,
  scenario,
  write
} from './support.ts'

const names = ({ topics }: { topics: readonly { topic: string }[] }) => topics.map(({ topic }) => topic)

scenario('offsets that are deleted during a backup, or before the next one, are named', async (site) => {
  const deleteBefore = (beforeOffset: number) => site.admin.deleteRecords([{ ...ORDERS, beforeOffset }])
  await create(site)
  await write(site, 'a=1 b=2 c=3 d=4 e=5')
  await paused(site, () => site.backUp(), { meanwhile: () => deleteBefore(4) })
  assert.match(site.warnings.join(), /orders-0 has deleted its offsets \d to 3 before a backup had them/)
  assert.equal(await restored(site), 'e=5')

  await write(site, 'f=6 g=7')
  await deleteBefore(6)
  await site.backUp()
  assert.match(site.warnings.join(), /its offsets 5 to 5 before/)
  assert.equal(await restored(site), 'g=7')
})

for (const enable of ['true', 'false']) {
  scenario(`a delayed record is saved although the log is trimmed during the backup (${enable})`, async (site) => {
    await create(site, { 'odradek.deliver.at.enable': 'true', 'segment.ms': '1' })
    await write(site, 'a=1 b=2 c=3 d=4')
    const headers = { deliverAt: String(site.now + 10_000) }
    await site.kafka.producer().send('orders', { key: 'late', value: '5', headers })
    await configure(site, { 'odradek.deliver.at.enable': enable })

    const meanwhile = () => site.admin.deleteRecords([{ ...ORDERS, beforeOffset: -1 }])
    await paused(site, () => site.backUp(), { step: 'Copying compacted topics', meanwhile })
    await site.delete('orders')
    await site.restore()
    await site.sleep(12_000)
    assert.equal(await contents(site), 'late=5')
  })
}

scenario('a backup has what is created before its cut, and goes on without a topic that is deleted', async (site) => {
  await create(site, COMPACTED, 'users')
  await write(site, 'ann=1', 'users')
  const meanwhile = () => create(site)
  const first = await paused(site, () => site.backUp(), { step: 'Copying compacted topics', meanwhile })
  assert.deepEqual(names(first), ['orders', 'users'])

  await write(site, 'a=1 b=2 c=3 d=4')
  const second = await paused(site, () => site.backUp(), { meanwhile: () => site.delete('orders') })
  assert.deepEqual(names(second), ['users'])
  assert.deepEqual(second.problems, [])
})

scenario('the manifest names the topics that it leaves out, and has no throttles', async (site) => {
  await create(site, { 'retention.ms': '-1', 'leader.replication.throttled.replicas': '*' })
  for (const name of ['log.a', 'logs']) await create(site, {}, name)
  await create(site, { 'retention.ms': String(restoreMark(1)) }, 'half')
  await assert.rejects(site.backUp({ topics: ['ordres'] }), /There is no topic ordres/)
  await assert.rejects(site.backUp({ topics: ['logs'], excluded: ['l*'] }), /both --topic and --exclude/)

  const backup = await site.backUp({ excluded: ['log.*', 'typo'] })
  assert.deepEqual(names(backup), ['logs', 'orders'])
  assert.match(backup.problems.join(), /^half is not backed up, because its restore has not finished/)
  assert.match(site.warnings.join(), /--exclude typo matches no topic/)
  const { leftOut, topics } = await newestManifest(site)
  assert.deepEqual(
    leftOut?.topics.map(({ name, reason }) => `${name} ${reason}`),
    ['half beingRestored', 'log.a excluded']
  )
  assert.deepEqual(topics.at(-1)?.configs, { 'retention.ms': '-1' })
})

async function createLonely(site: Site): Promise<void> {
  await create(site)
  const configs = { 'min.insync.replicas': '1' }
  await site.admin.createTopics([{ name: 'lonely', replicasAssignments: { 0: [3], 1: [1] }, configs }])
}

scenario(
  'a partition without a leader costs only itself, and its last whole backup is not pruned',
  async (site) => {
    const keep = { count: 1 }
    const broker = site.cluster.brokers[2]
    await createLonely(site)
    await write(site, 'x=1', 'lonely')
    await site.backUp()
    broker.node.kill()
    await write(site, 'a=1')

    for (const isDryRun of [true, false, false]) {
      const startMs = site.now
      const { problems } = await site.backUp({ keep, isDryRun })
      assert.match(problems.join('\n'), /^lonely-0 is not backed up: .*leader.*$/)
      assert.ok(site.now - startMs < 10_000)
    }
    assert.deepEqual(await numbers(site), [1, 3])

    broker.boot(broker.node.restart())
    while (!site.cluster.isInSync) await site.sleep(200)
    assert.equal(await restored(site), 'a=1')
    assert.partialDeepStrictEqual(await site.backUp({ keep }), { bytes: 0, pruned: [1, 3] })
  },
  { brokers: 3 }
)

scenario(
  'a commit that waits for an unavailable partition does not cost the others',
  async (site) => {
    await createLonely(site)
    await site.kafka.producer({ transactionalId: 'writer' }).transaction(async (open) => {
      for (const topic of ['orders', 'lonely']) await open.send(topic, { partition: 0, key: 'a', value: '1' })
      site.cluster.brokers[2].node.kill()
    })

    assert.match((await site.backUp()).problems.join('\n'), /^lonely-0 is not backed up.*$/)
    assert.equal(await restored(site, { replicationFactor: 2 }), 'a=1')
  },
  { brokers: 3 }
)

const WITH_ACLS = {
  settings: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true'
  }
}

/** Denies an operation on the topics with a prefix, and allows the others. */
async function deny(site: Site, operation: AclBinding['operation'], resourceName: string): Promise<void> {
  const acl = { resourceType: 'TOPIC', resourceName, patternType: 'PREFIXED', principal: 'User:*' } as const
  await site.admin.createAcls([
    { ...acl, operation: 'ALL' },
    { ...acl, operation, permission: 'DENY' }
  ])
  await site.sleep(200)
}

for (const operation of ['ALL', 'READ', 'DESCRIBE_CONFIGS'] as const) {
  scenario(
    `a topic on which ${operation} is denied makes a backup partial, unless it is excluded`,
    async (site) => {
      await create(site)
      await create(site, {}, 'secret')
      await site.backUp()
      await deny(site, operation, 'secret')

      const partial = await site.backUp({ keep: { count: 1 } })
      assert.match(partial.problems.join('\n'), /^secret is not backed up. Grant Read.*$/)
      assert.deepEqual(partial.pruned, [])
      assert.deepEqual((await site.backUp({ excluded: ['secret'] })).problems, [])
    },
    WITH_ACLS
  )
}

scenario(
  'without rights on internal topics a backup has records and positions, and says what it costs',
  async (site) => {
    await create(site)
    await write(site, 'a=1 b=2')
    await site.admin.alterConsumerGroupOffsets('billing', [{ ...ORDERS, offset: 1 }])
    for (const prefix of ['__consumer', '__transaction', '__share']) await deny(site, 'ALL', prefix)

    assert.deepEqual((await site.backUp()).problems, [])
    assert.match(site.warnings.join(), /on __consumer_offsets, groups .* on __transaction_state, a transaction/)

    await site.delete('orders')
    await site.restore({ topics: ['orders'] })
    assert.equal(await contents(site), 'a=1 b=2')
    assert.deepEqual(await site.positions('billing'), { 'orders-0': 1 })
  },
  WITH_ACLS
)

scenario('a backup gives up when a topic is created during each of five attempts', async (site) => {
  await create(site, { 'cleanup.policy': 'compact' })
  await write(site, 'a=1')

  // The new record gives the next attempt something to copy, and so a progress to report.
  let created = 0
  const change = async (): Promise<void> => {
    site.tool.suspend()
    await create(site, {}, `new-${created++}`)
    await write(site, 'a=1')
    await site.sleep(200)
    site.tool.resume()
  }
  site.onProgress = () => void change()
  await assert.rejects(site.backUp(), /created or deleted during each of 5 attempts/)
  assert.equal(created, 5)
  assert.deepEqual(await numbers(site), [])

  site.onProgress = () => {}
  await site.backUp()
  assert.equal(await restored(site), await contents(site))
})

scenario('a fetched batch with a bad CRC is not saved', async (site) => {
  await create(site)
  await write(site, 'a=precious')
  const [broker] = site.cluster.brokers
  const { storage } = broker.node
  const path = storage.list().find((path) => /orders-0.*\.log$/.test(path))!

  // After a restart the broker serves the bytes of its file, and not those in its memory.
  await broker.server?.shutdown()
  broker.node.kill()
  broker.node.restart()
  broker.boot()
  while (!broker.isUp) await site.sleep(100)
  storage.flipBit(path, storage.peek(path).indexOf('precious'))

  assert.match((await site.backUp()).problems.join(), /orders-0 is not backed up.*(CRC|corrupt)/i)
  assert.deepEqual(
    site.tool.storage.list().filter((path) => path.endsWith('.log')),
    []
  )
})

scenario(
  'a time has the listed position of a group that was deleted before the next backup',
  async (site) => {
    await create(site)
    await write(site, 'a=1 b=2')
    await site.admin.alterConsumerGroupOffsets('billing', [{ ...ORDERS, offset: 1 }])
    await deny(site, 'READ', '__consumer_offsets')
    await site.backUp()
    const asOfMs = site.now

    await site.admin.deleteConsumerGroups(['billing'])
    await site.backUp()
    await site.restore({ topics: ['orders'], newName: 'copy', asOfMs, skippedGroups: ['biling'] })
    assert.deepEqual(await site.positions('billing'), { 'copy-0': 1 })
    assert.match(site.warnings.join(), /--skip-group biling matches no group/)
  },
  WITH_ACLS
)

scenario('a restore fails if one of its topics is replaced meanwhile, and leaves the new one alone', async (site) => {
  await create(site)
  await create(site, {}, 'empty')
  await write(site, 'a=1')
  await site.backUp()
  await site.delete('orders', 'empty')

  const meanwhile = async (): Promise<void> => {
    await site.delete('empty')
    await create(site, { 'retention.ms': '-1' }, 'empty')
  }
  const restoring = paused(site, () => site.restore(), { step: 'Restoring', meanwhile })
  await assert.rejects(restoring, /replaced or got another retention.ms during their restore: empty/)

  const [{ entries }] = (await site.admin.describeConfigs([{ type: 'TOPIC', name: 'empty' }])).values()
  assert.equal(entries.get('retention.ms')?.value, '-1')
})

scenario(
  'a topic that is deleted while a partition is unavailable keeps its last copies',
  async (site) => {
    const keep = { count: 1 }
    await createLonely(site)
    await write(site, 'x=1', 'lonely')
    await site.backUp()
    await site.cluster.brokers[2].server?.shutdown()
    site.cluster.brokers[2].node.kill()
    for (let count = 0; count < 2; count++) await site.backUp()

    await site.delete('lonely')
    assert.deepEqual((await site.backUp({ keep })).pruned, [2])
    await site.restore({ topics: ['lonely'], backup: 1 })
    assert.equal(await contents(site, 'lonely'), 'x=1')
  },
  { brokers: 3 }
)
