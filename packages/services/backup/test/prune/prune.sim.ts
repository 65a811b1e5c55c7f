// --keep, and commands that overlap or are killed.
import assert from 'node:assert/strict'
import { type BackupOptions, backUp, openArchive, prune, release, verify } from '@odradek/backup'
import { Admin, Cluster } from '@odradek/client/internal'
import { hostOf, PORT } from '../../../../../test/cluster/sim-cluster.ts'
import { type BackupFixture, FOLDER } from '../support/backup-fixture.ts'
import {
  chunkFiles,
  contents,
  create,
  interrupt,
  listFiles,
  numbers,
  ORDERS,
  restored,
  scenario,
  write
} from '../support/backup-steps.ts'
import { blockedBy } from '../support/findings.ts'

const KEEP_ONE = { keep: { count: 1 } }

/** Leaves only this record in the topic, so that the next backup needs no earlier chunk. */
async function replaceRecords(fixture: BackupFixture, record: string): Promise<void> {
  await fixture.admin.deleteRecords([{ ...ORDERS, beforeOffset: -1 }])
  await write(fixture, record)
}

scenario('--keep 2 keeps two backups of all topics when a backup of one topic lies between them', async (fixture) => {
  await create(fixture)
  await create(fixture, {}, 'other')
  await write(fixture, 'ann=1')
  await fixture.backUp()
  await fixture.backUp({ topics: ['other'] })

  assert.deepEqual((await fixture.backUp({ keep: { count: 2 } })).pruned, [])
})

scenario('a count and an age keep their backups and the chunks that they share, and nothing else', async (fixture) => {
  await create(fixture)
  await create(fixture, {}, 'gone')
  await write(fixture, 'x=1', 'gone')
  await write(fixture, 'a=1')
  await fixture.backUp()
  await fixture.delete('gone')
  await fixture.sleep(5000)
  await write(fixture, 'b=2')
  await fixture.backUp()

  await assert.rejects(fixture.backUp({ keep: { count: 0 } }), /--keep needs/)
  assert.deepEqual((await fixture.backUp({ ...KEEP_ONE, isDryRun: true })).pruned, [1, 2])
  assert.deepEqual((await fixture.backUp({ keep: { count: 3, ageMs: 1 } })).pruned, [])
  assert.deepEqual((await fixture.backUp({ keep: { ageMs: 4000 } })).pruned, [1])
  assert.equal(await restored(fixture, { backup: 2 }), 'a=1 b=2')

  await replaceRecords(fixture, 'c=3')
  assert.deepEqual((await fixture.backUp(KEEP_ONE)).pruned, [2, 3, 4])
  assert.equal((await listFiles(fixture.tool.world.disk, FOLDER)).length, 3, 'a manifest, its .done and one chunk')
  assert.equal(await restored(fixture), 'c=3')
})

scenario('selections push out each other, but no backup that has more', async (fixture) => {
  await create(fixture)
  await create(fixture, {}, 'other')
  await write(fixture, 'a=1')
  await fixture.backUp()

  for (const choice of [{ topics: ['other'] }, { topics: ['other'] }, { excluded: ['orders'] }]) {
    await fixture.backUp({ ...choice, ...KEEP_ONE })
  }
  assert.deepEqual(await numbers(fixture), [1, 4])

  // Its deletion does not make a topic the business of backups that never wanted it.
  await fixture.delete('orders')
  await fixture.backUp({ excluded: ['orders'], ...KEEP_ONE })
  assert.equal(await restored(fixture), 'a=1')
})

/** Three backups that share no chunk, on a disk without a free byte. */
async function fillDisk(fixture: BackupFixture): Promise<void> {
  await create(fixture)
  for (const record of ['a=1', 'b=2', 'c=3']) {
    await replaceRecords(fixture, record)
    await fixture.backUp()
  }
  const { storage } = fixture.tool
  storage.conditions.capacityBytes = storage.image.usedBytes()
}

