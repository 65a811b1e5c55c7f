// A finding that rests on two reads must not appear when the cluster changes between them.
import assert from 'node:assert/strict'
import { mock } from 'node:test'
import { examineCluster } from '@odradek/operations'
import { findHanging } from '../../packages/programs/cli/src/commands/kafka-transactions-hanging.ts'
import { groupFindings } from '../../packages/services/operations/src/checkup/groups.ts'
import { scenario } from '../../packages/services/operations/test/support/site.ts'
import { TOPIC } from '../cluster/sim-cluster.ts'

const ONE = { brokers: 1, isCombined: true }
const EVENTS = { topic: TOPIC, partition: 0 }

scenario('find-hanging omits a transaction that ends while the coordinators are asked', ONE, async (site) => {
  const { admin, world } = site.clients
  const writer = site.kafka.producer({ transactionalId: 'job' })
  await writer.initTransactions()
  writer.beginTransaction()
  await writer.send(TOPIC, { value: 'old', timestamp: Math.floor(world.clock.now()) - 3_600_000 })

  const list = admin.listTransactions.bind(admin)
  const listing = Promise.withResolvers<void>()
  const ended = listing.promise.then(() => writer.commitTransaction()).then(() => site.pass(500))
  admin.listTransactions = async (options) => {
    listing.resolve()
    await ended
    return await list(options)
  }
  const value = (option: string) => (option === '--topic' ? TOPIC : undefined)
  const clock = mock.method(Date, 'now', () => world.clock.now())
  const table = await findHanging(admin, { value, has: () => false, values: () => [], integer: () => undefined })
  clock.mock.restore()
  await ended
  assert.match(table, /^Topic.*\n$/)
})

scenario(
  'a reassignment that ends during a checkup causes no finding',
  { brokers: 2, replicationFactor: 1 },
  async (site) => {
    const { admin } = site.clients
    const before = await examineCluster(site.clients)
    const [[owner]] = site.replicas()
    await site.fill(3000)
    await site.configure(TOPIC, 'leader.replication.throttled.replicas', '*')
    await site.configure(owner, 'leader.replication.throttled.rate', 1000)
    await admin.alterPartitionReassignments([{ ...EVENTS, targetReplicas: [3 - owner] }])
    await site.pass(500)

    const list = admin.listPartitionReassignments.bind(admin)
    assert.equal((await list()).size, 1)
    admin.listPartitionReassignments = async (...args) => {
      await site.configure(owner, 'leader.replication.throttled.rate', 1e9)
      while ((await list()).size > 0) await site.pass(500)
      await site.pass(500)
      return await list(...args)
    }
    const { findings } = await examineCluster(site.clients)
    const isNew = (check: string) => before.findings.every((one) => one.check !== check)
    assert.deepEqual(
      findings.map(({ check }) => check).filter((check) => check.startsWith('partitions') && isNew(check)),
      []
    )
  }
)

scenario('a group that commits and then deletes its records has not been overtaken', ONE, async (site) => {
  const { clients } = site
  const { admin } = clients
  const commit = (offset: number) => admin.alterConsumerGroupOffsets('app', [{ ...EVENTS, offset }])
  const isOvertaken = async () =>
    (await groupFindings(clients, 'app')).some(({ check }) => check === 'groups-records-deleted')
  await site.fill(50)
  await commit(0)
  await admin.deleteRecords([{ ...EVENTS, beforeOffset: 2 }])
  assert.equal(await isOvertaken(), true)

  // The check has read the committed offset when it asks for the start of the log.
  const listOffsets = admin.listOffsets.bind(admin)
  let committing: Promise<unknown> | undefined
  admin.listOffsets = (queries, options) => {
    if (queries.some(({ spec }) => spec === 'earliest')) committing ??= Promise.resolve(commit(2))
    return listOffsets(queries, options)
  }
  assert.equal(await isOvertaken(), false)
  await committing
})
