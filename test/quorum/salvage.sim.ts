// Salvage of logs that have deleted records, or have lost a segment.
import assert from 'node:assert/strict'
import { offsetName } from '@odradek/storage'
import { sweepSeeds } from '@odradek/testkit'
import { openSalvage, type SalvageSource } from '../../packages/programs/odradek/src/salvage.ts'
import { SimCluster } from '../cluster/sim-cluster.ts'
import { DATA, Disaster } from './disaster.ts'

const FOLDER = `${DATA}/orders-0`

function scenario(name: string, run: (site: Disaster) => Promise<void>): void {
  sweepSeeds(name, { seeds: 1, simulation: { onHalt: SimCluster.onHalt } }, async (sim) => {
    const site = await Disaster.start(sim, { brokers: 3 })
    await sim.complete(site.pass(2000).then(() => run(site)))
  })
}

/** Writes a to f to node 3, two records in each segment, and stops that node. */
async function fill(site: Disaster, { startOffset }: { startOffset: number }): Promise<void> {
  await using kafka = site.connect(1)
  const configs = { 'segment.ms': '60000' }
  await kafka.admin().createTopics([{ name: 'orders', replicasAssignments: { 0: [3] }, configs }])

  const producer = kafka.producer()
  const nowMs = Math.floor(site.world.clock.now())
  for (const [offset, value] of [...'abcdef'].entries()) {
    await producer.send('orders', { value, timestamp: nowMs + Math.floor(offset / 2) * 120_000 })
  }
  await kafka.admin().deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: startOffset }])
  await site.server(3).server?.shutdown()
  site.kill(3)
}

async function salvage(site: Disaster, folder: string, options: Partial<SalvageSource> = {}) {
  const { disk } = site.shell(3)
  const log = await openSalvage({ disk, folder, signal: new AbortController().signal, ...options })
  const values = await Array.fromAsync(log.records(), ({ value }) => String(value))
  return { values: values.join(''), leftOut: log.leftOut.join() }
}

scenario('salvage reports the offsets of a missing segment', async (site) => {
  await fill(site, { startOffset: 0 })
  await site.shell(3).disk.unlink(`${FOLDER}/${offsetName(2)}.log`)

  const { values, leftOut } = await salvage(site, FOLDER)
  assert.equal(values, 'abef')
  assert.match(leftOut, /offsets 2 to 3/)
})

/** Recovers node 2, which has missed the topic, and returns the folder in which node 3 then keeps its log. */
async function makeStray(site: Disaster): Promise<string> {
  site.kill(1, 2)
  await site.recover(2, { lost: [1, 3] })
  await site.start(2)
  await site.startInVain(3)
  await site.rejoin(3)
  await site.start(3)
  await site.pass(2000)

  const stray = (await site.shell(3).disk.readdir(DATA)).find((name) => /^orders.*-stray$/.test(name))
  return `${DATA}/${stray}`
}

/** Removes the last segment with its indexes and producer snapshots. */
async function loseEnd(site: Disaster, folder: string): Promise<void> {
  const { disk } = site.shell(3)
  for (const name of await disk.readdir(folder)) {
    if (Number.parseInt(name, 10) >= 4) await disk.unlink(`${folder}/${name}`)
  }
  await disk.syncDir(folder)
}

async function copyFiles(site: Disaster, { from, to }: { from: string; to: string }): Promise<void> {
  const files = await site.files(3, from)
  const { disk } = site.shell(3)
  await disk.mkdir(to)
  for (const [name, bytes] of files) await disk.writeFileAtomic(`${to}/${name}`, bytes)
}

scenario('deleted records do not return from a stopped node, nor from a stray folder', async (site) => {
  await site.server(2).server?.shutdown()
  await fill(site, { startOffset: 1 })
  assert.deepEqual(await salvage(site, FOLDER), { values: 'bcdef', leftOut: '' })

  const stray = await makeStray(site)
  assert.deepEqual(await salvage(site, stray), { values: 'bcdef', leftOut: '' })

  await loseEnd(site, stray)
  assert.match((await salvage(site, stray)).leftOut, /offsets 4 to 5/)
})

scenario('a lost last segment is reported, even after the log has become a stray', async (site) => {
  await site.server(2).server?.shutdown()
  await fill(site, { startOffset: 0 })
  await loseEnd(site, FOLDER)

  for (const folder of [async () => FOLDER, () => makeStray(site)]) {
    const { values, leftOut } = await salvage(site, await folder())
    assert.equal(values, 'abcd')
    assert.match(leftOut, /offsets 4 to 5/)
  }
})

scenario('a copied folder needs the checkpoints of its directory, or the start offset', async (site) => {
  await fill(site, { startOffset: 1 })
  const copy = '/copy/orders-0'
  await copyFiles(site, { from: FOLDER, to: copy })

  await assert.rejects(salvage(site, copy), /deleted records would return/)
  const { values, leftOut } = await salvage(site, copy, { fromOffset: 1 })
  assert.equal(values, 'bcdef')
  assert.match(leftOut, /from offset 6: no checkpoint/)

  await copyFiles(site, { from: DATA, to: '/copy' })
  assert.deepEqual(await salvage(site, copy), { values: 'bcdef', leftOut: '' })
})

scenario('deleted records do not return from the store', async (site) => {
  await site.server(2).server?.shutdown()
  await using kafka = site.connect(1)
  const configs = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'segment.ms': '3000' }
  await kafka.admin().createTopics([{ name: 'orders', replicasAssignments: { 0: [3] }, configs }])
  const topicId = site.cluster.image.topic('orders')?.id
  const log = () => site.server(3).server?.replicas.get('orders', 0)?.log

  const producer = kafka.producer()
  await Promise.all([...'abc'].map((value) => producer.send('orders', { value })))
  await site.until('the records are only in the store', () => log()?.localLogStartOffset === 3)
  await kafka.admin().deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 1 }])
  await site.server(3).server?.shutdown()

  const store = site.store.connect(site.world.timers)
  const stray = await makeStray(site)
  assert.deepEqual(await salvage(site, stray, { store }), { values: 'bc', leftOut: '' })
  await assert.rejects(salvage(site, stray), /from offset 1 were requested.*--tier/)

  await assert.rejects(salvage(site, '/gone/orders-0', { store, topicId }), /deleted records would return/)
  const fromStore = await salvage(site, '/gone/orders-0', { store, topicId, fromOffset: 1 })
  assert.equal(fromStore.values, 'bc')
  assert.match(fromStore.leftOut, /from offset 3: no checkpoint/)
})

scenario('a commit after a missing segment does not count for records that were aborted in it', async (site) => {
  await using kafka = site.connect(1)
  await kafka
    .admin()
    .createTopics([{ name: 'orders', replicasAssignments: { 0: [3] }, configs: { 'segment.ms': '500' } }])
  const producer = kafka.producer({ 'transactional.id': 'shop' })
  await producer.initTransactions()

  producer.beginTransaction()
  await producer.send('orders', { value: 'aborted' })
  await site.pass(1000)
  await producer.abortTransaction()
  await site.pass(1000)

  producer.beginTransaction()
  await producer.send('orders', { value: 'committed' })
  await producer.commitTransaction()
  await site.pass(1000)
  await site.server(3).server?.shutdown()
  site.kill(3)

  await site.shell(3).disk.unlink(`${FOLDER}/${offsetName(1)}.log`)
  const { values, leftOut } = await salvage(site, FOLDER)
  assert.equal(values, 'committed')
  assert.match(leftOut, /from offset 0 has no outcome/)
})
