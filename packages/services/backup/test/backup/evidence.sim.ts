// An increment has evidence for its base, or copies again.
import assert from 'node:assert/strict'
import { backUp, openArchive, release, verify } from '@odradek/backup'
import { type BackupFixture, FOLDER } from '../support/backup-fixture.ts'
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
} from '../support/backup-steps.ts'
import { blockedBy } from '../support/findings.ts'
import { copyFiles, ONE_NODE } from '../support/rollback.ts'

/** Has the second of the records `ann=1 bob=1` removed. Returns a time before that. */
async function removeBob(fixture: BackupFixture, removal: string): Promise<number> {
  await fixture.sleep(100)
  const timeMs = fixture.now
  await fixture.sleep(100)

  if (removal === 'deletion') {
    await fixture.admin.deleteRecords([{ ...ORDERS, beforeOffset: 2 }])
    return timeMs
  }

  await configure(fixture, COMPACTED)
  await write(fixture, 'bob=2')
  await fixture.sleep(100)
  await write(fixture, 'cy=1')
  await fixture.sleep(3000)
  assert.equal(await contents(fixture), 'ann=1 bob=2 cy=1')
  return timeMs
}

/** Leaves of the newest manifest only what version 1 had. */
async function downgrade(fixture: BackupFixture): Promise<void> {
  const { leftOut: _, ...manifest } = await newestManifest(fixture)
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
  await fixture.tool.world.disk.removeTree(`${FOLDER}/backups`)
  await fixture.run(({ archive }) => archive.finish({ ...manifest, topics, version: 1 }))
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
    `a node's data directory is rolled back and gets ${later}, after a backup that is ${earlier}`,
    async (fixture) => {
      await create(fixture, configs)
      await write(fixture, 'a=1')
      const goBack = await copyFiles(fixture)
      if (earlier === 'interrupted') await fixture.backUp()
      await write(fixture, 'b=2 c=3')
      await (earlier === 'interrupted' ? interrupt(fixture, 'Copying', () => fixture.backUp()) : fixture.backUp())
      if (earlier === 'of version 1') await downgrade(fixture)

      await goBack()
      await write(fixture, later)
      await fixture.backUp()

      assert.equal(await restored(fixture), `a=1 ${later}`)
      assert.match(fixture.warnings.join(), /orders-0 has lost records/)
      if (earlier !== 'interrupted') assert.equal(await restored(fixture, { backup: 1 }), 'a=1 b=2 c=3')
    },
    ONE_NODE
  )
}

scenario(
  "a node's data directory is rolled back in the middle of a backup",
  async (fixture) => {
    await create(fixture)
    const goBack = await copyFiles(fixture)
    await write(fixture, 'a=1 b=1 c=1 d=1')

    await paused(fixture, () => fixture.backUp(), {
      meanwhile: () => goBack().then(() => write(fixture, 'a=2 b=2 c=2 d=2'))
    })
    assert.equal(await restored(fixture), 'a=2 b=2 c=2 d=2')
  },
  ONE_NODE
)

scenario(
  'deleted records that return with a data directory rollback are backed up',
  async (fixture) => {
    await create(fixture)
    await write(fixture, 'a=1 b=2')
    const goBack = await copyFiles(fixture)
    await fixture.admin.deleteRecords([{ ...ORDERS, beforeOffset: 1 }])
    await fixture.backUp()

    await goBack()
    await fixture.backUp()
    assert.equal(await restored(fixture), 'a=1 b=2')
  },
  ONE_NODE
)

scenario(
  'a batch of another history is not taken for the compacted end of the last backup',
  async (fixture) => {
    await create(fixture, COMPACTED)
    const goBack = await copyFiles(fixture)
    await write(fixture, 'ann=undone')
    await fixture.backUp()

    await goBack()
    await fixture.kafka.producer().sendBatch(
      'orders',
      ['ann', 'bob'].map((key) => ({ key, value: '1' }))
    )
    await fixture.backUp()
    assert.equal(await restored(fixture), 'ann=1 bob=1')
  },
  ONE_NODE
)

