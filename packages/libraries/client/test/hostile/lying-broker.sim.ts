// Whatever a broker responds: every promise settles in limited time with a value or a KafkaError, no request is
// repeated without a pause, the process survives, and after close no socket and no timer remains. lies.ts has the table
// of lies.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { apiKeys, errorTable } from '@odradek/protocol'
import { simulate } from '@odradek/testkit'
import type { Simulation } from '@odradek/world/sim'
import { Kafka, KafkaError } from '../../src/index.ts'
import { CannedServers, type Lie } from './canned-servers.ts'
import { errorLie, lies } from './lies.ts'

const API_TIMEOUT_MS = 8_000
/** The maximum time of a use: its deadline, and a close. */
const BOUND_MS = 30_000
/** The average request rate above which a client counts as spinning, and the burst allowed at the start. */
const REQUESTS_PER_SECOND = 100
const REQUESTS_AT_ONCE = 60

type Use = (kafka: Kafka, sim: Simulation) => Promise<unknown>

const polls =
  (groupProtocol: 'classic' | 'consumer'): Use =>
  async (kafka, sim) => {
    const consumer = kafka.consumer({
      groupId: 'g',
      groupProtocol,
      autoOffsetReset: 'earliest',
      autoCommitIntervalMs: 500
    })
    consumer.subscribe('t')
    const errors: unknown[] = []
    for (const endMs = sim.nowMs + 10_000; sim.nowMs < endMs;) {
      const startMs = sim.nowMs
      await consumer.poll(500).catch((error) => errors.push(error))
      assert.ok(sim.nowMs - startMs < 600, 'a poll keeps to its time')
      // Applications wait a moment after an error.
      await new Promise<void>((resolve) => void sim.node('client').world.timers.schedule(50, resolve))
    }
    for (const error of errors) checkError(error)
    await consumer.commitSync([{ topic: 't', partition: 0, offset: 1 }], { timeoutMs: 3_000 })
  }

const uses: Readonly<Record<string, Use>> = {
  async send(kafka) {
    const producer = kafka.producer({
      lingerMs: 0,
      deliveryTimeoutMs: 9_000,
      requestTimeoutMs: 3_000,
      maxBlockMs: 6_000
    })
    const sends = ['a', 'b', 'c', undefined].map((key) => producer.send('t', { key, value: 'x' }))
    const results = await Promise.allSettled(sends)
    for (const result of results) if (result.status === 'rejected') checkError(result.reason)
    return sends[0]
  },
  async assign(kafka) {
    const consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
    consumer.assign([0, 1].map((partition) => ({ topic: 't', partition })))
    for (let polls = 0; polls < 15; polls++) await consumer.poll(500).catch(checkError)
  },
  'poll in a classic group': polls('classic'),
  'poll in a consumer group': polls('consumer'),
  async administer(kafka) {
    const admin = kafka.admin()
    const results = await Promise.allSettled([
      admin.createTopics([{ name: 'new', numPartitions: 1, replicationFactor: 1 }]).then(),
      admin.listTopics(),
      admin.listOffsets([{ topic: 't', partition: 0, spec: 'latest' }]).then(),
      admin.listConsumerGroupOffsets(['g']).then(),
      admin.describeCluster()
    ])
    for (const result of results) if (result.status === 'rejected') checkError(result.reason)
  }
}

function checkError(error: unknown): void {
  assert.ok(
    error instanceof KafkaError,
    `an error without a type: ${error instanceof Error ? error.stack : String(error)}`
  )
  assert.ok(error.message.length > 5)
}

async function lieTo(use: Use, lie: Lie): Promise<void> {
  await simulate({ seed: 1, network: { delayMs: [0.1, 0.3], slowChance: 0 } }, async (sim) => {
    const servers = await CannedServers.start(sim, lie)
    const kafka = new Kafka({
      brokers: 'b1:9092,b2:9092',
      world: servers.client.world,
      requestTimeoutMs: 3_000,
      defaultApiTimeoutMs: API_TIMEOUT_MS
    })
    const startMs = sim.nowMs
    await sim.complete(use(kafka, sim).catch(checkError), { maxVirtualMs: BOUND_MS, maxEvents: 200_000 })
    await sim.complete(kafka.close(), { maxVirtualMs: 2 * BOUND_MS, maxEvents: 200_000 })
    const seconds = (sim.nowMs - startMs) / 1_000
    const total = servers.requestCounts.values().reduce((sum, count) => sum + count, 0)
    const counts = [...servers.requestCounts].map(([key, count]) => `${apiKeys.get(key)?.name} ${count}`)
    const isPaced = total <= REQUESTS_AT_ONCE + REQUESTS_PER_SECOND * seconds
    assert.ok(isPaced, `${total} requests in ${seconds.toFixed(1)} s: ${counts.join(', ')}`)
    const closedMs = sim.nowMs
    await sim.run({ maxEvents: 10_000 })
    assert.ok(sim.nowMs - closedMs <= 1_500, `something went on for ${sim.nowMs - closedMs} ms after close`)
    assert.equal(servers.client.host.sockets.size, 0)
  })
}

/** Returns the lies that change a response which this use gets. With the others it runs as with honest brokers. */
async function findRelevantLies(use: Use): Promise<typeof lies> {
  const exchanges: Parameters<Lie>[] = []
  await lieTo(use, (...exchange) => void exchanges.push(exchange))
  return lies.filter(([, lie]) => exchanges.some((exchange) => lie(...exchange) !== undefined))
}

for (const [what, use] of Object.entries(uses)) {
  test(`${what}, with a broker that sends invalid responses`, async (t) => {
    const relevant = await findRelevantLies(use)
    assert.ok(relevant.length > lies.length / 2, `only ${relevant.length} lies reach the client`)

    for (const [name, lie] of relevant) {
      await t.test(`${name}: the call ends with a result or a typed error in time, and leaves nothing`, () =>
        lieTo(use, lie)
      )
    }
  })
}

describe('an error in every field', () => {
  // A long run takes all of them.
  const isLong = process.env.ODRADEK_TEST_SECONDS !== undefined
  const codes = errorTable.map(({ code }) => code).filter((code, at) => code !== 0 && (isLong || at % 6 === 0))
  for (const [what, use] of Object.entries(uses))
    test(`${what} ends with a result or a typed error in time`, async () => {
      for (const code of codes)
        await lieTo(use, errorLie(code)).catch((cause) => {
          throw new Error(`error code ${code}`, { cause })
        })
    })
})
