// --keep, and commands that overlap or are killed.
import assert from 'node:assert/strict'
import { type BackupOptions, backUp, openArchive, verify } from '@odradek/backup'
import { Admin, Cluster } from '@odradek/client/admin'
import { hostOf, PORT } from '../../cluster/sim-cluster.ts'
import { FOLDER, type Site } from '../site.ts'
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
} from './support.ts'

const KEEP_ONE = { keep: { count: 1 } }

/** Leaves only this record in the topic, so that the next backup needs no earlier chunk. */
async function replaceRecords(site: Site, record: string): Promise<void> {
  await site.admin.deleteRecords([{ ...ORDERS, beforeOffset: -1 }])
  await write(site, record)
}

scenario('a count and an age keep their backups and the chunks that they share, and nothing else', async (site) => {
  await create(site)
  await create(site, {}, 'gone')
  await write(site, 'x=1', 'gone')
  await write(site, 'a=1')
  await site.backUp()
  await site.delete('gone')
  await site.sleep(5000)
  await write(site, 'b=2')
  await site.backUp()

  await assert.rejects(site.backUp({ keep: { count: 0 } }), /--keep needs/)
  assert.deepEqual((await site.backUp({ ...KEEP_ONE, isDryRun: true })).pruned, [1, 2])
  assert.deepEqual((await site.backUp({ keep: { count: 3, ageMs: 1 } })).pruned, [])
  assert.deepEqual((await site.backUp({ keep: { ageMs: 4000 } })).pruned, [1])
  assert.equal(await restored(site, { backup: 2 }), 'a=1 b=2')

  await replaceRecords(site, 'c=3')
  assert.deepEqual((await site.backUp(KEEP_ONE)).pruned, [2, 3, 4])
  assert.equal((await listFiles(site.tool.world.disk, FOLDER)).length, 3, 'a manifest, its .done and one chunk')
  assert.equal(await restored(site), 'c=3')
})

scenario('selections push out each other, but no backup that has more', async (site) => {
  await create(site)
  await create(site, {}, 'other')
  await write(site, 'a=1')
  await site.backUp()

  for (const choice of [{ topics: ['other'] }, { topics: ['other'] }, { excluded: ['orders'] }]) {
    await site.backUp({ ...choice, ...KEEP_ONE })
  }
  assert.deepEqual(await numbers(site), [1, 4])

  // Its deletion does not make a topic the business of backups that never wanted it.
  await site.delete('orders')
  await site.backUp({ excluded: ['orders'], ...KEEP_ONE })
  assert.equal(await restored(site), 'a=1')
})

scenario('a damaged manifest stops pruning, until its backup is given up', async (site) => {
  const { disk } = site.tool.world
  await site.backUp()
  const [done, manifest] = await listFiles(disk, `${FOLDER}/backups`)
  await disk.writeFileAtomic(manifest, Buffer.from('rot'))

  await assert.rejects(site.backUp(KEEP_ONE), /Backup 2 is stored, but pruning has failed.*deleting .*\.done/)
  await disk.unlink(done)
  assert.deepEqual((await site.backUp(KEEP_ONE)).pruned, [2])
})

scenario('nothing is pruned under a reader, or under a restore that was interrupted', async (site) => {
  await create(site)
  await write(site, 'a=1')
  await site.backUp()
  await replaceRecords(site, 'b=2')

  await site.run(async ({ archive }) => {
    await using _lease = await archive.protect(assert.fail)
    assert.deepEqual((await site.backUp(KEEP_ONE)).pruned, [])
  })

  const restoreFirst = () => site.restore({ topics: ['orders'], newName: 'copy', backup: 1 })
  await interrupt(site, 'Restoring', restoreFirst)
  assert.deepEqual((await site.backUp(KEEP_ONE)).pruned, [])

  await restoreFirst()
  assert.deepEqual((await site.backUp(KEEP_ONE)).pruned, [1, 2, 3])
})

scenario('a restore that begins at any moment of a pruning run gets a whole backup', async (site) => {
  await create(site)
  await write(site, 'a=1')
  await site.backUp()

  for (let delayMs = 0; delayMs < 150; delayMs += 15) {
    const reading = site.sleep(delayMs).then(() => restored(site))
    await site.backUp({ ...KEEP_ONE, isFull: true, topics: ['orders'] })
    assert.equal(await reading, 'a=1')
  }
})

