// Replicas of a compacted topic are away for longer than tombstones and markers are kept, while leaders change and
// replicas move. Each in-sync replica must then show a read_committed reader the same keys as a plain model (O4).
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import { decodeControlRecords, decodeRecords, iterateBatches } from '@odradek/protocol'
import { sweepSeeds } from '@odradek/testkit'
import { apply, type Change, Writer } from './copies/table-writer.ts'
import { Incident } from './incident.ts'
import { SimCluster } from './sim-cluster.ts'

const DAY_MS = 86_400_000
const BROKERS = [1, 2, 3, 4]

/** The table that a read_committed reader gets from the files of a replica. */
function readTable(steps: Incident, id: number): Map<string, string> {
  const table = new Map<string, string>()
  let open: Change[] = []
  for (const batch of iterateBatches(steps.logBytes(id))) {
    if (batch.count === 0) continue
    if (batch.isControl) {
      if (decodeControlRecords(batch)[0].record.type === 'COMMIT') apply(table, open)
      open = []
      continue
    }
    const changes = decodeRecords(batch).map(({ key, value }): Change => [String(key), value && String(value)])
    if (batch.isTransactional) open.push(...changes)
    else apply(table, changes)
  }
  assert.deepEqual(open, [], `O4: broker ${id} has a transaction without its marker`)
  return table
}

async function assertSameTables(steps: Incident, writer: Writer): Promise<void> {
  await writer.endTransaction()
  await steps.until(() => steps.cluster.isInSync && steps.state().addingReplicas.length === 0, 120_000)
  const { logEndOffset } = (await steps.leader()).log
  await steps.until(() => steps.state().replicas.every((id) => steps.replica(id)?.highWatermark === logEndOffset))
  // The files change while a cleaner runs.
  await steps.cluster.sim.advance(1_000)
  for (const id of steps.state().replicas) {
    assert.deepEqual(readTable(steps, id), writer.table, `O4: broker ${id} shows other keys than were committed`)
    assert.equal(steps.replica(id)?.log.lastStableOffset, logEndOffset, `O4: readers of broker ${id} are stuck`)
  }
}

async function beAway(steps: Incident, writer: Writer, random: Prng): Promise<void> {
  const { sim, servers, brokers } = steps.cluster
  const away = random.pick(steps.state().replicas)
  const how = random.pick(['stop', 'kill', 'suspend'] as const)
  for (let count = 0; count < 3; count++) await writer.change()
  await writer.beginTransaction()
  if (how === 'suspend') {
    brokers[away - 1].node.suspend()
    await steps.until(() => !steps.state().isr.includes(away))
  } else await steps[how](away)
  await writer.endTransaction()
  for (let count = 0; count < 4; count++) await writer.change()
  if (random.below(2) === 0) await writer.beginTransaction().then(() => writer.endTransaction())
  // Records go with the first pass, markers get their horizon with the next, and both the horizon and the hold end with
  // the jump.
  await writer.clean(4)
  if (random.below(4) > 0) for (const { node } of servers) node.clockOffsetMs += 2 * DAY_MS
  await writer.clean(3)
  if (random.below(3) === 0) await restartLeader(steps)
  if (how === 'suspend') brokers[away - 1].node.resume()
  else await steps.start(away)
  await sim.advance(random.below(100))
  if (random.below(3) === 0) await restartLeader(steps)
}

async function restartLeader(steps: Incident): Promise<void> {
  const { leader } = steps.state()
  await steps.stop(leader)
  await steps.start(leader)
}

/** A new replica copies a value, and pauses while its leader cleans twice. */
async function moveSlowly(steps: Incident, writer: Writer, random: Prng): Promise<void> {
  const { replicas, leader } = steps.state()
  const added = BROKERS.find((id) => !replicas.includes(id)) as number
  const removed = random.pick(replicas.filter((id) => id !== leader))
  const { node } = steps.cluster.brokers[added - 1]
  for (let count = 0; count < 4; count++) await writer.change()
  await steps.reassign([...replicas.filter((id) => id !== removed), added])
  const endOffset = (await steps.leader()).log.logEndOffset
  await steps.until(() => (steps.replica(added)?.log.logEndOffset ?? 0) >= endOffset - 2)
  node.suspend()
  for (let count = 0; count < 6; count++) await writer.change()
  await writer.clean(6)
  node.resume()
}

sweepSeeds(
  'a replica that was away for long brings back no deleted key or aborted record',
  { seeds: 3 },
  async (sim) => {
    const random = sim.prng.fork('absences')
    const settings = {
      'log.cleaner.backoff.ms': '200',
      'log.initial.task.delay.ms': '0',
      'replica.fetch.max.bytes': '1',
      'producer.id.expiration.ms': String(2 ** 31 - 1)
    }
    const cluster = await SimCluster.start(sim, { brokers: BROKERS.length, replicationFactor: 1, settings })
    cluster.oracles.length = 0
    const steps = new Incident(cluster)
    await steps.create([[1, 2, 3]], {
      'cleanup.policy': 'compact',
      'delete.retention.ms': '300',
      'segment.ms': '200',
      'min.cleanable.dirty.ratio': '0'
    })
    const writer = new Writer(steps, random)
    for (const fault of [beAway, moveSlowly, random.pick([beAway, moveSlowly])]) {
      await fault(steps, writer, random)
      await assertSameTables(steps, writer)
    }
  }
)