scenario(
  'a tombstone that a data directory rollback has undone deletes nothing, although compaction hides the difference',
  async (fixture) => {
    await create(fixture, { 'cleanup.policy': 'compact' })
    await write(fixture, 'ann=1')
    const goBack = await copyFiles(fixture)
    await write(fixture, 'ann=')
    await fixture.backUp()

    await goBack()
    await configure(fixture, COMPACTED)
    await write(fixture, 'bob=1 bob=2')
    await compactUntil(fixture, 'ann=1 bob=2')
    await fixture.backUp()
    assert.equal(await restored(fixture), 'ann=1 bob=2')
  },
  ONE_NODE
)

for (const policy of ['compact', 'delete']) {
  scenario(
    `a key stays erased when the settings that erased it are undone, to the policy ${policy}`,
    async (fixture) => {
      const usual = { ...COMPACTED, 'cleanup.policy': policy, 'delete.retention.ms': '86400000' }
      await create(fixture, usual)
      await write(fixture, 'ann=1')
      await fixture.backUp()
      await write(fixture, 'bob=2')
      await fixture.backUp()

      await configure(fixture, { ...COMPACTED, 'delete.retention.ms': '100' })
      await write(fixture, 'ann=')
      await compactUntil(fixture, 'bob=2')
      await configure(fixture, { ...usual, 'min.compaction.lag.ms': '86400000' })
      // An aborted value replaces nothing.
      const aborted = fixture.kafka.producer({ transactionalId: 'writer' }).transaction(async (open) => {
        await open.send('orders', { key: 'ann', value: 'aborted' })
        throw new Error('abort')
      })
      await assert.rejects(aborted, /abort/)

      await fixture.backUp()
      assert.equal(await restored(fixture), 'bob=2')
    }
  )
}

scenario(
  'a compacted topic is continued long after delete.retention.ms, while no key has vanished',
  async (fixture) => {
    await create(fixture, { ...COMPACTED, 'delete.retention.ms': '2000' })
    await write(fixture, `big=${'x'.repeat(10_000)} ann=1 bob=1`)
    await fixture.backUp()
    await write(fixture, 'bob= cy=1')
    await fixture.backUp()

    await write(fixture, 'ann=2 ann=3')
    await compactUntil(fixture, `big=${'x'.repeat(10_000)} cy=1 ann=3`)
    assert.ok((await fixture.backUp()).bytes < 5000)
    assert.match(await restored(fixture), /x ann=1 bob=1 bob= cy=1 ann=3$/)

    await fixture.backUp({ isFull: true })
    assert.equal(await restored(fixture), await contents(fixture))
  }
)

scenario('a series begins anew when compaction has removed most of its records', async (fixture) => {
  await create(fixture, { ...COMPACTED, 'min.compaction.lag.ms': '86400000' })
  const updates = Array.from({ length: 11_000 }, () => ({ key: 'ann', value: '1' }))
  await fixture.kafka.producer().sendBatch('orders', updates)
  await fixture.backUp()

  await configure(fixture, { 'min.compaction.lag.ms': '0' })
  await compactUntil(fixture, 'ann=1')
  await fixture.backUp()
  assert.equal(await restored(fixture), 'ann=1')
})

scenario(
  'chunks that are missing, or that a verification finds damaged, are copied again for all backups',
  async (fixture) => {
    const { disk } = fixture.tool.world
    await create(fixture)
    await write(fixture, 'a=1 b=2 c=3 d=4')
    const { bytes } = await fixture.backUp()
    const [first, second, , last] = await chunkFiles(fixture)

    await disk.unlink(first)
    assert.equal((await fixture.backUp()).bytes, bytes / 4)

    for (const path of [second, last]) await disk.writeFileAtomic(path, Buffer.from('rot'))
    assert.equal((await fixture.run(verify)).problems.length, 1)
    assert.equal((await fixture.backUp()).bytes, bytes / 2)

    assert.deepEqual((await fixture.run(verify)).problems, [])
    assert.equal(await restored(fixture, { backup: 1 }), 'a=1 b=2 c=3 d=4')
  }
)

