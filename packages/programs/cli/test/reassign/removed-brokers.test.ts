import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Admin } from '@odradek/client'
import { partial } from '@odradek/testkit/partial'
import { parsePlan } from '../../src/reassign/plan.ts'
import { omitRemovedBrokers } from '../../src/reassign/removed-brokers.ts'
import { memoryIo } from '../support/memory-io.ts'

const partitions = [{ topic: 'a', partition: 0, replicas: [1, 2, 3], log_dirs: ['/one', '/two', '/three'] }]
const plan = parsePlan(JSON.stringify({ version: 1, partitions }))

test('a broker that the cluster does not have is omitted, but not one that is down', async () => {
  const io = memoryIo()
  const admin = partial<Admin>({
    describeCluster: async (options?: { includeFencedBrokers?: boolean }) =>
      ({ nodes: (options?.includeFencedBrokers ? [1, 2] : [1]).map((id) => ({ id })) }) as never
  })
  const { brokers, directories } = await omitRemovedBrokers(admin, plan, { io })
  assert.deepEqual(
    [brokers, directories.map(({ logDir }) => logDir)],
    [
      [1, 2],
      ['/one', '/two']
    ]
  )
  assert.equal(io.stderr(), 'Skipping broker 3, which the cluster does not have.\n')
})

test('a removed broker is reported only if it would get a request', async () => {
  const io = memoryIo()
  const admin = partial<Admin>({ describeCluster: async () => ({ nodes: [{ id: 1 }] }) as never })
  const directories = plan.directories.filter(({ brokerId }) => brokerId !== 2)

  await omitRemovedBrokers(admin, { ...plan, directories: [] }, { io, keepsThrottles: true })
  assert.equal(io.stderr(), '')
  await omitRemovedBrokers(admin, { ...plan, directories }, { io, keepsThrottles: true })
  assert.equal(io.stderr(), 'Skipping broker 3, which the cluster does not have.\n')
})

test('all brokers stay if the cluster cannot list those that are down', async () => {
  const io = memoryIo()
  const admin = partial<Admin>({ describeCluster: () => Promise.reject(new Error('unsupported')) })
  assert.deepEqual(await omitRemovedBrokers(admin, plan, { io }), { brokers: [1, 2, 3], directories: plan.directories })
  assert.equal(io.stderr(), '')
})

test('all brokers stay if the tool is connected to controllers, which list only each other', async () => {
  const admin = partial<Admin>({ describeCluster: async () => ({ nodes: [{ id: 101 }] }) as never })
  const { brokers } = await omitRemovedBrokers(admin, plan, { io: memoryIo(), usesControllers: true })
  assert.deepEqual(brokers, [1, 2, 3])
})
