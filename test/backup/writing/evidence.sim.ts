// An increment has evidence for its base, or copies again.
import assert from 'node:assert/strict'
import { posix } from 'node:path'
import { backUp, openArchive, verify } from '@odradek/backup'
import type { Disk } from '@odradek/world'
import { FOLDER, type Site } from '../site.ts'
import {
  COMPACTED,
  chunkFiles,
  compactUntil,
  configure,
  contents,
  create,
  interrupt,
  listFiles,
  newestManifest,
  ORDERS,
  paused,
  restored,
  scenario,
  write
} from './support.ts'

/** The node is its own controller, so its leader epochs go back with its files. */
const ONE_NODE = { isCombined: true }

async function whileStopped(site: Site, work: (disk: Disk) => Promise<void>): Promise<void> {
  const [broker] = site.cluster.brokers
  broker.node.kill()
  await work(broker.node.restart().disk)
  await site.sleep(300)
  broker.boot()
  while (!broker.isUp) await site.sleep(100)
}

/** Copies the node's files. The result puts the copy back. */
async function copyFiles(site: Site): Promise<() => Promise<void>> {
  const files = new Map<string, Buffer>()
  await whileStopped(site, async (disk) => {
    for (const path of await listFiles(disk, '/data')) files.set(path, await disk.readFile(path))
  })
  return () =>
    whileStopped(site, async (disk) => {
      await disk.removeTree('/data')
      for (const [path, bytes] of files) {
        await disk.mkdir(posix.dirname(path))
        await disk.writeFileAtomic(path, bytes)
      }
    })
}

/** Has the second of the records `ann=1 bob=1` removed. Returns a time before that. */
async function removeBob(site: Site, removal: string): Promise<number> {
  await site.sleep(100)
  const timeMs = site.now
  await site.sleep(100)

  if (removal === 'deletion') {
    await site.admin.deleteRecords([{ ...ORDERS, beforeOffset: 2 }])
    return timeMs
  }

  await configure(site, COMPACTED)
  await write(site, 'bob=2')
  await site.sleep(100)
  await write(site, 'cy=1')
  await site.sleep(3000)
  assert.equal(await contents(site), 'ann=1 bob=2 cy=1')
  return timeMs
}

/** Leaves of the newest manifest only what version 1 had. */
async function downgrade(site: Site): Promise<void> {
  const { leftOut: _, ...manifest } = await newestManifest(site)
  const topics = manifest.topics.map(({ inherited: _, ...topic }) => ({
    ...topic,
    partitions: topic.partitions.map(({ series, startOffset, cutOffset, endOffset, leaderEpoch }) => ({
      series,
      startOffset,
      cutOffset,
      endOffset,
      leaderEpoch
    }))
  }))
  await site.tool.world.disk.removeTree(`${FOLDER}/backups`)
  await site.run(({ archive }) => archive.finish({ ...manifest, topics, version: 1 }))
}

for (const { earlier, later, configs } of [
  { earlier: 'finished', later: 'd=4' },
  { earlier: 'finished', later: 'd=4 e=5' },
  { earlier: 'finished', later: 'd=4 e=5 f=6' },
  { earlier: 'compacted', later: 'b=4 c=5', configs: COMPACTED },
  { earlier: 'interrupted', later: 'd=4 e=5 f=6' },
  { earlier: 'of version 1', later: 'd=4 e=5 f=6' }
]) {
  scenario(
    `a node returns to older files and gets ${later}, after a backup that is ${earlier}`,
    async (site) => {
      await create(site, configs)
      await write(site, 'a=1')
      const goBack = await copyFiles(site)
      if (earlier === 'interrupted') await site.backUp()
      await write(site, 'b=2 c=3')
      await (earlier === 'interrupted' ? interrupt(site, 'Copying', () => site.backUp()) : site.backUp())
      if (earlier === 'of version 1') await downgrade(site)

      await goBack()
      await write(site, later)
      await site.backUp()

      assert.equal(await restored(site), `a=1 ${later}`)
      assert.match(site.warnings.join(), /orders-0 has lost records/)
      if (earlier !== 'interrupted') assert.equal(await restored(site, { backup: 1 }), 'a=1 b=2 c=3')
    },
    ONE_NODE
  )
}