scenario(
  'a lost chunk is not replaced by a compacted one, which would hide the damage of an old backup',
  async (fixture) => {
    await create(fixture, COMPACTED)
    await write(fixture, 'ann=1 bob=1')
    await fixture.backUp()
    await fixture.tool.world.disk.unlink((await chunkFiles(fixture))[0])
    await write(fixture, 'ann=2')
    await compactUntil(fixture, 'bob=1 ann=2')

    await fixture.backUp()
    assert.equal(await restored(fixture), 'bob=1 ann=2')
    await assert.rejects(restored(fixture, { backup: 1 }), /missing|damaged/)
  }
)

scenario(
  'no record is copied twice after version 1, a selection, a failed write or a damaged manifest',
  async (fixture) => {
    await create(fixture)
    await create(fixture, {}, 'other')
    await write(fixture, 'a=1')
    const { bytes } = await fixture.backUp()
    await downgrade(fixture)

    await fixture.backUp({ topics: ['other'] })
    await write(fixture, 'b=2')
    fixture.tool.storage.failNext({ operation: 'write', path: /\.log$/ })
    await assert.rejects(fixture.backUp(), /EIO/)
    assert.equal((await fixture.backUp()).bytes, bytes)

    const { disk } = fixture.tool.world
    await disk.unlink((await listFiles(disk, FOLDER)).findLast((path) => path.endsWith('.json'))!)
    assert.partialDeepStrictEqual(await fixture.backUp(), { number: 4, bytes: 0 })
    assert.equal(await restored(fixture), 'a=1 b=2')
  }
)

scenario('a disk that cannot be read is not taken for a damaged backup', async (fixture) => {
  await create(fixture)
  await write(fixture, 'a=1')
  await fixture.backUp()

  for (const path of [/\.json$/, /\.log$/]) {
    fixture.tool.storage.failNext({ operation: 'read', path })
    await assert.rejects(fixture.run(verify), /EIO/)
  }
  assert.deepEqual((await fixture.run(verify)).problems, [])
})

for (const isLastWrite of [true, false]) {
  scenario(
    `a time ${isLastWrite ? 'after' : 'before'} the last write joins no histories whose difference is compacted away`,
    async (fixture) => {
      await create(fixture, { 'cleanup.policy': 'compact' })
      await write(fixture, 'ann=1')
      const goBack = await copyFiles(fixture)
      await write(fixture, 'cy=undone')
      await fixture.backUp()

      await goBack()
      await configure(fixture, COMPACTED)
      await write(fixture, 'bob=1 bob=2')
      await fixture.sleep(100)
      await write(fixture, 'dan=1')
      await fixture.sleep(3000)
      assert.equal(await contents(fixture), 'ann=1 bob=2 dan=1')

      const asOfMs = fixture.now
      await fixture.sleep(100)
      if (!isLastWrite) await write(fixture, 'eve=late')
      await fixture.backUp()

      if (isLastWrite) assert.equal(await restored(fixture, { asOfMs }), 'ann=1 bob=2 dan=1')
      else
        await assert.rejects(restored(fixture, { asOfMs }), blockedBy({ code: 'RECORDS_MISSING', cause: 'unproven' }))
    },
    ONE_NODE
  )
}

// A node with a separate controller gets a new leader epoch. One that is its own forgets the time of the last backup.
for (const isCombined of [true, false]) {
  for (const removal of ['compaction', 'deletion']) {
    scenario(
      `a time joins no histories after ${removal} of all that differs, ${isCombined ? 'with' : 'without'} older metadata`,
      async (fixture) => {
        await create(fixture, removal === 'compaction' ? { 'cleanup.policy': 'compact' } : {})
        await write(fixture, 'ann=1')
        const goBack = await copyFiles(fixture)
        await write(fixture, 'bob=undone')
        await fixture.backUp()

        await goBack()
        await write(fixture, 'bob=1')
        const asOfMs = await removeBob(fixture, removal)
        await fixture.backUp()
        await assert.rejects(restored(fixture, { asOfMs }), blockedBy({ code: 'RECORDS_MISSING', cause: 'unproven' }))

        // The doubt outlasts the backup that had it.
        await fixture.backUp()
        const { disk } = fixture.tool.world
        await disk.unlink((await listFiles(disk, FOLDER)).filter((path) => path.endsWith('.done'))[1])
        await assert.rejects(restored(fixture, { asOfMs }), blockedBy({ code: 'RECORDS_MISSING', cause: 'unproven' }))
      },
      { isCombined }
    )
  }
}

