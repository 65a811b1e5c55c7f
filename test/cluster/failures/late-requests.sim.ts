// A producer without transaction version 2, whose requests the network holds until it has closed their connections,
// repeated them and begun further transactions. Every call must succeed, and exactly the committed records are visible.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import {
  AddOffsetsToTxnRequest,
  AddOffsetsToTxnResponse,
  EndTxnRequest,
  EndTxnResponse,
  ErrorCode
} from '@odradek/protocol'
import { simulate, sweepSeeds } from '@odradek/testkit'
import { SimClient } from '@odradek/testkit/client'
import { readLog } from '@odradek/testkit/delivery'
import { sleep } from '@odradek/world'
import { hostOf, PORT, SimCluster } from '../sim-cluster.ts'

const TRANSACTIONS = 24
const REQUEST_TIMEOUT_MS = [400, 3_000]
const SETTINGS = {
  'transaction.state.log.num.partitions': '1',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1'
}

sweepSeeds(
  'requests that arrive late on closed connections do not change the outcome of a transaction',
  { seeds: 4 },
  async (sim) => {
    const random = sim.prng.fork('late requests')
    const cluster = await SimCluster.start(sim, {
      brokers: 1,
      replicationFactor: 1,
      releaseVersion: '3.9',
      settings: { ...SETTINGS, 'min.insync.replicas': '1' }
    })
    // The fence waits at most 100 ms for the close that follows a late request.
    sim.network.conditions.slowDelayMs = [5, 20]
    const [host, topic, requestTimeoutMs] = [hostOf(1), 'ledger', random.pick(REQUEST_TIMEOUT_MS)]
    const { world } = sim.node('producer')
    const kafka = new Kafka({ brokers: [`${host}:${PORT}`], world, requestTimeoutMs, retryBackoffMaxMs: 200 })
    const committed: string[] = []

    function holdRequests(chance: number): void {
      if (!random.chance(chance)) return
      sim.network.holdConnections('producer', host, requestTimeoutMs * (2 + 6 * random.float()))
    }

    async function produce(): Promise<void> {
      await kafka.admin().createTopics([{ name: topic, numPartitions: 1, replicationFactor: 1 }])
      const producer = kafka.producer({ transactionalId: 'transfers', transactionTimeoutMs: 600_000 })
      await producer.initTransactions()
      for (let index = 0; index < TRANSACTIONS; index++) {
        const values = [`debit ${index}`, `credit ${index}`]
        producer.beginTransaction()
        holdRequests(0.1)
        for (const value of values) {
          await producer.send(topic, { value })
          await sleep(world, random.below(requestTimeoutMs * 2))
        }

        holdRequests(0.4)
        if (random.chance(0.5)) {
          await producer.commitTransaction()
          committed.push(...values)
        } else {
          await producer.abortTransaction()
        }
      }
      await sleep(world, requestTimeoutMs * 8)
      await kafka.close()
    }

    await sim.complete(produce(), { maxVirtualMs: 3_600_000 })
    const reader = { world: sim.node('reader').world, host, port: PORT, topic, partitions: 1, isReadCommitted: true }
    const visible = (await sim.complete(readLog(reader))).map(({ value }) => String(value))
    assert.deepEqual(visible, committed)

    const { coordinator } = cluster.brokers[0].server?.transactions ?? assert.fail('the broker has stopped')
    assert.notEqual(coordinator.describe(['transfers']).transactionStates?.[0].transactionState, 'Ongoing')
    assert.ok(coordinator.lateRequests > 0, 'no request has arrived late')
  }
)

test('another process commits with the same id and epoch, and a rejected commit succeeds when it is repeated', async () => {
  await simulate({ seed: 'recovery' }, async (sim) => {
    const settings = { ...SETTINGS, 'min.insync.replicas': '1' }
    const cluster = await SimCluster.start(sim, { brokers: 1, replicationFactor: 1, settings })
    const { world } = sim.node('job')
    const connect = () => SimClient.connect(world, hostOf(1), PORT)

    async function recover(): Promise<number[]> {
      await using kafka = new Kafka({ brokers: [`${hostOf(1)}:${PORT}`], world })
      await kafka.producer({ transactionalId: 'sink' }).initTransactions()
      const { coordinator } = cluster.brokers[0].server?.transactions ?? assert.fail('the broker has stopped')
      const { producerId, producerEpoch } = coordinator.describe(['sink']).transactionStates?.[0] ?? assert.fail()
      const producer = { transactionalId: 'sink', producerId, producerEpoch }
      const commit = async (client: SimClient) =>
        (await client.request(EndTxnRequest, EndTxnResponse, 3, { ...producer, committed: true })).errorCode

      const writer = await connect()
      await writer.request(AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, 3, { ...producer, groupId: 'job' })
      await sleep(world, 10_000)
      const recovered = await commit(await connect())
      await sleep(world, 1_000)
      return [recovered, await commit(writer), await commit(writer)]
    }

    const { NONE, COORDINATOR_LOAD_IN_PROGRESS } = ErrorCode
    assert.deepEqual(await sim.complete(recover()), [NONE, COORDINATOR_LOAD_IN_PROGRESS, NONE])
  })
})