scenario(
  'a node returns to older files in the middle of a backup',
  async (site) => {
    await create(site)
    const goBack = await copyFiles(site)
    await write(site, 'a=1 b=1 c=1 d=1')

    await paused(site, () => site.backUp(), { meanwhile: () => goBack().then(() => write(site, 'a=2 b=2 c=2 d=2')) })
    assert.equal(await restored(site), 'a=2 b=2 c=2 d=2')
  },
  ONE_NODE
)

scenario(
  'deleted records that return with older files are backed up',
  async (site) => {
    await create(site)
    await write(site, 'a=1 b=2')
    const goBack = await copyFiles(site)
    await site.admin.deleteRecords([{ ...ORDERS, beforeOffset: 1 }])
    await site.backUp()

    await goBack()
    await site.backUp()
    assert.equal(await restored(site), 'a=1 b=2')
  },
  ONE_NODE
)

scenario(
  'a batch of another history is not taken for the compacted end of the last backup',
  async (site) => {
    await create(site, COMPACTED)
    const goBack = await copyFiles(site)
    await write(site, 'ann=undone')
    await site.backUp()

    await goBack()
    await site.kafka.producer().sendBatch(
      'orders',
      ['ann', 'bob'].map((key) => ({ key, value: '1' }))
    )
    await site.backUp()
    assert.equal(await restored(site), 'ann=1 bob=1')
  },
  ONE_NODE
)

scenario(
  'a tombstone that older files have undone deletes nothing, although compaction hides the difference',
  async (site) => {
    await create(site, { 'cleanup.policy': 'compact' })
    await write(site, 'ann=1')
    const goBack = await copyFiles(site)
    await write(site, 'ann=')
    await site.backUp()

    await goBack()
    await configure(site, COMPACTED)
    await write(site, 'bob=1 bob=2')
    await compactUntil(site, 'ann=1 bob=2')
    await site.backUp()
    assert.equal(await restored(site), 'ann=1 bob=2')
  },
  ONE_NODE
)

for (const policy of ['compact', 'delete']) {
  scenario(`a key stays erased when the settings that erased it are undone, to the policy ${policy}`, async (site) => {
    const usual = { ...COMPACTED, 'cleanup.policy': policy, 'delete.retention.ms': '86400000' }
    await create(site, usual)
    await write(site, 'ann=1')
    await site.backUp()
    await write(site, 'bob=2')
    await site.backUp()

    await configure(site, { ...COMPACTED, 'delete.retention.ms': '100' })
    await write(site, 'ann=')
    await compactUntil(site, 'bob=2')
    await configure(site, { ...usual, 'min.compaction.lag.ms': '86400000' })
    // An aborted value replaces nothing.
    const aborted = site.kafka.producer({ transactionalId: 'writer' }).transaction(async (open) => {
      await open.send('orders', { key: 'ann', value: 'aborted' })
      throw new Error('abort')
    })
    await assert.rejects(aborted, /abort/)

    await site.backUp()
    assert.equal(await restored(site), 'bob=2')
  })
}

scenario('a compacted topic is continued long after delete.retention.ms, while no key has vanished', async (site) => {
  await create(site, { ...COMPACTED, 'delete.retention.ms': '2000' })
  await write(site, `big=${'x'.repeat(10_000)} ann=1 bob=1`)
  await site.backUp()
  await write(site, 'bob= cy=1')
  await site.backUp()

  await write(site, 'ann=2 ann=3')
  await compactUntil(site, `big=${'x'.repeat(10_000)} cy=1 ann=3`)
  assert.ok((await site.backUp()).bytes < 5000)
  assert.match(await restored(site), /x ann=1 bob=1 bob= cy=1 ann=3$/)

  await site.backUp({ isFull: true })
  assert.equal(await restored(site), await contents(site))
})

scenario('a series begins anew when compaction has removed most of its records', async (site) => {
  await create(site, { ...COMPACTED, 'min.compaction.lag.ms': '86400000' })
  const updates = Array.from({ length: 11_000 }, () => ({ key: 'ann', value: '1' }))
  await site.kafka.producer().sendBatch('orders', updates)
  await site.backUp()

  await configure(site, { 'min.compaction.lag.ms': '0' })
  await compactUntil(site, 'ann=1')
  await site.backUp()
  assert.equal(await restored(site), 'ann=1')
})

