// What replication costs per record, and the order in which it serves small records and bulk traffic.
import assert from 'node:assert/strict'
import { mock } from 'node:test'
import { Kafka } from '@odradek/client'
import { encodeBatch, FetchRequest } from '@odradek/protocol'
import { Dispatcher } from '../../packages/node/broker/src/node/dispatcher.ts'
import { type Incident, incident, ORDERS } from './incident.ts'
import { hostOf, PORT } from './sim-cluster.ts'

const REPLICAS = [1, 2, 3]
const PARTITIONS = 12
const CLUSTER = { brokers: 3, settings: { 'replica.lag.time.max.ms': '30000' } }

/** Returns the leaders, all on broker 1, once the followers have sessions with all of them. */
async function openTopic(steps: Incident) {
  steps.cluster.sim.network.conditions.slowChance = 0
  steps.cluster.sim.network.conditions.delayMs = [0.05, 0.1]
  await steps.create(new Array(PARTITIONS).fill(REPLICAS), { 'max.message.bytes': '4000000' })
  const leaders = []
  for (let index = 0; index < PARTITIONS; index++) {
    await steps.commit(['first'], index)
    leaders.push(await steps.leader(index))
  }
  await steps.cluster.sim.advance(2000)
  return leaders
}

type Leader = Awaited<ReturnType<Incident['leader']>>
const isCommitted = ({ log }: Leader): boolean => log.highWatermark === log.logEndOffset

function append(leader: Leader, bytes: number): void {
  const batch = encodeBatch({ records: [{ value: Buffer.alloc(bytes) }], timestamp: 1 })
  assert.equal(leader.append(batch, { origin: 'client', now: 1 }).errorCode, 0)
}

/** Collects the bytes of each response to broker 2. */
function watchResponses(steps: Incident, leaders: Leader[]): () => number[] {
  const bytesByTime = new Map<number, number>()
  for (const leader of leaders) {
    leader.onCopied = (replicaId, bytes) => {
      const { nowMs } = steps.cluster.sim
      if (replicaId === 2) bytesByTime.set(nowMs, (bytesByTime.get(nowMs) ?? 0) + bytes)
    }
  }
  return () => [...bytesByTime.values()]
}

incident(
  'each fetch is decoded once, and a reader costs one read and one check of its position per record',
  CLUSTER,
  async (steps) => {
    const RECORDS = 60
    const READERS = 3
    const { sim } = steps.cluster
    const leaders = await openTopic(steps)
    const kafka = new Kafka({ brokers: `${hostOf(1)}:${PORT}`, world: sim.node('client').world })
    const consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
    consumer.assign(leaders.map(({ partition }) => ({ topic: ORDERS, partition })))
    const poll = async (count: number): Promise<void> => {
      for (let left = count; left > 0;) left -= [...(await sim.complete(consumer.poll({ timeoutMs: 1000 })))].length
      await sim.complete(consumer.poll({ timeoutMs: 20 }))
    }
    await poll(PARTITIONS)
    await sim.complete(consumer.poll({ timeoutMs: 2000 }))

    const { replicas } = steps.server(1)
    const frames = mock.method(Dispatcher.prototype, 'onFrame')
    const decodes = mock.method(FetchRequest, 'decodeAt')
    // Every visit of a partition checks the reader's epoch.
    const visits = leaders.map((leader) => mock.method(leader, 'checkLeaderEpoch'))
    const resultsBefore = replicas.traffic.fetchRequests
    try {
      for (let record = 0; record < RECORDS; record++) {
        append(leaders[(record * 5) % PARTITIONS], 1000)
        await poll(1)
      }
      const fetches = frames.mock.calls.filter(({ arguments: [frame] }) => frame.readInt16BE(0) === FetchRequest.apiKey)
      assert.deepEqual(
        {
          decodesPerFetch: decodes.mock.callCount() / fetches.length,
          reads: (replicas.traffic.fetchRequests - resultsBefore) / RECORDS,
          visits: visits.reduce((sum, visit) => sum + visit.mock.callCount(), 0) / RECORDS
        },
        { decodesPerFetch: 1, reads: READERS, visits: 2 * READERS }
      )
    } finally {
      mock.reset()
    }
  }
)

incident('small records pass an import, whose batches of any size still get their turn', CLUSTER, async (steps) => {
  const leaders = await openTopic(steps)
  const [live, oversized, ...bulk] = leaders
  await steps.commit(['live'])
  const responses = watchResponses(steps, [live, ...bulk])
  for (const leader of bulk) append(leader, 600_000)
  append(oversized, 1_500_000)
  await steps.until(() => leaders.every(({ log }) => log.ackOffset === log.logEndOffset))

  await steps.commit(['live'])
  assert.ok(bulk.filter(isCommitted).length < bulk.length / 2, 'the record waited for the import')
  await steps.until(() => {
    if (live.log.ackOffset === live.log.logEndOffset) append(live, 10)
    return [oversized, ...bulk].every(isCommitted)
  }, 1000)
  assert.ok(Math.max(...responses()) < 1_300_000, `responses of ${responses()} bytes`)
})

incident('an import alone gets full responses', CLUSTER, async (steps) => {
  const leaders = await openTopic(steps)
  const responses = watchResponses(steps, leaders)
  for (const leader of leaders) append(leader, 600_000)
  await steps.until(() => leaders.every(isCommitted))
  assert.ok(responses().length <= 4, `responses of ${responses()} bytes`)
})

incident('a lagging follower gets full responses beside small records, and rejoins the ISR', CLUSTER, async (steps) => {
  const leaders = await openTopic(steps)
  const [live, ...bulk] = leaders
  await steps.stop(2)
  for (const leader of [...bulk, ...bulk, ...bulk]) append(leader, 600_000)
  const responses = watchResponses(steps, leaders)
  await steps.start(2)
  await steps.until(() => {
    if (isCommitted(live)) append(live, 10)
    return leaders.every(({ isr }) => isr.includes(2))
  })
  assert.ok(responses().filter((bytes) => bytes > 600_000).length <= 5, `responses of ${responses()} bytes`)
})
