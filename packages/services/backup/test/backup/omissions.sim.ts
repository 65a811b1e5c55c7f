// A cluster that changes or fails during a backup, or that hides a part of itself.

import assert from 'node:assert/strict'
import { backUp } from '@odradek/backup'
import type { AclBinding } from '@odradek/client'
import { restoreMark } from '@odradek/protocol'
import type { BackupFixture } from '../support/backup-fixture.ts'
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
} from '../support/backup-steps.ts'

const names = ({ topics }: { topics: readonly { topic: string }[] }) => topics.map(({ topic }) => topic)

scenario('offsets that are deleted during a backup, or before the next one, are reported', async (fixture) => {
  const deleteBefore = (beforeOffset: number) => fixture.admin.deleteRecords([{ ...ORDERS, beforeOffset }])
  await create(fixture)
  await write(fixture, 'a=1 b=2 c=3 d=4 e=5')
  await paused(fixture, () => fixture.backUp(), { meanwhile: () => deleteBefore(4) })
  assert.match(fixture.notes.join(), /orders: [23] offsets expired/)
  assert.equal(await restored(fixture), 'e=5')

  await write(fixture, 'f=6 g=7')
  await deleteBefore(6)
  await fixture.backUp()
  assert.match(fixture.notes.join(), /orders: 1 offset expired/)
  assert.equal(await restored(fixture), 'g=7')
})

for (const enable of ['true', 'false']) {
  scenario(`a delayed record is saved although the log is trimmed during the backup (${enable})`, async (fixture) => {
    await create(fixture, { 'odradek.deliver.at.enable': 'true', 'segment.ms': '1' })
    await write(fixture, 'a=1 b=2 c=3 d=4')
    const headers = { deliverAt: String(fixture.now + 10_000) }
    await fixture.kafka.producer().send('orders', { key: 'late', value: '5', headers })
    await configure(fixture, { 'odradek.deliver.at.enable': enable })

    const meanwhile = () => fixture.admin.deleteRecords([{ ...ORDERS, beforeOffset: -1 }])
    await paused(fixture, () => fixture.backUp(), { step: 'Copying compacted topics', meanwhile })
    await fixture.delete('orders')
    await fixture.restore()
    await fixture.sleep(12_000)
    assert.equal(await contents(fixture), 'late=5')
  })
}

scenario(
  'a backup has what is created before its cut, and continues without a topic that is deleted',
  async (fixture) => {
    await create(fixture, COMPACTED, 'users')
    await write(fixture, 'ann=1', 'users')
    const meanwhile = () => create(fixture)
    const first = await paused(fixture, () => fixture.backUp(), { step: 'Copying compacted topics', meanwhile })
    assert.deepEqual(names(first), ['orders', 'users'])

    await write(fixture, 'a=1 b=2 c=3 d=4')
    const second = await paused(fixture, () => fixture.backUp(), { meanwhile: () => fixture.delete('orders') })
    assert.deepEqual(names(second), ['users'])
    assert.deepEqual(second.problems, [])
  }
)

scenario('the manifest lists the excluded topics, and has no throttles', async (fixture) => {
  await create(fixture, { 'retention.ms': '-1', 'leader.replication.throttled.replicas': '*' })
  for (const name of ['log.a', 'logs']) await create(fixture, {}, name)
  await create(fixture, { 'retention.ms': String(restoreMark(1)) }, 'half')
  await assert.rejects(fixture.backUp({ topics: ['ordres'] }), /There is no topic ordres/)
  await assert.rejects(fixture.backUp({ topics: ['logs'], excluded: ['l*'] }), /both --topic and --exclude/)

  const backup = await fixture.backUp({ excluded: ['log.*', 'typo'] })
  assert.deepEqual(names(backup), ['logs', 'orders'])
  assert.match(backup.problems.join(), /^half is not backed up, because its restore has not finished/)
  assert.match(fixture.warnings.join(), /--exclude typo matches no topic/)
  const { leftOut, topics } = await newestManifest(fixture)
  assert.deepEqual(
    leftOut?.topics.map(({ name, reason }) => `${name} ${reason}`),
    ['half beingRestored', 'log.a excluded']
  )
  assert.deepEqual(topics.at(-1)?.configs, { 'retention.ms': '-1' })
})

