// Pruning and restores after a long pause, and after a backup on a machine whose clock was wrong.
import assert from 'node:assert/strict'
import { prune, verify } from '@odradek/backup'
import { sweepSeeds } from '@odradek/testkit'
import { BackupFixture } from '../support/backup-fixture.ts'

const DAY_MS = 86_400_000
const KEEP_A_MONTH = { keep: { ageMs: 30 * DAY_MS } }

function scenario(title: string, run: (fixture: BackupFixture) => Promise<void>): void {
  sweepSeeds(title, { seeds: 1 }, async (sim) => {
    const fixture = await BackupFixture.start(sim, { brokers: 1 })
    const topics = ['orders', 'users'].map((name) => ({ name, configs: { 'retention.ms': '-1' } }))
    await sim.complete(fixture.admin.createTopics(topics).then(() => run(fixture)))
  })
}

function moveClocks({ cluster }: BackupFixture, days: number): void {
  cluster.sim.jumpWallClocks(days * DAY_MS)
}

async function write({ kafka }: BackupFixture, value: string): Promise<void> {
  await using producer = kafka.producer()
  await producer.send('orders', { value })
}

async function restoreOrders(fixture: BackupFixture, asOfMs?: number): Promise<string[]> {
  await fixture.restore({ topics: ['orders'], newName: 'copy', asOfMs })
  return (await fixture.read('copy')).map(({ value }) => value)
}

scenario('the last backup of a topic stays, however old it is', async (fixture) => {
  await write(fixture, 'a')
  await fixture.backUp()
  await write(fixture, 'b')
  await fixture.backUp()
  moveClocks(fixture, 40)
  assert.deepEqual((await fixture.run((job) => prune(job, KEEP_A_MONTH))).pruned, [1])

  await fixture.backUp({ topics: ['users'] })
  moveClocks(fixture, 40)
  assert.deepEqual((await fixture.run((job) => prune(job, KEEP_A_MONTH))).pruned, [])
  assert.deepEqual((await fixture.run(verify)).problems, [])
  assert.deepEqual(await restoreOrders(fixture), ['a', 'b'])
})

scenario('a point-in-time restore does not end at a backup whose clock was ahead', async (fixture) => {
  await write(fixture, 'a')
  await fixture.backUp()
  fixture.tool.clockOffsetMs += 40 * DAY_MS
  await fixture.backUp()
  fixture.tool.clockOffsetMs -= 40 * DAY_MS

  await write(fixture, 'b')
  moveClocks(fixture, 1)
  const asOfMs = fixture.now - DAY_MS / 2
  await write(fixture, 'too late')
  await fixture.backUp()
  assert.deepEqual(await restoreOrders(fixture, asOfMs), ['a', 'b'])
})
