// Nodes that joined in release 0.4, when the first node had a longer retention than it has now.
import assert from 'node:assert/strict'
import { type Machine, scenario } from './machines.ts'

const DAY_MS = 86_400_000
const LONG = { 'log.retention.hours': '720' }
const EAGER = { 'log.initial.task.delay.ms': '0', 'log.retention.check.interval.ms': '500' }

/** Stops the node, and leaves the files that release 0.4 wrote. */
async function stopAsOldRelease(machine: Machine): Promise<void> {
  const id = machine.config.nodeId
  await machine.stop()
  const { disk } = machine.node.world
  const properties = { ...LONG, 'controller.quorum.bootstrap.servers': 'kafka-1:9093' }
  await disk.writeFileAtomic('/data/joined.json', Buffer.from(JSON.stringify({ id, isVoter: false, properties })))
  await disk.unlink('/data/inherited.json')
}

for (const order of ['before', 'after']) {
  scenario(
    `a node that is upgraded ${order} the first node keeps its records until the operator accepts the retention`,
    async (operator) => {
      const [first, second] = operator.machines
      const command = { join: first, settings: EAGER }
      await first.start({ settings: LONG })
      await second.start(command)
      await operator.write('orders', { brokerId: 2, ageMs: 10 * DAY_MS })
      await stopAsOldRelease(second)
      await first.stop()

      if (order === 'after') await first.start()
      const starting = second.start(command)
      await operator.pass(3000)
      if (order === 'before') await first.start()
      await starting
      await operator.pass(3000)
      assert.ok(await operator.hasFirstRecord('orders'), 'after the upgrade')

      await first.restart()
      second.crash()
      await second.start(command)
      await operator.pass(3000)
      assert.ok(await operator.hasFirstRecord('orders'), 'after restarts')
      assert.deepEqual(Object.keys(second.config.inheritance?.pins ?? {}), ['log.retention.ms'])

      await second.restart({ join: first, settings: { ...EAGER, 'log.retention.ms': String(30 * DAY_MS) } })
      await operator.pass(3000)
      assert.ok(await operator.hasFirstRecord('orders'), 'with a setting of its own')
      await second.restart(command)
      await operator.pass(5000)
      assert.equal(await operator.hasFirstRecord('orders'), false)
    }
  )
}

scenario('the migration rewrites joined.json, and the node adopts the values that are safer', async (operator) => {
  const [first, second] = operator.machines
  await first.start({ settings: { 'log.cleaner.min.compaction.lag.ms': String(DAY_MS) } })
  await second.start({ join: first })
  await operator.write('balances', { brokerId: 2, ageMs: DAY_MS / 2, policy: 'compact' })
  await stopAsOldRelease(second)

  await second.start({ join: first })
  await operator.pass(3000)
  assert.ok(await operator.hasFirstRecord('balances'))
  const { founders, pins } = JSON.parse(String(await second.node.world.disk.readFile('/data/joined.json')))
  assert.deepEqual({ founders, pins }, { founders: [1], pins: { 'log.retention.ms': { texts: LONG } } })

  // A crash can come before the broker writes inherited.json, and the cluster can be down at the next startup.
  await second.stop()
  await second.node.world.disk.unlink('/data/inherited.json')
  await second.start({ join: operator.machines[4] })
  assert.equal(second.config.get('log.retention.ms'), 30 * DAY_MS)
  assert.equal(second.config.get('log.cleaner.min.compaction.lag.ms'), DAY_MS)
})