for (const removal of ['compaction', 'deletion']) {
  scenario(`a time is restored after ${removal} of the last saved record, under the same leader`, async (fixture) => {
    await create(fixture, removal === 'compaction' ? { 'cleanup.policy': 'compact' } : {})
    await write(fixture, 'ann=1 bob=1')
    await fixture.backUp()

    const asOfMs = await removeBob(fixture, removal)
    await fixture.backUp()
    assert.equal(await restored(fixture, { asOfMs, includesDeleted: true }), 'ann=1 bob=1')
  })
}

scenario(
  'a time has no undone records of an interrupted backup, although compaction hides the difference',
  async (fixture) => {
    await create(fixture, { 'cleanup.policy': 'compact' })
    await write(fixture, 'ann=1')
    await fixture.backUp()
    const goBack = await copyFiles(fixture)
    await write(fixture, 'bob=undone')
    await interrupt(fixture, 'Copying compacted topics', () => fixture.backUp())

    await goBack()
    await write(fixture, 'bob=1')
    const asOfMs = await removeBob(fixture, 'compaction')
    await fixture.backUp()
    await assert.rejects(
      restored(fixture, { asOfMs }),
      blockedBy({ code: 'RECORDS_MISSING', cause: 'compacted', startOffset: 1 })
    )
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
    async (fixture) => {
      await create(fixture, { 'cleanup.policy': 'compact' })
      await write(fixture, 'ann=1')
      await using producer = fixture.kafka.producer({ transactionalId: 'writer' })
      const aborted = producer.transaction(async (open) => {
        await open.send('orders', { key: 'ann', value })
        await write(fixture, 'bob=1')
        await fixture.backUp()
        throw new Error('abort')
      })
      await assert.rejects(aborted, /abort/)
      await producer.transaction((open) => open.send('orders', { key: nextKey, value: '2' }))

      await configure(fixture, { ...COMPACTED, 'delete.retention.ms': '1' })
      for (let cleaning = 0; cleaning < 4; cleaning++) {
        await write(fixture, 'filler=1')
        await fixture.sleep(1000)
      }
      await fixture.backUp()
      assert.equal(await restored(fixture), expected)
    },
    { releaseVersion }
  )
}

scenario('a time is refused when a topic was compacted only between two backups', async (fixture) => {
  await create(fixture)
  await write(fixture, 'ann=1')
  await fixture.backUp()

  await write(fixture, 'bob=1')
  const asOfMs = await removeBob(fixture, 'compaction')
  await configure(fixture, { 'cleanup.policy': 'delete' })
  await fixture.backUp()
  await assert.rejects(
    restored(fixture, { asOfMs }),
    blockedBy({ code: 'RECORDS_MISSING', cause: 'compacted', startOffset: 1 })
  )
})

scenario(
  'a point-in-time restore is refused when a partition has vanished with a data directory rollback',
  async (fixture) => {
    await create(fixture)
    const goBack = await copyFiles(fixture)
    await fixture.admin.createPartitions({ orders: { totalCount: 2 } })
    await fixture.kafka.producer().send('orders', { partition: 1, value: 'undone' })
    await fixture.backUp()
    const asOfMs = fixture.now

    await goBack()
    await fixture.backUp()
    await assert.rejects(restored(fixture, { asOfMs }), blockedBy({ code: 'TOPIC_INCOMPLETE', cause: 'shrunk' }))
  },
  ONE_NODE
)