scenario(
  'chunks that are missing, or that a verification finds damaged, are copied again for all backups',
  async (site) => {
    const { disk } = site.tool.world
    await create(site)
    await write(site, 'a=1 b=2 c=3 d=4')
    const { bytes } = await site.backUp()
    const [first, second, , last] = await chunkFiles(site)

    await disk.unlink(first)
    assert.equal((await site.backUp()).bytes, bytes / 4)

    for (const path of [second, last]) await disk.writeFileAtomic(path, Buffer.from('rot'))
    assert.equal((await site.run(verify)).problems.length, 1)
    assert.equal((await site.backUp()).bytes, bytes / 2)

    assert.deepEqual((await site.run(verify)).problems, [])
    assert.equal(await restored(site, { backup: 1 }), 'a=1 b=2 c=3 d=4')
  }
)

scenario(
  'a lost chunk is not replaced by a compacted one, which would hide the damage of an old backup',
  async (site) => {
    await create(site, COMPACTED)
    await write(site, 'ann=1 bob=1')
    await site.backUp()
    await site.tool.world.disk.unlink((await chunkFiles(site))[0])
    await write(site, 'ann=2')
    await compactUntil(site, 'bob=1 ann=2')

    await site.backUp()
    assert.equal(await restored(site), 'bob=1 ann=2')
    await assert.rejects(restored(site, { backup: 1 }), /missing|damaged/)
  }
)

scenario(
  'no record is copied twice after version 1, a selection, a failed write or a damaged manifest',
  async (site) => {
    await create(site)
    await create(site, {}, 'other')
    await write(site, 'a=1')
    const { bytes } = await site.backUp()
    await downgrade(site)

    await site.backUp({ topics: ['other'] })
    await write(site, 'b=2')
    site.tool.storage.failNext({ operation: 'write', path: /\.log$/ })
    await assert.rejects(site.backUp(), /EIO/)
    assert.equal((await site.backUp()).bytes, bytes)

    const { disk } = site.tool.world
    await disk.unlink((await listFiles(disk, FOLDER)).findLast((path) => path.endsWith('.json'))!)
    assert.partialDeepStrictEqual(await site.backUp(), { number: 4, bytes: 0 })
    assert.equal(await restored(site), 'a=1 b=2')
  }
)

scenario('a disk that cannot be read is not taken for a damaged backup', async (site) => {
  await create(site)
  await write(site, 'a=1')
  await site.backUp()

  for (const path of [/\.json$/, /\.log$/]) {
    site.tool.storage.failNext({ operation: 'read', path })
    await assert.rejects(site.run(verify), /EIO/)
  }
  assert.deepEqual((await site.run(verify)).problems, [])
})

for (const isLastWrite of [true, false]) {
  scenario(
    `a time ${isLastWrite ? 'after' : 'before'} the last write joins no histories whose difference is compacted away`,
    async (site) => {
      await create(site, { 'cleanup.policy': 'compact' })
      await write(site, 'ann=1')
      const goBack = await copyFiles(site)
      await write(site, 'cy=undone')
      await site.backUp()

      await goBack()
      await configure(site, COMPACTED)
      await write(site, 'bob=1 bob=2')
      await site.sleep(100)
      await write(site, 'dan=1')
      await site.sleep(3000)
      assert.equal(await contents(site), 'ann=1 bob=2 dan=1')

      const asOfMs = site.now
      await site.sleep(100)
      if (!isLastWrite) await write(site, 'eve=late')
      await site.backUp()

      if (isLastWrite) assert.equal(await restored(site, { asOfMs }), 'ann=1 bob=2 dan=1')
      else await assert.rejects(restored(site, { asOfMs }), /orders-0 may mix two histories/)
    },
    ONE_NODE
  )
}

