// Incidents that lose records in Apache Kafka or leave a replica stuck, and the lines that tell the operator about
// them.
import assert from 'node:assert/strict'
import { CreateTopicsRequest, CreateTopicsResponse } from '@odradek/protocol'
import { SimClient } from '@odradek/testkit/client'
import { type Incident, incident } from './incident.ts'
import { PORT } from './sim-cluster.ts'

const TWO_IN_SYNC = { 'min.insync.replicas': '2' }
const UNCLEAN = { 'unclean.leader.election.enable': 'true' }
const QUICK = { 'odradek.unclean.recovery.timeout.ms': '3000', 'leader.imbalance.check.interval.seconds': '1' }

async function killAll(steps: Incident, settings: Record<string, string>): Promise<void> {
  await steps.create([[1, 2, 3]], settings)
  await steps.commit(['a', 'b'])
  for (const id of [2, 3, 1]) await steps.kill(id)
}

const startEmpty = (steps: Incident, id: number) => steps.start(id, { 'log.dirs': '/new' }, { isNewDisk: true })

incident('the last leader is not elected with an empty disk', { brokers: 3, settings: QUICK }, async (steps) => {
  await killAll(steps, TWO_IN_SYNC)
  await steps.start(2)
  await steps.start(3)
  await startEmpty(steps, 1)
  await steps.assertInSync([1, 2, 3], 2)
  assert.equal(steps.logged(/WARN.*Unclean recovery of orders-0 elects broker 2: broker 1 ends at offset 0/).length, 1)
})

incident('a clean stop of a follower, and then of the leader, logs no warning', { brokers: 3 }, async (steps) => {
  await steps.create([[1, 2, 3]])
  await steps.commit(['a'])
  await steps.stop(3, 1)
  assert.deepEqual(steps.logged(/(WARN|ERROR) (?!Listener)/), [])
})

for (const releaseVersion of [undefined, '3.9']) {
  incident(
    `an empty replica waits for the others without a limit, and the controller reports it (${releaseVersion ?? 'ELR'})`,
    { brokers: 3, settings: QUICK, releaseVersion },
    async (steps) => {
      await killAll(steps, {})
      await startEmpty(steps, 1)
      await steps.cluster.sim.advance(10_000)
      assert.equal(steps.state().leader, -1)
      assert.equal(
        steps.logged(/ERROR.*No leader for.*orders-0.*broker 2 or 3 may have.*kafka-leader-election/).length,
        1
      )
      await steps.start(3)
      await steps.call('electLeaders', { electionType: 1, topicPartitions: null, timeoutMs: 10_000 })
      await steps.assertInSync([1, 3], 2)
    }
  )
}

incident(
  'a replica that could not create its log holds the recovery up, and an unclean election keeps the records',
  { brokers: 3, settings: QUICK },
  async (steps) => {
    steps.storage(3).failNext({ operation: 'mkdir', path: /orders-0/, code: 'ENOSPC', times: Infinity })
    await steps.create([[1, 2, 3]], { 'min.insync.replicas': '3' })
    await steps.append(['a', 'b'])
    await steps.until(() => steps.replica(2)?.log.logEndOffset === 2)
    for (const id of [2, 1]) await steps.kill(id)
    for (const id of [1, 2]) await steps.start(id)

    await steps.cluster.sim.advance(10_000)
    assert.equal(steps.state().leader, -1)
    assert.equal(steps.logged(/ERROR.*No leader for.*orders-0.*broker 3.*kafka-leader-election/).length, 1)

    await steps.call('electLeaders', { electionType: 1, topicPartitions: null, timeoutMs: 10_000 })
    const { log } = await steps.leader()
    assert.equal(log.logEndOffset, 2)
  }
)

incident('a longer log wins over that of the last leader', { brokers: 3, settings: QUICK }, async (steps) => {
  await steps.create([[1, 2, 3]], TWO_IN_SYNC)
  await steps.commit(['a'])
  await steps.kill(2)
  await steps.commit(['b'])
  await steps.kill(3)
  await steps.cluster.sim.complete((await steps.leader()).log.truncateTo(1))
  await steps.kill(1)
  for (const id of [1, 2, 3]) await steps.start(id)
  await steps.assertInSync([1, 2, 3], 2)
})

incident(
  'the last leader waits for absent replicas until the timeout',
  { brokers: 3, settings: QUICK },
  async (steps) => {
    await killAll(steps, {})
    await steps.start(1)
    await steps.cluster.sim.advance(1_000)
    assert.equal(steps.state().leader, -1)
    assert.equal(steps.logged(/No leader for.*orders-0.*waits up to 3000 ms.*broker 2 or 3/).length, 1)
    await steps.until(() => steps.state().leader === 1, 4_000)
  }
)

/** Broker 1 has committed offsets 10 to 19 alone, and broker 2 leads with other records there. */
async function diverge(steps: Incident): Promise<void> {
  const ten = Array.from({ length: 10 }, () => 'key')
  await steps.create([[1, 2]], UNCLEAN)
  await steps.commit(ten)
  await steps.stop(2)
  await steps.commit(ten)
  await steps.stop(1)
  await steps.start(2)
  await steps.commit(ten)
}

