// What a restore must leave alone.
import assert from 'node:assert/strict'
import { restore } from '@odradek/backup'
import { sweepSeeds } from '@odradek/testkit'
import { BackupFixture } from '../../packages/services/backup/test/support/backup-fixture.ts'
import { refuseEach } from '../operations/refusals.ts'

const ORDERS = { topic: 'orders', partition: 0 }

/** `orders` has the offsets 0 to 2. */
function scenario(title: string, steps: (fixture: BackupFixture) => Promise<void>): void {
  sweepSeeds(title, { seeds: 1 }, async (sim) => {
    const fixture = await BackupFixture.start(sim, { brokers: 1 })
    await sim.complete(fixture.admin.createTopics(['orders', 'other'].map((name) => ({ name, numPartitions: 1 }))))
    await sim.complete(write(fixture, 3).then(() => steps(fixture)))
  })
}

async function write(fixture: BackupFixture, count: number): Promise<void> {
  await using producer = fixture.kafka.producer()
  for (let index = 0; index < count; index++) await producer.send('orders', { value: 'v' })
}

scenario('a restore keeps newer settings, and warns of records that retention will delete', async (fixture) => {
  const set = (type: 'BROKER' | 'TOPIC', name: string, op: { name: string; value: string }) =>
    fixture.admin.incrementalAlterConfigs([{ type, name, ops: [op] }]).then(() => fixture.sleep(200))
  await set('TOPIC', 'orders', { name: 'retention.ms', value: '20000' })
  await set('BROKER', '', { name: 'message.max.bytes', value: '2000000' })
  await fixture.sleep(10_000)
  await write(fixture, 1)
  await fixture.backUp()
  await set('BROKER', '', { name: 'message.max.bytes', value: '3000000' })
  await fixture.delete('orders', 'other')
  await fixture.sleep(11_000)
  assert.equal((await fixture.restore()).added, undefined)
  assert.match(
    [...fixture.notes, ...fixture.warnings].join(),
    /Skipping message.max.bytes=2000000 of all brokers.*orders: 3 of 4 records will expire/s
  )
})

scenario('a restore with a spool needs each chunk once, and leaves no file behind', async (fixture) => {
  await fixture.backUp()
  const { storage } = fixture.tool
  fixture.onProgress = (step) => {
    if (step === 'Verifying') storage.failNext({ operation: 'read', path: /\.log$/ })
    assert.deepEqual(
      storage.list().filter((path) => path.includes('odradek-restore')),
      []
    )
  }

  await fixture.restore({ topics: ['orders'], newName: 'copy', spoolFolder: '/tmp' })
  assert.deepEqual(await fixture.read('copy'), await fixture.read('orders'))
})

scenario("a restore continues without its spool when the spool's disk fails", async (fixture) => {
  await fixture.backUp()

  for (const operation of ['open', 'write', 'read'] as const) {
    fixture.tool.storage.failNext({ operation, path: /chunks$/ })
    await fixture.restore({ topics: ['orders'], newName: operation, spoolFolder: '/tmp' })
    assert.deepEqual(await fixture.read(operation), await fixture.read('orders'))
  }
})

scenario('a restore whose request is refused reports it, and is finished by the next one', async (fixture) => {
  await fixture.admin.alterConsumerGroupOffsets('billing', [{ ...ORDERS, offset: 2 }])
  await fixture.admin.deleteRecords([{ ...ORDERS, beforeOffset: 1 }])
  await fixture.backUp()
  await fixture.delete('orders', 'other')
  const tolerated = await refuseEach(
    (watch) => fixture.run((job) => restore({ ...job, admin: watch(job.admin) })),
    async (hasFailed) => {
      if (hasFailed) await fixture.sleep(200).then(() => fixture.restore({ skipsExisting: true }))
      const ends = [...(await fixture.offsets('orders', 'earliest')), ...(await fixture.offsets('orders', 'latest'))]
      assert.deepEqual(ends, [1, 3], 'the start and the end of the log')
      assert.deepEqual(await fixture.positions('billing'), { 'orders-0': 2 })
      await fixture.delete('orders', 'other')
    }
  )
  assert.deepEqual(tolerated, [])
})

scenario('a restore does not write into a topic that somebody creates at the same time', async (fixture) => {
  await fixture.backUp()
  await assert.rejects(fixture.restore({ backup: 2 }), /no finished backup 2/)
  await fixture.delete('orders')

  fixture.onProgress = () => {
    fixture.tool.suspend()
    void fixture.admin.createTopics(['orders']).then(() => fixture.tool.resume())
  }
  await assert.rejects(fixture.restore({ topics: ['orders'] }), /during the restore: orders/)
  assert.deepEqual(await fixture.offsets('orders', 'latest'), [0])
})