async function createLonely(fixture: BackupFixture): Promise<void> {
  await create(fixture)
  const configs = { 'min.insync.replicas': '1' }
  await fixture.admin.createTopics([{ name: 'lonely', replicasAssignments: { 0: [3], 1: [1] }, configs }])
}

scenario(
  'a partition without a leader affects no other partition, and its last complete backup is not pruned',
  async (fixture) => {
    const keep = { count: 1 }
    const broker = fixture.cluster.brokers[2]
    await createLonely(fixture)
    await write(fixture, 'x=1', 'lonely')
    await fixture.backUp()
    broker.node.kill()
    await write(fixture, 'a=1')

    for (const isDryRun of [true, false, false]) {
      const startMs = fixture.now
      const { problems } = await fixture.backUp({ keep, isDryRun })
      assert.match(problems.join('\n'), /^lonely-0 is not backed up: .*leader.*$/)
      assert.ok(fixture.now - startMs < 10_000)
    }
    assert.deepEqual(await numbers(fixture), [1, 3])

    broker.boot(broker.node.restart())
    while (!fixture.cluster.isInSync) await fixture.sleep(200)
    assert.equal(await restored(fixture), 'a=1')
    assert.partialDeepStrictEqual(await fixture.backUp({ keep }), { bytes: 0, pruned: [1, 3] })
  },
  { brokers: 3 }
)

