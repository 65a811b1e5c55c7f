// What a restore must leave alone.
import assert from 'node:assert/strict'
import { restore } from '@odradek/backup'
import { sweepSeeds } from '@odradek/testkit'
import { refuseEach } from '../operations/refusals.ts'
import { Site } from './site.ts'

const ORDERS = { topic: 'orders', partition: 0 }

/** `orders` has the offsets 0 to 2. */
function scenario(title: string, steps: (site: Site) => Promise<void>): void {
  sweepSeeds(title, { seeds: 1 }, async (sim) => {
    const site = await Site.start(sim, { brokers: 1 })
    await sim.complete(site.admin.createTopics(['orders', 'other'].map((name) => ({ name, numPartitions: 1 }))))
    await sim.complete(write(site, 3).then(() => steps(site)))
  })
}

async function write(site: Site, count: number): Promise<void> {
  await using producer = site.kafka.producer()
  for (let index = 0; index < count; index++) await producer.send('orders', { value: 'v' })
}

scenario('a restore keeps newer settings, and warns of records that retention will delete', async (site) => {
  const set = (type: 'BROKER' | 'TOPIC', name: string, op: { name: string; value: string }) =>
    site.admin.incrementalAlterConfigs([{ type, name, ops: [op] }]).then(() => site.sleep(200))
  await set('TOPIC', 'orders', { name: 'retention.ms', value: '20000' })
  await set('BROKER', '', { name: 'message.max.bytes', value: '2000000' })
  await site.backUp()
  await set('BROKER', '', { name: 'message.max.bytes', value: '3000000' })
  await site.delete('orders', 'other')
  await site.sleep(21_000)
  assert.equal((await site.restore()).added, undefined)
  assert.match(
    site.warnings.join(),
    /message.max.bytes of all brokers stays 3000000.*orders has records older than its retention/s
  )
})

scenario('a restore with a spool needs each chunk once, and leaves no file behind', async (site) => {
  await site.backUp()
  const { storage } = site.tool
  site.onProgress = (step) => {
    if (step === 'Verifying') storage.failNext({ operation: 'read', path: /\.log$/ })
    assert.deepEqual(
      storage.list().filter((path) => path.includes('odradek-restore')),
      []
    )
  }

  await site.restore({ topics: ['orders'], newName: 'copy', spoolFolder: '/tmp' })
  assert.deepEqual(await site.read('copy'), await site.read('orders'))
})

scenario('a restore does without a spool whose disk fails', async (site) => {
  await site.backUp()

  for (const operation of ['open', 'write', 'read'] as const) {
    site.tool.storage.failNext({ operation, path: /chunks$/ })
    await site.restore({ topics: ['orders'], newName: operation, spoolFolder: '/tmp' })
    assert.deepEqual(await site.read(operation), await site.read('orders'))
  }
})

scenario('a restore whose request is refused says so, and is finished by the next one', async (site) => {
  await site.admin.alterConsumerGroupOffsets('billing', [{ ...ORDERS, offset: 2 }])
  await site.admin.deleteRecords([{ ...ORDERS, beforeOffset: 1 }])
  await site.backUp()
  await site.delete('orders', 'other')
  const tolerated = await refuseEach(
    (watch) => site.run((job) => restore({ ...job, admin: watch(job.admin) })),
    async (hasFailed) => {
      if (hasFailed) await site.sleep(200).then(() => site.restore({ skipsExisting: true }))
      const ends = [...(await site.offsets('orders', 'earliest')), ...(await site.offsets('orders', 'latest'))]
      assert.deepEqual(ends, [1, 3], 'the start and the end of the log')
      assert.deepEqual(await site.positions('billing'), { 'orders-0': 2 })
      await site.delete('orders', 'other')
    }
  )
  assert.deepEqual(tolerated, [])
})

scenario('a restore does not write into a topic that somebody creates at the same time', async (site) => {
  await site.backUp()
  await assert.rejects(site.restore({ backup: 2 }), /no finished backup 2/)
  await site.delete('orders')

  site.onProgress = () => {
    site.tool.suspend()
    void site.admin.createTopics(['orders']).then(() => site.tool.resume())
  }
  await assert.rejects(site.restore({ topics: ['orders'] }), /never overwrites, and these topics exist: orders/)
  assert.deepEqual(await site.offsets('orders', 'latest'), [0])
})