const pruneToOne = (fixture: BackupFixture) => fixture.run((job) => prune(job, KEEP_ONE))

for (const canCreateFiles of [true, false]) {
  scenario(`a full disk is pruned without a cluster (empty files possible: ${canCreateFiles})`, async (fixture) => {
    await fillDisk(fixture)
    fixture.cluster.brokers[0].node.kill()
    if (!canCreateFiles) fixture.tool.storage.failNext({ operation: 'open', path: /leases/, code: 'ENOSPC', times: 2 })

    assert.deepEqual((await pruneToOne(fixture)).pruned, [1, 2])
    assert.equal((await chunkFiles(fixture)).length, 1)
    assert.partialDeepStrictEqual(await fixture.run(verify), { backups: 1 })
    assert.deepEqual((await fixture.run(verify)).problems, [])
  })
}

scenario('a backup to a full disk prunes first, but only what --keep allows', async (fixture) => {
  await fillDisk(fixture)
  await replaceRecords(fixture, 'd=4')
  const details = { findings: [{ code: 'LOCATION_FULL', location: FOLDER }] }
  await assert.rejects(fixture.backUp({ keep: { count: 3 } }), { reason: 'BACKUP_BLOCKED', details })
  assert.deepEqual(await numbers(fixture), [1, 2, 3])

  assert.deepEqual((await fixture.backUp(KEEP_ONE)).pruned, [1, 2, 3])
  assert.equal(await restored(fixture), 'd=4')
})

scenario('a long restore from a full disk defers pruning', async (fixture) => {
  await fillDisk(fixture)
  fixture.cluster.brokers[0].node.kill()
  await fixture.run(async ({ archive }) => {
    await using _lease = await archive.protect(assert.fail)
    fixture.tool.clockOffsetMs += 3_600_000
    await fixture.sleep(61_000)
    assert.equal((await pruneToOne(fixture)).isDeferred, true)
  })
  assert.deepEqual((await pruneToOne(fixture)).pruned, [1, 2])
})

scenario('pruning is refused while a backup is running', async (fixture) => {
  await create(fixture)
  await fixture.backUp()
  await write(fixture, 'a=1 b=2')
  fixture.tool.storage.stall(5000, `${FOLDER}/topics`)
  const running = fixture.backUp()

  await fixture.sleep(1000)
  await assert.rejects(pruneToOne(fixture), { reason: 'BACKUP_BLOCKED' })
  await running
  assert.equal(await restored(fixture), 'a=1 b=2')
})

scenario('a damaged manifest stops pruning, until its backup is released', async (fixture) => {
  const { disk } = fixture.tool.world
  await fixture.backUp()
  const [, manifest] = await listFiles(disk, `${FOLDER}/backups`)
  await disk.writeFileAtomic(manifest, Buffer.from('rot'))

  await assert.rejects(fixture.backUp(KEEP_ONE), /Backup 2 is stored, but pruning has failed.*--release 1/)
  await fixture.run((job) => release(job, 1))
  assert.deepEqual((await fixture.backUp(KEEP_ONE)).pruned, [1, 2])
})

scenario('nothing is pruned under a reader, or under a restore that was interrupted', async (fixture) => {
  await create(fixture)
  await write(fixture, 'a=1')
  await fixture.backUp()
  await replaceRecords(fixture, 'b=2')

  await fixture.run(async ({ archive }) => {
    await using _lease = await archive.protect(assert.fail)
    assert.deepEqual((await fixture.backUp(KEEP_ONE)).pruned, [])
  })

  const restoreFirst = () => fixture.restore({ topics: ['orders'], newName: 'copy', backup: 1 })
  await interrupt(fixture, 'Restoring', restoreFirst)
  assert.deepEqual((await fixture.backUp(KEEP_ONE)).pruned, [])

  await restoreFirst()
  assert.deepEqual((await fixture.backUp(KEEP_ONE)).pruned, [1, 2, 3])
})