// A node with a separate controller gets a new leader epoch. One that is its own forgets the time of the last backup.
for (const isCombined of [true, false]) {
  for (const removal of ['compaction', 'deletion']) {
    scenario(
      `a time joins no histories after ${removal} of all that differs, ${isCombined ? 'with' : 'without'} older metadata`,
      async (site) => {
        await create(site, removal === 'compaction' ? { 'cleanup.policy': 'compact' } : {})
        await write(site, 'ann=1')
        const goBack = await copyFiles(site)
        await write(site, 'bob=undone')
        await site.backUp()

        await goBack()
        await write(site, 'bob=1')
        const asOfMs = await removeBob(site, removal)
        await site.backUp()
        await assert.rejects(restored(site, { asOfMs }), /orders-0 may mix two histories/)

        // The doubt outlasts the backup that had it.
        await site.backUp()
        const { disk } = site.tool.world
        await disk.unlink((await listFiles(disk, FOLDER)).filter((path) => path.endsWith('.done'))[1])
        await assert.rejects(restored(site, { asOfMs }), /orders-0 may mix two histories/)
      },
      { isCombined }
    )
  }
}

for (const removal of ['compaction', 'deletion']) {
  scenario(`a time is restored after ${removal} of the last saved record, under the same leader`, async (site) => {
    await create(site, removal === 'compaction' ? { 'cleanup.policy': 'compact' } : {})
    await write(site, 'ann=1 bob=1')
    await site.backUp()

    const asOfMs = await removeBob(site, removal)
    await site.backUp()
    assert.equal(await restored(site, { asOfMs, includesDeleted: true }), 'ann=1 bob=1')
  })
}

scenario(
  'a time has no undone records of an interrupted backup, although compaction hides the difference',
  async (site) => {
    await create(site, { 'cleanup.policy': 'compact' })
    await write(site, 'ann=1')
    await site.backUp()
    const goBack = await copyFiles(site)
    await write(site, 'bob=undone')
    await interrupt(site, 'Copying compacted topics', () => site.backUp())

    await goBack()
    await write(site, 'bob=1')
    const asOfMs = await removeBob(site, 'compaction')
    await site.backUp()
    await assert.rejects(restored(site, { asOfMs }), /orders-0 lacks records from offset 1 on/)
  },
  ONE_NODE
)

// Before Kafka 4, the next transaction of a producer has the same epoch.
for (const { value, nextKey, releaseVersion, expected } of [
  { value: null, nextKey: 'cy', releaseVersion: '4.0', expected: 'ann=1 bob=1 cy=2' },
  { value: 'aborted', nextKey: 'ann', releaseVersion: '4.0', expected: 'ann=1 bob=1 ann=2' },
  { value: 'aborted', nextKey: 'ann', releaseVersion: '3.9', expected: 'bob=1 ann=2' }
]) {
  scenario(
    `an aborted ${value === null ? 'tombstone' : 'value'} stays out when compaction has removed its marker, in ${releaseVersion}`,
    async (site) => {
      await create(site, { 'cleanup.policy': 'compact' })
      await write(site, 'ann=1')
      await using producer = site.kafka.producer({ transactionalId: 'writer' })
      const aborted = producer.transaction(async (open) => {
        await open.send('orders', { key: 'ann', value })
        await write(site, 'bob=1')
        await site.backUp()
        throw new Error('abort')
      })
      await assert.rejects(aborted, /abort/)
      await producer.transaction((open) => open.send('orders', { key: nextKey, value: '2' }))

      await configure(site, { ...COMPACTED, 'delete.retention.ms': '1' })
      for (let cleaning = 0; cleaning < 4; cleaning++) {
        await write(site, 'filler=1')
        await site.sleep(1000)
      }
      await site.backUp()
      assert.equal(await restored(site), expected)
    },
    { releaseVersion }
  )
}

scenario('a time is refused when a topic was compacted only between two backups', async (site) => {
  await create(site)
  await write(site, 'ann=1')
  await site.backUp()

  await write(site, 'bob=1')
  const asOfMs = await removeBob(site, 'compaction')
  await configure(site, { 'cleanup.policy': 'delete' })
  await site.backUp()
  await assert.rejects(restored(site, { asOfMs }), /orders-0 lacks records from offset 1 on/)
})

scenario(
  'a time is refused when a partition has vanished with a return to older files',
  async (site) => {
    await create(site)
    const goBack = await copyFiles(site)
    await site.admin.createPartitions({ orders: { totalCount: 2 } })
    await site.kafka.producer().send('orders', { partition: 1, value: 'undone' })
    await site.backUp()
    const asOfMs = site.now

    await goBack()
    await site.backUp()
    await assert.rejects(restored(site, { asOfMs }), /orders had 2 partitions in backup 1, and has 1 in backup 2/)
  },
  ONE_NODE
)

