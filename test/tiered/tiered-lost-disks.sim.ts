// A replica with an empty log is elected for a partition that has records in the store.
import assert from 'node:assert/strict'
import { REMOTE_LOG_METADATA_TOPIC } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { ORDERS } from '../cluster/incident.ts'
import { listOffset } from './requests.ts'
import { deleteRecords, type TieredIncident, tieredIncident } from './tiered-incident.ts'

const EARLIEST = -2

/** The brokers start with empty log directories. */
async function loseDisks(steps: TieredIncident, ids: readonly number[]): Promise<void> {
  const lost = ids.map((id) => steps.log(id).directory.directoryId).join()
  for (const id of ids) await steps.kill(id)
  for (const id of ids)
    await steps.start(id, { 'log.dirs': '/new', 'odradek.lost.directory.ids': lost }, { isNewDisk: true })
}

const METADATA_DISK = { 'metadata.log.dir': '/metadata' }

for (const ids of [[1], [1, 2]])
  tieredIncident(
    `${ids.length} replicas that lose all disks, with the remote metadata, continue after the segments in the store`,
    { brokers: ids.length, settings: METADATA_DISK },
    async (steps) => {
      await steps.createTiered(ids)
      await steps.write(1, { producerId: 7 })
      await steps.write(34)
      await steps.offloaded(...ids)
      await loseDisks(steps, ids)
      const { log } = await steps.leader()
      assert.deepEqual([log.logEndOffset, log.state.producers.entry(7)?.batches[0].lastOffset], [30, 0])
      assert.equal(steps.logged(/orders-0 was elected with an empty log, and continues at offset 30/).length, 1)
      await steps.write(15)
      await steps.offloaded(...ids)
      const expected = steps.history.batches(log)
      assert.equal(expected.length, 45)
      for (const id of ids) await steps.assertServes(id, 0, expected)
      await steps.configure('retention.ms', '1')
      await steps.until(() => steps.stored().length === 0)
    }
  )

tieredIncident(
  'a replica that has lost its disk does not lead while the store is away, even after a restart',
  { settings: METADATA_DISK },
  async (steps) => {
    await steps.createTiered([1])
    await steps.write(45)
    await steps.offloaded(1)
    await deleteRecords(steps, ORDERS, 20)
    await steps.until(() => String(steps.stored()) === '20,30')
    steps.store.conditions.isAway = true
    await loseDisks(steps, [1])
    await steps.stop(1)
    await steps.start(1)
    await steps.advance(8_000)
    assert.equal(
      (await steps.ask(1, (client) => listOffset(client, ORDERS, EARLIEST))).errorCode,
      ErrorCode.NOT_LEADER_OR_FOLLOWER
    )
    assert.notDeepEqual(steps.logged(/orders-0 has no leader: .* store is away/), [])
    assert.equal(steps.logged(/ERROR.*simulated store cannot be used: .*away/).length, 2)
    steps.store.conditions.isAway = false
    await steps.leader()
    await steps.assertServes(1, 20, steps.history.all.slice(0, 40))
  }
)

tieredIncident('an empty partition that has lost nothing leads while the store is away', {}, async (steps) => {
  await steps.createTiered([1])
  await steps.advance(1_000)
  steps.store.conditions.isAway = true
  await steps.stop(1)
  await steps.start(1)
  await steps.write(1)
})

tieredIncident(
  'an empty replica continues after the latest leader, not the longest log',
  { brokers: 3 },
  async (steps) => {
    await steps.createTiered([1, 2], { 'unclean.leader.election.enable': 'true' })
    const electOnly = async (id: number, other: number): Promise<void> => {
      steps.store.conditions.isAway = true
      if (!steps.cluster.brokers[id - 1].isUp) await steps.start(id)
      await steps.until(() => steps.cluster.image.partition(REMOTE_LOG_METADATA_TOPIC, 0)?.isr.includes(id) === true)
      await steps.kill(other)
      steps.store.conditions.isAway = false
    }
    await steps.write(15)
    await steps.kill(2)
    await steps.write(60)
    await steps.offloaded(1)
    await electOnly(2, 1)
    await steps.write(20)
    await steps.offloaded(2)
    const expected = steps.history.batches(steps.log(2)).slice(0, 30)
    steps.store.conditions.isAway = true
    await steps.reassign([2, 3])
    await steps.until(() => steps.replica(3) !== undefined)
    await electOnly(3, 2)
    assert.equal((await steps.leader()).log.logEndOffset, 30)
    await steps.assertServes(3, 0, expected)
  }
)
