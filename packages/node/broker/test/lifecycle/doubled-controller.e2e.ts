// The leader refuses the second of two controllers with one id after several fetch timeouts: these are real, and long
// enough that a busy machine causes no election meanwhile.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TestCluster } from '../support/test-cluster.ts'

test('a second controller with the id of a voter is refused, and its votes do not count', {
  timeout: 120_000
}, async () => {
  const roles = ['controller', 'controller', 'controller'] as const
  await using cluster = await TestCluster.start(roles, { 'controller.quorum.fetch.timeout.ms': '5000' })
  const leaderId = (): number => cluster.nodes.get(1)?.server.metadata.leaderId ?? -1
  while (leaderId() < 0) await new Promise((resolve) => setTimeout(resolve, 20))
  const doubled = [1, 2, 3].find((id) => id !== leaderId()) as number
  const double = await cluster.startDouble(doubled)
  const since = performance.now()
  while (cluster.halted.length === 0 && performance.now() - since < 90_000)
    await new Promise((resolve) => setTimeout(resolve, 20))
  assert.match(
    String(cluster.halted),
    new RegExp(`Another controller with node.id ${doubled} takes part in the metadata quorum: give each`)
  )
  await double.server.shutdown()
  assert.equal(cluster.halted.length, 1, 'the others go on')
})
