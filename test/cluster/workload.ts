// Clients of simulated clusters: a producer that tries again until it has the response, and a reader that follows the
// leaders.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import {
  decodeRecords,
  ErrorCode,
  encodeBatch,
  FetchRequest,
  FetchResponse,
  iterateBatches,
  ProduceRequest,
  ProduceResponse
} from '@odradek/protocol'
import { SimClient } from '@odradek/testkit/client'
import type { World } from '@odradek/world'
import { hostOf, PORT, type SimCluster, TOPIC } from './sim-cluster.ts'

/** Connections to the leaders that the controller reports; a failed one is opened again. */
class Leaders {
  readonly #cluster: SimCluster
  readonly #world: World
  readonly #clients = new Map<number, SimClient>()

  constructor(cluster: SimCluster, world: World) {
    this.#cluster = cluster
    this.#world = world
  }

  /** Undefined where there is no leader, or no response. */
  async ask<T>(
    partition: number,
    request: (client: SimClient, leaderEpoch: number) => Promise<T>
  ): Promise<T | undefined> {
    const { leader, leaderEpoch } = this.#cluster.registration(partition)
    if (leader < 1) return undefined
    try {
      const client = this.#clients.get(leader) ?? (await SimClient.connect(this.#world, hostOf(leader), PORT))
      this.#clients.set(leader, client)
      return await request(client, leaderEpoch)
    } catch (error) {
      if (error instanceof assert.AssertionError) throw error
      this.#clients.get(leader)?.close()
      this.#clients.delete(leader)
      return undefined
    }
  }
}

function pause(world: World, ms: number): Promise<void> {
  return new Promise((resolve) => world.timers.schedule(ms, resolve))
}

/** Two days exceed producer.id.expiration.ms, but not the retention. */
const BACKFILL_AGE_MS = 2 * 86_400_000

/** Idempotent, with acks=all and one request in flight. The seed chooses current, old or missing timestamps. */
export class Producer {
  readonly acked: string[] = []
  isDone = false
  readonly #cluster: SimCluster
  readonly #partition: number
  readonly #world: World
  readonly #random: Prng
  readonly #leaders: Leaders
  readonly #timestamps: 'current' | 'old' | 'missing'

  constructor(cluster: SimCluster, partition = 0) {
    this.#cluster = cluster
    this.#partition = partition
    this.#world = cluster.sim.node(`producer${partition}`).world
    this.#random = cluster.sim.prng.fork(`values/${partition}`)
    this.#leaders = new Leaders(cluster, this.#world)
    this.#timestamps = cluster.sim.prng.fork(`timestamps/${partition}`).pick(['current', 'old', 'missing'] as const)
  }

  static isFrom(this: void, value: string): boolean {
    return value.startsWith('value')
  }

  async run(isEnough: () => boolean): Promise<void> {
    for (let sequence = 0; !isEnough(); sequence++) {
      const value = `value ${sequence} ${'x'.repeat(this.#random.below(200))}`
      while (!(await this.#send(sequence, value))) await pause(this.#world, 50)
      this.acked.push(value)
      await pause(this.#world, this.#random.below(this.#random.pick([20, 300, 300, 2_000])))
    }
    this.isDone = true
  }

  async #send(sequence: number, value: string): Promise<boolean> {
    const now = this.#world.clock.now()
    const timestamp = { current: now, old: now - BACKFILL_AGE_MS, missing: -1 }[this.#timestamps]
    const records = encodeBatch({
      baseOffset: 0,
      records: [{ value, timestamp }],
      producerId: this.#partition + 1,
      producerEpoch: 0,
      baseSequence: sequence
    })
    const response = await this.#leaders.ask(this.#partition, (client) =>
      client.request(ProduceRequest, ProduceResponse, 9, {
        acks: -1,
        timeoutMs: 4_000,
        topicData: [{ name: TOPIC, partitionData: [{ index: this.#partition, records }] }]
      })
    )
    if (response === undefined) return false
    const { errorCode, baseOffset } = response.responses[0].partitionResponses[0]
    assert.notEqual(errorCode, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, 'acknowledged values are gone')
    if (errorCode !== ErrorCode.NONE) return false
    if (baseOffset >= 0)
      this.#cluster.oracles[this.#partition].assertCommitted(baseOffset + 1, 'a record was acknowledged')
    return true
  }
}

/**
 * Writes to one broker with acks=1 whenever it believes it is the leader, also when the rest of the cluster has another
 * one, so that logs diverge. Its own connection has no faults.
 */
export class CarelessProducer {
  readonly #world: World
  readonly #host: string
  #client: SimClient | undefined

  constructor(cluster: SimCluster, broker: number) {
    this.#world = cluster.sim.node(`careless${broker}`).world
    this.#host = hostOf(broker)
  }

  async run(isDone: () => boolean): Promise<void> {
    for (let count = 0; !isDone(); count++) {
      await this.#send(`careless ${count}`).catch(() => {
        this.#client?.close()
        this.#client = undefined
      })
      await pause(this.#world, 100)
    }
  }

  async #send(value: string): Promise<void> {
    this.#client ??= await SimClient.connect(this.#world, this.#host, PORT)
    const records = encodeBatch({
      records: [{ value: `${value} at ${this.#host}`, timestamp: this.#world.clock.now() }]
    })
    const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
    await this.#client.request(ProduceRequest, ProduceResponse, 9, { acks: 1, timeoutMs: 1_000, topicData })
  }
}

/** Reads the committed records, from the leader; every record once and in order. */
export class Reader {
  readonly values: string[] = []
  isDone = false
  readonly #cluster: SimCluster
  readonly #partition: number
  readonly #world: World
  readonly #leaders: Leaders
  #offset = 0

  constructor(cluster: SimCluster, partition = 0) {
    this.#cluster = cluster
    this.#partition = partition
    this.#world = cluster.sim.node(`reader${partition}`).world
    this.#leaders = new Leaders(cluster, this.#world)
  }

  async run(isDone: () => boolean): Promise<void> {
    while (!isDone()) if (!(await this.#poll())) await pause(this.#world, 50)
    this.isDone = true
  }

  /** Returns whether all these values were read. */
  hasRead(values: readonly string[]): boolean {
    return values.length === 0 || this.values.lastIndexOf(values[values.length - 1]) >= 0
  }

  async #poll(): Promise<boolean> {
    const partition = { partition: this.#partition, fetchOffset: this.#offset, partitionMaxBytes: 2_000 }
    const response = await this.#leaders.ask(this.#partition, (client, currentLeaderEpoch) =>
      client.request(FetchRequest, FetchResponse, 12, {
        replicaId: -1,
        maxWaitMs: 500,
        minBytes: 1,
        maxBytes: 1 << 20,
        topics: [{ topic: TOPIC, partitions: [{ ...partition, currentLeaderEpoch }] }]
      })
    )
    if (response === undefined) return false
    const [{ errorCode, records }] = response.responses[0].partitions
    assert.notEqual(
      errorCode,
      ErrorCode.OFFSET_OUT_OF_RANGE,
      `a leader does not have offset ${this.#offset}, which a reader has come to`
    )
    for (const batch of iterateBatches(records ?? Buffer.alloc(0))) {
      this.#cluster.oracles[this.#partition].assertCommitted(batch.nextOffset, 'a reader sees records')
      for (const { offset, value } of decodeRecords(batch)) {
        if (offset < this.#offset) continue
        assert.equal(offset, this.#offset, 'offsets have no gaps')
        this.values.push(String(value))
        this.#offset++
      }
    }
    return errorCode === ErrorCode.NONE
  }
}