scenario('a restore that begins at any moment of a pruning run gets a complete backup', async (fixture) => {
  await create(fixture)
  await write(fixture, 'a=1')
  await fixture.backUp()

  for (let delayMs = 0; delayMs < 150; delayMs += 15) {
    const reading = fixture.sleep(delayMs).then(() => restored(fixture))
    await fixture.backUp({ ...KEEP_ONE, isFull: true, topics: ['orders'] })
    assert.equal(await reading, 'a=1')
  }
})

scenario(
  'after a loss of power at any point each listed backup is whole, and the next run clears up',
  async (fixture) => {
    const { tool } = fixture
    await create(fixture)
    await fixture.backUp()

    let crashes = 0
    for (let effect = 40, hasEnded = false; !hasEnded; effect += 1 + fixture.cluster.sim.prng.below(4)) {
      await replaceRecords(fixture, `a=${effect}`)
      tool.crashAtEffect(effect, 'power-loss')
      void fixture.backUp(KEEP_ONE).then(() => {
        hasEnded = true
      })
      while (!hasEnded && tool.isAlive) await fixture.sleep(20)
      tool.cancelCrash()
      if (!tool.isAlive) {
        crashes++
        tool.restart()
      }

      assert.deepEqual((await fixture.run(verify)).problems, [])
      await fixture.backUp(KEEP_ONE)
      assert.equal((await numbers(fixture)).length, 1)
      assert.equal((await chunkFiles(fixture)).length, 1)
    }
    assert.ok(crashes > 20)
  }
)

scenario('only one of several concurrent runs proceeds, and no backup number is assigned twice', async (fixture) => {
  await create(fixture)
  await write(fixture, 'a=1')
  const runs = await Promise.allSettled([fixture.backUp(KEEP_ONE), fixture.backUp(KEEP_ONE), fixture.backUp(KEEP_ONE)])

  const given = runs.flatMap((run) => (run.status === 'fulfilled' ? [run.value.number] : []))
  assert.ok(given.length > 0)
  assert.equal(new Set(given).size, given.length)
  for (const run of runs) assert.ok(run.status === 'fulfilled' || /Another backup has been writing/.test(run.reason))
  assert.equal(await restored(fixture), 'a=1')
})

scenario('a run is refused while a slow one is alive', async (fixture) => {
  await create(fixture)
  await write(fixture, 'a=1')
  fixture.tool.storage.stall(20_000, `${FOLDER}/topics`)
  const slow = fixture.backUp()

  await fixture.sleep(10_000)
  await assert.rejects(fixture.backUp(), /Another backup has been writing/)
  assert.equal((await slow).number, 1)
})

/** Runs a backup on another machine that mounts the same folder, and suspends it after its first chunk. */
async function backUpAndStandStill(fixture: BackupFixture, options: BackupOptions, meanwhile: () => Promise<unknown>) {
  const machine = fixture.cluster.sim.node('second-tool')
  const world = { ...machine.world, disk: fixture.tool.world.disk }
  const cluster = new Cluster({ world, brokers: [`${hostOf(1)}:${PORT}`] })
  await using admin = new Admin(cluster)

  let pause: Promise<unknown> | undefined
  const progress = (): void => {
    if (pause !== undefined) return
    machine.suspend()
    pause = meanwhile().finally(() => machine.resume())
  }
  const archive = openArchive(world, FOLDER, new AbortController().signal)
  return await backUp({ cluster, admin, archive, reporter: { warn: () => {}, progress } }, options)
}

scenario('a run that stood still finds that another has taken over, and adds nothing', async (fixture) => {
  await create(fixture)
  await write(fixture, 'a=1 b=2 c=3 d=4')

  await assert.rejects(
    backUpAndStandStill(fixture, KEEP_ONE, () => fixture.backUp(KEEP_ONE)),
    /another one has taken over/
  )
  assert.deepEqual(await numbers(fixture), [1])
  assert.equal((await chunkFiles(fixture)).length, 4)
  assert.equal(await restored(fixture), 'a=1 b=2 c=3 d=4')
})