scenario('after a loss of power at any point each listed backup is whole, and the next run clears up', async (site) => {
  const { tool } = site
  await create(site)
  await site.backUp()

  let crashes = 0
  for (let effect = 40, hasEnded = false; !hasEnded; effect += 1 + site.cluster.sim.prng.below(4)) {
    await replaceRecords(site, `a=${effect}`)
    tool.crashAtEffect(effect, 'power-loss')
    void site.backUp(KEEP_ONE).then(() => {
      hasEnded = true
    })
    while (!hasEnded && tool.isAlive) await site.sleep(20)
    tool.cancelCrash()
    if (!tool.isAlive) {
      crashes++
      tool.restart()
    }

    assert.deepEqual((await site.run(verify)).problems, [])
    await site.backUp(KEEP_ONE)
    assert.equal((await numbers(site)).length, 1)
    assert.equal((await chunkFiles(site)).length, 1)
  }
  assert.ok(crashes > 20)
})

scenario('of runs that begin together one goes on, and no number is given twice', async (site) => {
  await create(site)
  await write(site, 'a=1')
  const runs = await Promise.allSettled([site.backUp(KEEP_ONE), site.backUp(KEEP_ONE), site.backUp(KEEP_ONE)])

  const given = runs.flatMap((run) => (run.status === 'fulfilled' ? [run.value.number] : []))
  assert.ok(given.length > 0)
  assert.equal(new Set(given).size, given.length)
  for (const run of runs) assert.ok(run.status === 'fulfilled' || /Another backup has been writing/.test(run.reason))
  assert.equal(await restored(site), 'a=1')
})

scenario('a run is refused while a slow one is alive', async (site) => {
  await create(site)
  await write(site, 'a=1')
  site.tool.storage.stall(20_000, `${FOLDER}/topics`)
  const slow = site.backUp()

  await site.sleep(10_000)
  await assert.rejects(site.backUp(), /Another backup has been writing/)
  assert.equal((await slow).number, 1)
})