for (const isTruncated of [false, true]) {
  scenario(
    `records that may have been erased by a time return only on request (truncated: ${isTruncated})`,
    async (fixture) => {
      await create(fixture)
      await write(fixture, 'erased=1 a=1')
      const goBack = await copyFiles(fixture)
      await write(fixture, 'b=1')
      await fixture.backUp()

      if (isTruncated) await goBack()
      await fixture.admin.deleteRecords([{ ...ORDERS, beforeOffset: 1 }])
      const asOfMs = fixture.now
      await fixture.sleep(1000)
      await fixture.backUp()

      const options = { asOfMs, isPartial: isTruncated }
      await assert.rejects(
        restored(fixture, options),
        blockedBy({ code: 'RECORDS_ERASED', startOffset: 0, endOffset: 1 })
      )
      assert.equal(await restored(fixture, { ...options, includesDeleted: true }), 'erased=1 a=1 b=1')
      assert.match(fixture.notes.join(), /orders-0, offsets 0 to 0: restored/)
    },
    ONE_NODE
  )
}

for (const isFull of [false, true]) {
  scenario(`the last backup of lost records stays until it is released (full: ${isFull})`, async (fixture) => {
    const keep = { count: 1 }
    await create(fixture)
    await write(fixture, 'a=1')
    const goBack = await copyFiles(fixture)
    await write(fixture, 'b=2')
    await fixture.backUp()
    await goBack()
    await write(fixture, 'c=3 d=4')

    assert.deepEqual((await fixture.backUp({ keep, isFull })).pruned, [])
    assert.deepEqual((await fixture.backUp({ keep, isFull })).pruned, [2])
    assert.equal(await restored(fixture, { backup: 1 }), 'a=1 b=2')

    assert.match(fixture.warnings.join(), /odradek backup \/backups --release 1/)
    await assert.rejects(
      fixture.run((job) => release(job, 3)),
      { reason: 'BACKUP_BLOCKED' }
    )
    await fixture.run((job) => release(job, 1))
    await fixture.backUp({ keep })
    const names = await fixture.run(({ archive }) => archive.objects.list('backups'))
    assert.deepEqual(
      names.map((name) => name.replace(/-\w+/, '')),
      ['00000004.done', '00000004.json']
    )
  })
}

scenario(
  'the last backup of a topic stays when the cluster returns to files without it',
  async (fixture) => {
    const goBack = await copyFiles(fixture)
    await create(fixture)
    await write(fixture, 'a=1')
    await fixture.backUp()
    await goBack()

    assert.deepEqual((await fixture.backUp({ keep: { count: 1 } })).pruned, [])
    assert.equal(await restored(fixture), 'a=1')
  },
  ONE_NODE
)

scenario('a topic whose first records are compacted away is not taken for its deleted namesake', async (fixture) => {
  const pause = async (): Promise<number> => {
    await fixture.sleep(1000)
    return fixture.now - 500
  }
  await create(fixture, COMPACTED)
  await write(fixture, 'old=1')
  await fixture.backUp()
  await fixture.delete('orders')
  await pause()
  await create(fixture, COMPACTED)
  await write(fixture, 'ann=1')
  const uncertainMs = await pause()
  await write(fixture, 'ann=2')
  const asOfMs = await pause()
  await compactUntil(fixture, 'ann=2')
  await fixture.backUp()

  assert.equal(await restored(fixture, { asOfMs, isPartial: true }), 'ann=2')
  await assert.rejects(
    restored(fixture, { asOfMs: uncertainMs }),
    blockedBy({ code: 'TOPIC_INCOMPLETE', cause: 'recreated' })
  )
})

scenario(
  'a point-in-time restore around the restore of a deleted topic is refused, and the error lists the backups of both topics',
  async (fixture) => {
    await create(fixture)
    await write(fixture, 'kept=1')
    await fixture.backUp()
    await write(fixture, 'discarded=1')
    await fixture.backUp()

    await fixture.delete('orders')
    await fixture.restore({ topics: ['orders'], backup: 1 })
    await write(fixture, 'new=1')
    await fixture.sleep(1000)
    const asOfMs = fixture.now - 500
    await fixture.backUp()

    const refusal = blockedBy({ code: 'TOPIC_INCOMPLETE', cause: 'recreated', backup: 2 })
    await assert.rejects(restored(fixture, { asOfMs }), refusal)
    assert.equal(await restored(fixture, { backup: 3 }), 'kept=1 new=1')
  }
)