for (const isTruncated of [false, true]) {
  scenario(
    `records that may have been erased by a time return only on request (truncated: ${isTruncated})`,
    async (site) => {
      await create(site)
      await write(site, 'erased=1 a=1')
      const goBack = await copyFiles(site)
      await write(site, 'b=1')
      await site.backUp()

      if (isTruncated) await goBack()
      await site.admin.deleteRecords([{ ...ORDERS, beforeOffset: 1 }])
      const asOfMs = site.now
      await site.sleep(1000)
      await site.backUp()

      const options = { asOfMs, isPartial: isTruncated }
      await assert.rejects(restored(site, options), /orders-0: offsets 0 to 0\n--with-deleted/)
      assert.equal(await restored(site, { ...options, includesDeleted: true }), 'erased=1 a=1 b=1')
      assert.match(site.warnings.at(-1)!, /^orders-0: offsets 0 to 0 were deleted/)
    },
    ONE_NODE
  )
}

for (const isFull of [false, true]) {
  scenario(`the last backup of lost records stays until it is given up (full: ${isFull})`, async (site) => {
    const keep = { count: 1 }
    await create(site)
    await write(site, 'a=1')
    const goBack = await copyFiles(site)
    await write(site, 'b=2')
    await site.backUp()
    await goBack()
    await write(site, 'c=3 d=4')

    assert.deepEqual((await site.backUp({ keep, isFull })).pruned, [])
    assert.deepEqual((await site.backUp({ keep, isFull })).pruned, [2])
    assert.equal(await restored(site, { backup: 1 }), 'a=1 b=2')

    const [done] = /backups\/\S+\.done/.exec(site.warnings.join(' ')) ?? assert.fail('a warning names the object')
    await site.run(({ archive }) => archive.objects.delete(done))
    await site.backUp({ keep })
    const names = await site.run(({ archive }) => archive.objects.list('backups'))
    assert.deepEqual(
      names.map((name) => name.replace(/-\w+/, '')),
      ['00000004.done', '00000004.json']
    )
  })
}

scenario(
  'the last backup of a topic stays when the cluster returns to files without it',
  async (site) => {
    const goBack = await copyFiles(site)
    await create(site)
    await write(site, 'a=1')
    await site.backUp()
    await goBack()

    assert.deepEqual((await site.backUp({ keep: { count: 1 } })).pruned, [])
    assert.equal(await restored(site), 'a=1')
  },
  ONE_NODE
)

scenario('a topic whose first records are compacted away is not taken for its deleted namesake', async (site) => {
  const pause = async (): Promise<number> => {
    await site.sleep(1000)
    return site.now - 500
  }
  await create(site, COMPACTED)
  await write(site, 'old=1')
  await site.backUp()
  await site.delete('orders')
  await pause()
  await create(site, COMPACTED)
  await write(site, 'ann=1')
  const uncertainMs = await pause()
  await write(site, 'ann=2')
  const asOfMs = await pause()
  await compactUntil(site, 'ann=2')
  await site.backUp()

  assert.equal(await restored(site, { asOfMs, isPartial: true }), 'ann=2')
  await assert.rejects(
    restored(site, { asOfMs: uncertainMs }),
    /orders was deleted and created again, and nothing shows when/
  )
})

scenario(
  'a time around the restore of a deleted topic is refused, and names the backups of both topics',
  async (site) => {
    await create(site)
    await write(site, 'kept=1')
    await site.backUp()
    await write(site, 'discarded=1')
    await site.backUp()

    await site.delete('orders')
    await site.restore({ topics: ['orders'], backup: 1 })
    await write(site, 'new=1')
    await site.sleep(1000)
    const asOfMs = site.now - 500
    await site.backUp()

    const refusal = /restored between backups 2 and 3.* --partial takes the earlier topic.* use --backup 3 without/
    await assert.rejects(restored(site, { asOfMs }), refusal)
    assert.equal(await restored(site, { backup: 3 }), 'kept=1 new=1')
  }
)