/** Runs a backup on another machine that mounts the same folder, and suspends it after its first chunk. */
async function backUpAndStandStill(site: Site, options: BackupOptions, meanwhile: () => Promise<unknown>) {
  const machine = site.cluster.sim.node('second-tool')
  const world = { ...machine.world, disk: site.tool.world.disk }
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

scenario('a run that stood still finds that another has taken over, and adds nothing', async (site) => {
  await create(site)
  await write(site, 'a=1 b=2 c=3 d=4')

  await assert.rejects(
    backUpAndStandStill(site, KEEP_ONE, () => site.backUp(KEEP_ONE)),
    /another one has taken over/
  )
  assert.deepEqual(await numbers(site), [1])
  assert.equal((await chunkFiles(site)).length, 4)
  assert.equal(await restored(site), 'a=1 b=2 c=3 d=4')
})

scenario('a user who may not delete objects makes backups, and a reader who may not write is warned', async (site) => {
  await create(site)
  await write(site, 'a=1')
  site.tool.storage.failNext({ operation: 'unlink', code: 'EACCES', times: 100 })
  const startMs = site.now
  await site.backUp()
  await site.backUp()
  assert.ok(site.now - startMs < 3000, 'the second run does not wait for the lease of the first')

  site.tool.storage.failNext({ operation: 'open', path: /leases/, code: 'EROFS', times: 100 })
  assert.equal(await restored(site), 'a=1')
  assert.match(site.warnings.join(), /Run no backup with --keep until/)
})

scenario('the --keep of a job with --topic leaves the backups of the whole cluster alone', async (site) => {
  await create(site)
  await create(site, {}, 'other')
  for (let night = 0; night < 3; night++) await site.backUp({ keep: { count: 365 } })

  for (let hour = 0; hour < 2; hour++) await site.backUp({ topics: ['orders'], ...KEEP_ONE })
  assert.deepEqual(await numbers(site), [1, 2, 3, 5])
  assert.deepEqual(site.warnings, [])
})

scenario('a time whose backups are pruned is refused, and --partial takes what is left', async (site) => {
  for (const name of ['orders', 'whole', 'gone']) {
    await create(site, {}, name)
    await write(site, 'a=1 b=2', name)
  }
  await site.backUp()
  const asOfMs = site.now
  await site.admin.deleteRecords([{ ...ORDERS, beforeOffset: 1 }])
  await site.delete('gone')
  await site.backUp(KEEP_ONE)
  await site.delete('orders', 'whole')

  await assert.rejects(restored(site, { asOfMs }), /orders-0 lacks the offsets 0 to/)
  await assert.rejects(site.restore({ asOfMs, skippedTopics: ['orders'] }), /are pruned, so topics/)
  await assert.rejects(restored(site, { asOfMs, topics: ['whole'] }), /nothing shows that whole was not deleted/)
  assert.equal(await restored(site, { asOfMs, topics: ['whole'], isPartial: true }), 'a=1 b=2')
  assert.equal(await restored(site, { asOfMs, isPartial: true }), 'b=2')
})

scenario('a young topic that was set back is not taken for the one of a pruned backup', async (site) => {
  const hourly = { topics: ['orders'], ...KEEP_ONE }
  await site.backUp()
  await create(site, { 'retention.ms': '86400000' })
  await write(site, 'kept=1')
  await site.sleep(1000)
  const setBackMs = site.now - 500
  await write(site, 'discarded=1')
  await site.sleep(1000)
  const asOfMs = site.now - 500
  await site.backUp(hourly)

  await site.delete('orders')
  await site.restore({ topics: ['orders'], asOfMs: setBackMs })
  assert.match(
    site.warnings.join('\n'),
    /they come from backup 2. It gets cleanup.policy=delete, retention.ms=86400000/
  )

  await site.backUp()
  assert.ok((await site.backUp(hourly)).pruned.includes(2), 'the only backup of the earlier topic is pruned')
  await assert.rejects(restored(site, { asOfMs }), /are pruned, so nothing shows that orders was not deleted/)
})

scenario('a restore of all as of a time names a topic that the next backup saw, and that none has', async (site) => {
  await create(site)
  await site.backUp()
  await create(site, {}, 'young')
  await write(site, 'a=1', 'young')
  await site.sleep(1000)
  const asOfMs = site.now - 500
  await site.backUp({ topics: ['orders'] })
  await site.delete('orders', 'young')

  await assert.rejects(site.restore({ asOfMs }), /Backup 2 has left out young, which may have existed at that time/)
  await site.restore({ asOfMs, skippedTopics: ['young'] })
  assert.equal(await contents(site, 'orders'), '')
})

scenario(
  'a young topic as of a time gets a retention that was shortened later, and the restore says so',
  async (site) => {
    await site.backUp()
    await create(site)
    await write(site, 'a=1')
    await site.sleep(1000)
    const asOfMs = site.now - 500
    const shorter = [{ name: 'log.retention.ms', op: 'SET', value: '3600000' }] as const
    await site.admin.incrementalAlterConfigs([{ type: 'BROKER', name: '', ops: shorter }])
    await site.sleep(1000)
    await site.backUp()

    assert.equal(await restored(site, { asOfMs }), 'a=1')
    assert.match(
      site.warnings.join('\n'),
      /they come from backup 2. It gets cleanup.policy=delete, retention.ms=3600000/
    )
  }
)

scenario('a half restored topic holds off pruning, also when the backup does not want it', async (site) => {
  await create(site)
  await write(site, 'a=1 b=2 c=3')
  await site.backUp({ topics: ['orders'] })
  const copy = { topics: ['orders'], newName: 'copy', backup: 1 }
  await interrupt(site, 'Restoring', () => site.restore(copy))
  await replaceRecords(site, 'd=4')

  for (const choice of [{ topics: ['orders'] }, { excluded: ['copy'] }]) {
    assert.deepEqual((await site.backUp({ ...choice, ...KEEP_ONE })).pruned, [])
  }
  await site.restore(copy)
  assert.equal(await contents(site, 'copy'), 'a=1 b=2 c=3')
  assert.deepEqual((await site.backUp(KEEP_ONE)).pruned, [1, 2, 3])
})

scenario('a time whose backups are pruned is refused between two kept backups too', async (site) => {
  const options = { excluded: ['logs'], ...KEEP_ONE }
  for (const name of ['orders', 'logs']) await create(site, {}, name)
  await site.backUp()
  await create(site, {}, 'gone')
  for (const name of ['orders', 'gone']) await write(site, 'a=1', name)
  await site.backUp(options)
  const asOfMs = site.now
  await site.delete('gone')
  await site.backUp(options)
  assert.deepEqual(await numbers(site), [1, 3])
  await site.delete('orders', 'logs')

  await assert.rejects(site.restore({ asOfMs, skippedTopics: ['logs'] }), /are pruned, so topics/)
  assert.equal(await restored(site, { asOfMs }), 'a=1')
})

scenario(
  'without a proof of its deletion, the last backup of a missing topic stays',
  async (site) => {
    const cluster = { resourceType: 'CLUSTER', resourceName: 'kafka-cluster', principal: 'User:*' } as const
    await site.admin.createAcls([
      { ...cluster, operation: 'ALL' },
      { ...cluster, operation: 'ALTER_CONFIGS', permission: 'DENY' }
    ])
    await create(site)
    for (let count = 0; count < 2; count++) await site.backUp()
    await site.delete('orders')

    assert.deepEqual((await site.backUp(KEEP_ONE)).pruned, [1])
    assert.deepEqual((await site.backUp(KEEP_ONE)).pruned, [3])
    assert.match(site.warnings.join(), /Backup 2 stays, because nothing proves that orders was deleted/)

    await site.restore({ skipsAcls: true })
    assert.match(site.warnings.join(), /orders is not restored.*--backup 2 --topic NAME/)
  },
  {
    settings: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true'
    }
  }
)