scenario(
  'a user who may not delete objects makes backups, and a reader who may not write is warned',
  async (fixture) => {
    await create(fixture)
    await write(fixture, 'a=1')
    fixture.tool.storage.failNext({ operation: 'unlink', code: 'EACCES', times: 100 })
    const startMs = fixture.now
    await fixture.backUp()
    await fixture.backUp()
    assert.ok(fixture.now - startMs < 3000, 'the second run does not wait for the lease of the first')

    fixture.tool.storage.failNext({ operation: 'open', path: /leases/, code: 'EROFS', times: 100 })
    assert.equal(await restored(fixture), 'a=1')
    assert.match(fixture.warnings.join(), /Do not prune this location until/)
  }
)

scenario('the --keep of a job with --topic leaves the backups of the whole cluster alone', async (fixture) => {
  await create(fixture)
  await create(fixture, {}, 'other')
  for (let night = 0; night < 3; night++) await fixture.backUp({ keep: { count: 365 } })

  for (let hour = 0; hour < 2; hour++) await fixture.backUp({ topics: ['orders'], ...KEEP_ONE })
  assert.deepEqual(await numbers(fixture), [1, 2, 3, 5])
  assert.deepEqual(fixture.warnings, [])
})

scenario('a time whose backups are pruned is refused, and --partial takes what is left', async (fixture) => {
  for (const name of ['orders', 'whole', 'gone']) {
    await create(fixture, {}, name)
    await write(fixture, 'a=1 b=2', name)
  }
  await fixture.backUp()
  const asOfMs = fixture.now
  await fixture.admin.deleteRecords([{ ...ORDERS, beforeOffset: 1 }])
  await fixture.delete('gone')
  await fixture.backUp(KEEP_ONE)
  await fixture.delete('orders', 'whole')

  await assert.rejects(
    restored(fixture, { asOfMs }),
    blockedBy({ code: 'RECORDS_MISSING', cause: 'deleted', startOffset: 0 })
  )
  await assert.rejects(
    fixture.restore({ asOfMs, skippedTopics: ['orders'] }),
    blockedBy({ code: 'TOPIC_INCOMPLETE', cause: 'pruned' })
  )
  await assert.rejects(
    restored(fixture, { asOfMs, topics: ['whole'] }),
    blockedBy({ code: 'TOPIC_INCOMPLETE', cause: 'pruned', topic: 'whole' })
  )
  assert.equal(await restored(fixture, { asOfMs, topics: ['whole'], isPartial: true }), 'a=1 b=2')
  assert.equal(await restored(fixture, { asOfMs, isPartial: true }), 'b=2')
})

scenario('a young topic that was set back is not taken for the one of a pruned backup', async (fixture) => {
  const hourly = { topics: ['orders'], ...KEEP_ONE }
  await fixture.backUp()
  await create(fixture, { 'retention.ms': '86400000' })
  await write(fixture, 'kept=1')
  await fixture.sleep(1000)
  const setBackMs = fixture.now - 500
  await write(fixture, 'discarded=1')
  await fixture.sleep(1000)
  const asOfMs = fixture.now - 500
  await fixture.backUp(hourly)

  await fixture.delete('orders')
  await fixture.restore({ topics: ['orders'], asOfMs: setBackMs })
  assert.match(fixture.notes.join(), /retention.ms=86400000.* from the backup after that time/)

  await fixture.backUp()
  assert.ok((await fixture.backUp(hourly)).pruned.includes(2), 'the only backup of the earlier topic is pruned')
  await assert.rejects(
    restored(fixture, { asOfMs }),
    blockedBy({ code: 'TOPIC_INCOMPLETE', cause: 'pruned', topic: 'orders' })
  )
})