scenario(
  'a return to older files is noticed, whichever jobs and locations come between',
  async (site) => {
    await create(site, {}, 'other')
    const goBack = await copyFiles(site)
    await create(site)
    await write(site, 'a=1')
    await site.backUp()
    await site.backUp({ topics: ['orders'] })
    await goBack()

    await site.run((job) =>
      backUp({ ...job, archive: openArchive(site.tool.world, '/safety', job.archive.objects.signal) })
    )
    await site.backUp({ topics: ['other'] })
    assert.deepEqual((await site.backUp({ keep: { count: 1 } })).pruned, [1, 3])
    assert.equal(await restored(site), 'a=1')

    await site.delete('other')
    assert.deepEqual((await site.backUp({ keep: { count: 1 } })).pruned, [4], 'a deleted topic still ages out')
  },
  ONE_NODE
)

for (const isFull of [false, true]) {
  scenario(
    `the last backup of keys that an unclean election has lost stays (full: ${isFull})`,
    async (site) => {
      const [, second, third] = site.cluster.brokers
      const configs = { 'cleanup.policy': 'compact', 'min.insync.replicas': '1' }
      await site.admin.createTopics([{ name: 'orders', replicasAssignments: { 0: [2, 3] }, configs }])
      await write(site, 'a=1')
      await third.server?.shutdown()
      third.node.kill()
      await site.kafka.producer().sendBatch(
        'orders',
        ['b', 'c', 'd'].map((key) => ({ key, value: '1' }))
      )
      await site.backUp()

      await second.server?.shutdown()
      second.node.kill()
      third.boot(third.node.restart())
      while (!third.isUp) await site.sleep(100)
      await site.admin.electLeaders('UNCLEAN', [ORDERS])
      await write(site, 'e=1 f=1 g=1')

      assert.deepEqual((await site.backUp({ keep: { count: 1 }, isFull })).pruned, [])
    },
    { brokers: 3 }
  )
}

scenario(
  'a lost topic is held although it is created again between two jobs with --topic',
  async (site) => {
    await create(site, {}, 'other')
    const goBack = await copyFiles(site)
    await create(site)
    await write(site, 'a=1')
    await site.backUp()
    await goBack()

    await site.backUp({ topics: ['other'] })
    await create(site)
    await site.backUp({ topics: ['orders'] })
    assert.deepEqual((await site.backUp({ keep: { count: 1 } })).pruned, [2, 3])

    await site.delete('orders', 'other')
    await site.restore()
    assert.match(site.warnings.join(), /may have lost records of orders, which this restore .* --backup 1 --topic/)
  },
  ONE_NODE
)

const WITH_ACLS = {
  ...ONE_NODE,
  settings: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true'
  }
}

/** A backup cannot leave its mark then, so only the logs can show a return to older files. */
async function denyMarks(site: Site): Promise<void> {
  const cluster = { resourceType: 'CLUSTER', resourceName: 'kafka-cluster', principal: 'User:*' } as const
  await site.admin.createAcls([
    { ...cluster, operation: 'ALL' },
    { ...cluster, operation: 'ALTER_CONFIGS', permission: 'DENY' }
  ])
}

scenario(
  'a run that may not leave its mark does not hide a return to older files',
  async (site) => {
    await create(site, {}, 'other')
    const goBack = await copyFiles(site)
    await create(site)
    await site.backUp()

    await denyMarks(site)
    await site.backUp({ topics: ['other'] })
    await goBack()

    assert.deepEqual((await site.backUp({ keep: { count: 1 } })).pruned, [2])
  },
  WITH_ACLS
)

scenario(
  'without marks, the last backup of partitions that a topic has lost stays',
  async (site) => {
    await denyMarks(site)
    await create(site)
    const goBack = await copyFiles(site)
    await site.admin.createPartitions({ orders: { totalCount: 3 } })
    await site.sleep(1000)
    await site.backUp()
    await goBack()

    assert.deepEqual((await site.backUp({ keep: { count: 1 } })).pruned, [])
  },
  WITH_ACLS
)

scenario(
  'without marks, the last backup of lost records stays although deleted records are back',
  async (site) => {
    await denyMarks(site)
    await create(site)
    await write(site, 'a=1 b=2')
    const goBack = await copyFiles(site)
    await write(site, 'c=3')
    await site.admin.deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 1 }])
    await site.backUp()
    await goBack()
    await write(site, 'd=4 e=5')

    assert.deepEqual((await site.backUp({ keep: { count: 1 } })).pruned, [])
    assert.equal(await restored(site, { backup: 1 }), 'b=2 c=3')
  },
  WITH_ACLS
)
