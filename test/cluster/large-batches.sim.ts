// Logs that nobody reads are written from the memory of requests and responses, and later sent by zero copy. That takes
// megabytes, which the other sweeps never reach. Every acknowledged record must be there once and in order, with its
// own bytes, on every replica.
import assert from 'node:assert/strict'
import { createPrng } from '@odradek/base'
import { Kafka } from '@odradek/client'
import { drawFaultPlan, type FaultKind, scheduleFaults, sweepSeeds } from '@odradek/testkit'
import { FaultBudget } from './fault-budget.ts'
import { Incident, ORDERS } from './incident.ts'
import { hostOf, PORT, SimCluster } from './sim-cluster.ts'

const FAULTS: readonly FaultKind[] = ['kill', 'reset', 'cut', 'disk-stall', 'disk-full']
const RECORD_COUNT = 160
const BROKERS = [1, 2, 3]

const recordValue = (index: number): Buffer => Buffer.alloc(9_000 + ((index * 7919) % 20_000), `${index},`)

function drawFaults(seed: number) {
  const random = createPrng(seed).fork('kinds')
  const kinds = FAULTS.filter(() => random.below(2) === 0)
  return drawFaultPlan({
    seed,
    nodes: BROKERS.map(hostOf),
    kinds,
    untilMs: 1_500,
    meanIntervalMs: 500,
    maxDurationMs: 1_000
  })
}

sweepSeeds(
  'large batches keep their bytes without a copy, through any faults',
  { seeds: 3, faults: drawFaults, simulation: { disk: { slowChance: 0.1 }, onHalt: SimCluster.onHalt } },
  async (sim, seed, faults) => {
    const cluster = await SimCluster.start(sim, { brokers: 3 })
    await cluster.settle()
    cluster.oracles.length = 0
    const steps = new Incident(cluster)
    // Followers have no readers, and neither has a leader without followers.
    const replicas = seed % 2 === 0 ? BROKERS : [1]
    await steps.create([replicas], { 'min.insync.replicas': '1', 'segment.bytes': '1048576' })
    for (const id of BROKERS) steps.storage(id).conditions.cachedChance = 0.9
    const kafka = new Kafka({ brokers: BROKERS.map((id) => `${hostOf(id)}:${PORT}`), world: sim.node('client').world })
    const budget = new FaultBudget(cluster, 0)
    scheduleFaults(
      sim,
      faults.map((fault) => ({ ...fault, atMs: fault.atMs + sim.nowMs })),
      (node) => cluster.serverOf(node).boot(),
      (fault) => !cluster.isHealed && budget.allows(fault)
    )

    const producer = kafka.producer({ lingerMs: 0 })
    const sends: Promise<unknown>[] = []
    for (let index = 0; index < RECORD_COUNT; index++) {
      sends.push(producer.send(ORDERS, { value: recordValue(index) }))
      if (index % 8 === 7) await sim.advance(80)
    }
    cluster.heal()
    await sim.complete(Promise.all(sends))
    await steps.until(() => cluster.brokers.every(({ isUp }) => isUp))
    await steps.assertInSync(replicas, RECORD_COUNT)
    for (const id of replicas) assert.ok(steps.logBytes(id).equals(steps.logBytes(1)), `the bytes of broker ${id}`)

    const readAll = async (): Promise<void> => {
      await using consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
      consumer.assign([{ topic: ORDERS, partition: 0 }])
      for (let index = 0; index < RECORD_COUNT;)
        for (const { value } of await consumer.poll({ timeoutMs: 100 }))
          assert.ok(value?.equals(recordValue(index++)), `the bytes of record ${index - 1}`)
    }
    await sim.complete(readAll())
  }
)