scenario(
  'a full point-in-time restore reports a topic that the next backup saw but no backup contains',
  async (fixture) => {
    await create(fixture)
    await fixture.backUp()
    await create(fixture, {}, 'young')
    await write(fixture, 'a=1', 'young')
    await fixture.sleep(1000)
    const asOfMs = fixture.now - 500
    await fixture.backUp({ topics: ['orders'] })
    await fixture.delete('orders', 'young')

    await assert.rejects(
      fixture.restore({ asOfMs }),
      blockedBy({ code: 'TOPIC_INCOMPLETE', cause: 'unsaved', topic: 'young' })
    )
    await fixture.restore({ asOfMs, skippedTopics: ['young'] })
    assert.equal(await contents(fixture, 'orders'), '')
  }
)

scenario(
  'a point-in-time restore of a new topic uses a retention that was shortened later, and reports it',
  async (fixture) => {
    await fixture.backUp()
    await create(fixture)
    await write(fixture, 'a=1')
    await fixture.sleep(1000)
    const asOfMs = fixture.now - 500
    const shorter = [{ name: 'log.retention.ms', op: 'SET', value: '3600000' }] as const
    await fixture.admin.incrementalAlterConfigs([{ type: 'BROKER', name: '', ops: shorter }])
    await fixture.sleep(1000)
    await fixture.backUp()

    assert.equal(await restored(fixture, { asOfMs }), 'a=1')
    assert.match(fixture.notes.join(), /retention.ms=3600000.* from the backup after that time/)
  }
)

scenario('a partially restored topic blocks pruning, even when the backup does not want it', async (fixture) => {
  await create(fixture)
  await write(fixture, 'a=1 b=2 c=3')
  await fixture.backUp({ topics: ['orders'] })
  const copy = { topics: ['orders'], newName: 'copy', backup: 1 }
  await interrupt(fixture, 'Restoring', () => fixture.restore(copy))
  await replaceRecords(fixture, 'd=4')

  for (const choice of [{ topics: ['orders'] }, { excluded: ['copy'] }]) {
    assert.deepEqual((await fixture.backUp({ ...choice, ...KEEP_ONE })).pruned, [])
  }
  await fixture.restore(copy)
  assert.equal(await contents(fixture, 'copy'), 'a=1 b=2 c=3')
  assert.deepEqual((await fixture.backUp(KEEP_ONE)).pruned, [1, 2, 3])
})

scenario('a time whose backups are pruned is refused between two kept backups too', async (fixture) => {
  const options = { excluded: ['logs'], ...KEEP_ONE }
  for (const name of ['orders', 'logs']) await create(fixture, {}, name)
  await fixture.backUp()
  await create(fixture, {}, 'gone')
  for (const name of ['orders', 'gone']) await write(fixture, 'a=1', name)
  await fixture.backUp(options)
  const asOfMs = fixture.now
  await fixture.delete('gone')
  await fixture.backUp(options)
  assert.deepEqual(await numbers(fixture), [1, 3])
  await fixture.delete('orders', 'logs')

  await assert.rejects(
    fixture.restore({ asOfMs, skippedTopics: ['logs'] }),
    blockedBy({ code: 'TOPIC_INCOMPLETE', cause: 'pruned' })
  )
  assert.equal(await restored(fixture, { asOfMs }), 'a=1')
})

scenario(
  'without a proof of its deletion, the last backup of a missing topic stays',
  async (fixture) => {
    await fixture.denyMarks()
    await create(fixture)
    for (let count = 0; count < 2; count++) await fixture.backUp()
    await fixture.delete('orders')

    assert.deepEqual((await fixture.backUp(KEEP_ONE)).pruned, [1])
    assert.deepEqual((await fixture.backUp(KEEP_ONE)).pruned, [3])
    assert.match(fixture.warnings.join(), /Backup 2 is not pruned, because it has data that no newer backup has/)

    await fixture.restore({ skipsAcls: true })
    assert.match(fixture.warnings.join(), /lost rather than deleted.*--backup 2 --topic orders/)
  },
  {
    settings: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true'
    }
  }
)