scenario(
  'a commit that waits for an unavailable partition does not cost the others',
  async (fixture) => {
    await createLonely(fixture)
    await fixture.kafka.producer({ transactionalId: 'writer' }).transaction(async (open) => {
      for (const topic of ['orders', 'lonely']) await open.send(topic, { partition: 0, key: 'a', value: '1' })
      fixture.cluster.brokers[2].node.kill()
    })

    assert.match((await fixture.backUp()).problems.join('\n'), /^lonely-0 is not backed up.*$/)
    assert.equal(await restored(fixture, { replicationFactor: 2 }), 'a=1')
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
async function deny(fixture: BackupFixture, operation: AclBinding['operation'], resourceName: string): Promise<void> {
  const acl = { resourceType: 'TOPIC', resourceName, patternType: 'PREFIXED', principal: 'User:*' } as const
  await fixture.admin.createAcls([
    { ...acl, operation: 'ALL' },
    { ...acl, operation, permission: 'DENY' }
  ])
  await fixture.sleep(200)
}

for (const operation of ['ALL', 'READ', 'DESCRIBE_CONFIGS'] as const) {
  scenario(
    `a topic on which ${operation} is denied makes a backup partial, unless it is excluded`,
    async (fixture) => {
      await create(fixture)
      await create(fixture, {}, 'secret')
      await fixture.backUp()
      await deny(fixture, operation, 'secret')

      const partial = await fixture.backUp({ keep: { count: 1 } })
      assert.match(partial.problems.join('\n'), /^secret is not backed up. Grant Read.*$/)
      assert.deepEqual(partial.pruned, [])
      assert.deepEqual((await fixture.backUp({ excluded: ['secret'] })).problems, [])
    },
    WITH_ACLS
  )
}

scenario(
  'without permissions on internal topics a backup has records and committed offsets, and reports what it lacks',
  async (fixture) => {
    await create(fixture)
    await write(fixture, 'a=1 b=2')
    await fixture.admin.alterConsumerGroupOffsets('billing', [{ ...ORDERS, offset: 1 }])
    for (const prefix of ['__consumer', '__transaction', '__share']) await deny(fixture, 'ALL', prefix)

    assert.deepEqual((await fixture.backUp()).problems, [])
    assert.match(fixture.warnings.join(), /on __consumer_offsets, groups .* on __transaction_state, a transaction/)

    await fixture.delete('orders')
    await fixture.restore({ topics: ['orders'] })
    assert.equal(await contents(fixture), 'a=1 b=2')
    assert.deepEqual(await fixture.positions('billing'), { 'orders-0': 1 })
  },
  WITH_ACLS
)

scenario('a backup gives up when a topic is created during each of five attempts', async (fixture) => {
  await create(fixture, { 'cleanup.policy': 'compact' })
  await write(fixture, 'a=1')

  // The new record gives the next attempt something to copy, and so a progress to report.
  let created = 0
  const change = async (): Promise<void> => {
    fixture.tool.suspend()
    await create(fixture, {}, `new-${created++}`)
    await write(fixture, 'a=1')
    await fixture.sleep(200)
    fixture.tool.resume()
  }
  fixture.onProgress = () => void change()
  await assert.rejects(fixture.backUp(), /created or deleted during each of 5 attempts/)
  assert.equal(created, 5)
  assert.deepEqual(await numbers(fixture), [])

  fixture.onProgress = () => {}
  await fixture.backUp()
  assert.equal(await restored(fixture), await contents(fixture))
})

scenario('a fetched batch with a bad CRC is not saved', async (fixture) => {
  await create(fixture)
  await write(fixture, 'a=precious')
  const [broker] = fixture.cluster.brokers
  const { storage } = broker.node
  const path = storage.list().find((path) => /orders-0.*\.log$/.test(path))!

  // After a restart the broker serves the bytes of its file, and not those in its memory.
  await broker.server?.shutdown()
  broker.node.kill()
  broker.node.restart()
  broker.boot()
  while (!broker.isUp) await fixture.sleep(100)
  storage.flipBit(path, storage.peek(path).indexOf('precious'))

  assert.match((await fixture.backUp()).problems.join(), /orders-0 is not backed up.*(CRC|corrupt)/i)
  assert.deepEqual(
    fixture.tool.storage.list().filter((path) => path.endsWith('.log')),
    []
  )
})

scenario(
  'a time has the listed position of a group that was deleted before the next backup',
  async (fixture) => {
    await create(fixture)
    await write(fixture, 'a=1 b=2')
    await fixture.admin.alterConsumerGroupOffsets('billing', [{ ...ORDERS, offset: 1 }])
    await deny(fixture, 'READ', '__consumer_offsets')
    await fixture.backUp()
    const asOfMs = fixture.now

    await fixture.admin.deleteConsumerGroups(['billing'])
    await fixture.backUp()
    await fixture.restore({ topics: ['orders'], newName: 'copy', asOfMs, skippedGroups: ['biling'] })
    assert.deepEqual(await fixture.positions('billing'), { 'copy-0': 1 })
    assert.match(fixture.warnings.join(), /--skip-group biling matches no group/)
  },
  WITH_ACLS
)

scenario(
  'a restore fails if one of its topics is replaced meanwhile, and leaves the new one alone',
  async (fixture) => {
    await create(fixture)
    await create(fixture, {}, 'empty')
    await write(fixture, 'a=1')
    await fixture.backUp()
    await fixture.delete('orders', 'empty')

    const meanwhile = async (): Promise<void> => {
      await fixture.delete('empty')
      await create(fixture, { 'retention.ms': '-1' }, 'empty')
    }
    const restoring = paused(fixture, () => fixture.restore(), { step: 'Restoring', meanwhile })
    await assert.rejects(restoring, /during the restore: empty/)

    const [{ entries }] = (await fixture.admin.describeConfigs([{ type: 'TOPIC', name: 'empty' }])).values()
    assert.equal(entries.get('retention.ms')?.value, '-1')
  }
)

scenario(
  'a topic that is deleted while a partition is unavailable keeps its last copies',
  async (fixture) => {
    const keep = { count: 1 }
    await createLonely(fixture)
    await write(fixture, 'x=1', 'lonely')
    await fixture.backUp()
    await fixture.cluster.brokers[2].server?.shutdown()
    fixture.cluster.brokers[2].node.kill()
    for (let count = 0; count < 2; count++) await fixture.backUp()

    await fixture.delete('lonely')
    assert.deepEqual((await fixture.backUp({ keep })).pruned, [2])
    await fixture.restore({ topics: ['lonely'], backup: 1 })
    assert.equal(await contents(fixture, 'lonely'), 'x=1')
  },
  { brokers: 3 }
)

scenario('a location with the backups of another cluster is refused', async (fixture) => {
  await create(fixture)
  await fixture.backUp()
  const before = await newestManifest(fixture)

  const backingUp = fixture.run(async (job) => {
    const described = await job.admin.describeCluster()
    job.admin.describeCluster = async () => ({ ...described, clusterId: 'other' })
    return backUp(job)
  })
  await assert.rejects(backingUp, ({ details }) => details.findings[0].code === 'LOCATION_OF_OTHER_CLUSTER')
  assert.deepEqual(await newestManifest(fixture), before)
})