scenario(
  'a data directory rollback is noticed, regardless of the jobs and locations in between',
  async (fixture) => {
    await create(fixture, {}, 'other')
    const goBack = await copyFiles(fixture)
    await create(fixture)
    await write(fixture, 'a=1')
    await fixture.backUp()
    await fixture.backUp({ topics: ['orders'] })
    await goBack()

    await fixture.run((job) =>
      backUp({ ...job, archive: openArchive(fixture.tool.world, '/safety', job.archive.objects.signal) })
    )
    await fixture.backUp({ topics: ['other'] })
    assert.deepEqual((await fixture.backUp({ keep: { count: 1 } })).pruned, [1, 3])
    assert.equal(await restored(fixture), 'a=1')

    await fixture.delete('other')
    assert.deepEqual((await fixture.backUp({ keep: { count: 1 } })).pruned, [4], 'a deleted topic still ages out')
  },
  ONE_NODE
)

for (const isFull of [false, true]) {
  scenario(
    `the last backup of keys that an unclean election has lost stays (full: ${isFull})`,
    async (fixture) => {
      const [, second, third] = fixture.cluster.brokers
      const configs = { 'cleanup.policy': 'compact', 'min.insync.replicas': '1' }
      await fixture.admin.createTopics([{ name: 'orders', replicasAssignments: { 0: [2, 3] }, configs }])
      await write(fixture, 'a=1')
      await third.server?.shutdown()
      third.node.kill()
      await fixture.kafka.producer().sendBatch(
        'orders',
        ['b', 'c', 'd'].map((key) => ({ key, value: '1' }))
      )
      await fixture.backUp()

      await second.server?.shutdown()
      second.node.kill()
      third.boot(third.node.restart())
      while (!third.isUp) await fixture.sleep(100)
      await fixture.admin.electLeaders('UNCLEAN', [ORDERS])
      await write(fixture, 'e=1 f=1 g=1')

      assert.deepEqual((await fixture.backUp({ keep: { count: 1 }, isFull })).pruned, [])
    },
    { brokers: 3 }
  )
}

const WITH_ACLS = {
  ...ONE_NODE,
  settings: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true'
  }
}

scenario(
  'a run that may not write its backup timestamp does not hide a data directory rollback',
  async (fixture) => {
    await create(fixture, {}, 'other')
    const goBack = await copyFiles(fixture)
    await create(fixture)
    await fixture.backUp()

    await fixture.denyMarks()
    await fixture.backUp({ topics: ['other'] })
    await goBack()

    assert.deepEqual((await fixture.backUp({ keep: { count: 1 } })).pruned, [2])
  },
  WITH_ACLS
)

scenario(
  'without backup timestamps, the last backup of partitions that a topic has lost is kept',
  async (fixture) => {
    await fixture.denyMarks()
    await create(fixture)
    const goBack = await copyFiles(fixture)
    await fixture.admin.createPartitions({ orders: { totalCount: 3 } })
    await fixture.sleep(1000)
    await fixture.backUp()
    await goBack()

    assert.deepEqual((await fixture.backUp({ keep: { count: 1 } })).pruned, [])
  },
  WITH_ACLS
)

scenario(
  'without backup timestamps, the last backup of lost records is kept although deleted records have returned',
  async (fixture) => {
    await fixture.denyMarks()
    await create(fixture)
    await write(fixture, 'a=1 b=2')
    const goBack = await copyFiles(fixture)
    await write(fixture, 'c=3')
    await fixture.admin.deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 1 }])
    await fixture.backUp()
    await goBack()
    await write(fixture, 'd=4 e=5')

    assert.deepEqual((await fixture.backUp({ keep: { count: 1 } })).pruned, [])
    assert.equal(await restored(fixture, { backup: 1 }), 'b=2 c=3')
  },
  WITH_ACLS
)