incident('a replica warns of the committed records that it drops', { brokers: 2 }, async (steps) => {
  await diverge(steps)
  await steps.start(1)
  await steps.assertInSync([1, 2], 20)
  await steps.cluster.sim.advance(100)
  assert.equal(steps.logged(/broker1 .*WARN.*Truncating orders-0 to offset 10.*offsets 10 to 19 are lost/).length, 1)
  assert.equal(steps.logged(/broker2 .*Expanding the ISR of orders-0 from 2 to 2,1: broker 1 has caught up/).length, 1)
})

incident('a diverged replica catches up when the log starts within a batch', { brokers: 2 }, async (steps) => {
  await diverge(steps)
  steps.replica(2)?.log.advanceLogStartOffset(15)
  await steps.start(1)
  await steps.until(() => steps.state().isr.length === 2)
  assert.equal(steps.batches(1).at(-1), steps.batches(2).at(-1))
  assert.equal(steps.replica(1)?.log.logStartOffset, 15)
})

incident('a replica that cannot copy a damaged batch reports it once', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]])
  await steps.stop(2)
  await steps.commit(['a'])
  const { log } = await steps.leader()
  await steps.stop(1)
  const path = `${log.path}/${'0'.repeat(20)}.log`
  const { image } = steps.storage(1)
  image.write(image.file(path), 100, Buffer.from([0xff]))
  await steps.start(1)
  await steps.start(2)
  await steps.cluster.sim.advance(20_000)
  const lines = steps.logged(/broker2 .*orders-0.*replicated/)
  assert.equal(lines.length, 1, lines.join('\n'))
  assert.match(lines[0], /ERROR.*cannot be replicated from broker 1 at offset 0.*kafka-dump-log/)
})

incident(
  'a leader sums up the shrinking ISRs of many partitions, and reports the cause',
  { brokers: 2 },
  async (steps) => {
    const { sim } = steps.cluster
    await steps.create(Array.from({ length: 25 }, () => [1, 2]))
    for (let partition = 0; partition < 25; partition++) await steps.commit(['a'], partition)
    sim.network.partition(['broker1'], ['broker2'])
    for (let partition = 0; partition < 25; partition++) await steps.append(['b'], partition)
    await sim.advance(12_000)
    assert.equal(
      steps.logged(/Shrinking the ISR of orders-\d+ from 1,2 to 1: broker 2 has lagged for \d+ ms/).length,
      10
    )
    assert.equal(steps.logged(/15 more partitions lost in-sync replicas/).length, 1)
  }
)

incident(
  'a follower of a partition that was idle for long stays in sync at the next record',
  { brokers: 2 },
  async (steps) => {
    const { sim } = steps.cluster
    await steps.create([[1, 2]])
    await steps.commit(['a'])
    await sim.advance(10_000)
    const leader = await steps.leader()
    const log = await steps.append(['b'])
    await steps.until(() => log.ackOffset === 2)
    leader.reviewIsr()
    await sim.advance(1_000)
    assert.deepEqual(steps.logged(/Shrinking/), [])
  }
)

incident(
  'a broker that lags behind the controller knows a topic when it responds to its creation',
  { brokers: 2 },
  async (steps) => {
    const { sim } = steps.cluster
    const client = await sim.complete(SimClient.connect(sim.node('admin').world, 'broker1', PORT))
    // The broker fetches no metadata until it has synced the controller's next NoOpRecord.
    steps.storage(1).stall(3_000)
    await sim.advance(1_000)
    const topics = [{ name: 'late', numPartitions: 1, replicationFactor: 1 }]
    const created = client.request(CreateTopicsRequest, CreateTopicsResponse, 7, { timeoutMs: 10_000, topics })
    assert.equal((await sim.complete(created)).topics[0].errorCode, 0)
    assert.notEqual(steps.server(1).image.topic('late'), undefined)
    client.close()
  }
)

incident(
  'a controlled shutdown continues while the controller responds',
  { brokers: 2, settings: { 'broker.session.timeout.ms': '20000' } },
  async (steps) => {
    const { sim, brokers } = steps.cluster
    await steps.create([[1, 2]])
    // The controller lets broker 1 stop when broker 2 knows that it leads.
    brokers[1].node.suspend()
    sim.at(8_000, 'resume', () => brokers[1].node.resume())
    await sim.complete(steps.server(1).shutdown())
    assert.equal(steps.logged(/asked us to exit controlled shutdown/).length, 1)
  }
)

incident('an eligible replica whose folder is deleted as advised does not lead', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]], TWO_IN_SYNC)
  await steps.commit(['a'])
  await steps.stop(2, 1)
  const { image } = steps.storage(2)
  image.removeTree('/data/orders-0')
  image.unlink('/data/.kafka_cleanshutdown')
  await steps.start(2)
  assert.equal(steps.state().leader, -1)
  await steps.start(1)
  await steps.assertInSync([1, 2], 1)
})
