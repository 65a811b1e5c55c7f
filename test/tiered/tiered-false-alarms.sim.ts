// Routine operations cause no report of a loss or of a wrong store, and a real loss after them is still reported.
import assert from 'node:assert/strict'
import { type TieredIncident, tieredIncident } from './tiered-incident.ts'

const RARE_CHECKPOINTS = {
  brokers: 2,
  settings: { 'log.flush.offset.checkpoint.interval.ms': '60000', 'log.initial.task.delay.ms': '30000' }
}

/** Deletes files of a stopped broker. */
async function removeFiles(steps: TieredIncident, id: number, pattern: RegExp): Promise<void> {
  const { node } = steps.cluster.brokers[id - 1]
  const { disk } = node.restart()
  for (const path of node.storage.list().filter((each) => pattern.test(each)))
    await steps.cluster.sim.complete(disk.removeTree(path))
  node.kill()
}

for (const end of ['kill', 'stop'] as const)
  tieredIncident(
    `a replica that returns after a ${end} is not reported as removed`,
    RARE_CHECKPOINTS,
    async (steps) => {
      await steps.create([[1, 2]])
      await steps.write(5)
      await steps.stop(2)
      await steps.reassign([1])
      await steps.start(2)
      await steps.advance(500)
      await steps[end](2)
      await steps.reassign([1, 2])
      await steps.start(2)
      await steps.assertInSync([1, 2], 5)
      assert.deepEqual(steps.logged(/Logs were removed/), [])

      await steps.stop(2)
      await removeFiles(steps, 2, /orders-0(\/|$)/)
      await steps.start(2)
      assert.equal(steps.logged(/Logs were removed/).length, 1)
    }
  )

for (const end of ['kill', 'stop'] as const)
  tieredIncident(`switching tiering off after a ${end} damages no log`, { brokers: 2 }, async (steps) => {
    await steps.createTiered([1, 2], { 'remote.log.delete.on.disable': 'true' })
    await steps.write(25)
    await steps.offloaded(1, 2)
    await steps[end](2)
    await steps.configure('remote.storage.enable', 'false')
    await steps.start(2)
    await steps.write(25)
    await steps.until(() => steps.log(2).highWatermark === 50)
    assert.deepEqual(steps.logged(/damaged/), [])
    assert.equal(steps.log(2).logStartOffset, 20)

    await steps.stop(2)
    await removeFiles(steps, 2, /orders-0\/0+20\./)
    await steps.start(2)
    await steps.until(() => steps.logged(/damaged at offsets 20 to 29/).length > 0)
  })

tieredIncident(
  'a mark whose write seems to fail does not make the store a wrong one',
  { brokers: 2 },
  async (steps) => {
    await steps.createTiered([1, 2])
    await steps.until(() => steps.store.marks.size === 2)
    steps.store.conditions = { ...steps.store.conditions, lostResponseChance: 0.7, latencyMsMax: 300 }
    for (let round = 0; round < 12; round++) {
      await steps.stop(2)
      const { node } = steps.cluster.brokers[0]
      node.kill()
      steps.cluster.brokers[0].boot(node.restart())
      await steps.start(2)
      await steps.advance(3_000)
    }
    assert.deepEqual(steps.logged(/is not the store of/), [])
  }
)

tieredIncident(
  'a loss is reported after tiering was switched off on a running broker',
  { brokers: 2 },
  async (steps) => {
    await steps.createTiered([1, 2], { 'remote.log.delete.on.disable': 'true' })
    await steps.write(25)
    await steps.offloaded(1, 2)
    await steps.configure('remote.storage.enable', 'false')
    await steps.write(25)
    await steps.stop(2)
    await removeFiles(steps, 2, /orders-0\/0+20\./)
    await steps.start(2)
    await steps.until(() => steps.logged(/damaged at offsets 20 to 29/).length > 0)
  }
)
