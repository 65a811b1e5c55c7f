import assert from 'node:assert/strict'
import { Kafka } from '@odradek/client'
import { LEASE_MS, Lease } from '../src/failover/lease.ts'
import { OFFSETS, scenario } from './flow.ts'

scenario('a slow read does not extend the lease', async ({ east, machine: { world } }) => {
  await east.createTopics({ [OFFSETS]: 1 })
  const worker = { 'target.cluster.bootstrap.servers': 'east-1:9092', 'offset.storage.topic': OFFSETS }
  const lease = new Lease(world, { source: 'west', target: 'east' }, worker)
  const kafka = new Kafka({ brokers: 'east-1:9092', world: { ...world, network: lease.network } })
  const ask = async () => kafka.admin().describeCluster({ timeoutMs: 1000 })

  const startMs = world.clock.monotonicMs()
  east.inject('ListOffsets', { delayMs: LEASE_MS / 3, times: 1 })
  await lease.renew()
  assert.ok(world.clock.monotonicMs() - startMs >= LEASE_MS / 3)
  await ask()

  await east.sleep(startMs + LEASE_MS - world.clock.monotonicMs())
  await assert.rejects(ask())
  await lease.renew()
  await ask()
  await Promise.all([kafka.close(), lease.close()])
})
