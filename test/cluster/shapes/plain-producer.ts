// A producer without Odradek's silence monitor: it waits for a leader until an error or the request timeout, as Java's
// does. Like franz-go after purging a topic, it restarts its sequence numbers in the same epoch, and relies on the
// sequence error to raise its epoch.
import {
  ErrorCode,
  encodeBatch,
  MetadataRequest,
  MetadataResponse,
  ProduceRequest,
  ProduceResponse
} from '@odradek/protocol'
import { SimClient } from '@odradek/testkit/client'
import { sleep, type World } from '@odradek/world'
import { hostOf, PORT } from '../sim-cluster.ts'

const REQUEST_TIMEOUT_MS = 30_000
const BACKOFF_MS = 300
/** Above the five batches that a log remembers, among which Apache Kafka also takes a new batch for a retry. */
const RESTART_AT_SEQUENCE = 7

interface Target {
  readonly topic: string
  readonly partition: number
  readonly acks: number
  readonly brokerIds: readonly number[]
}

export class PlainProducer {
  readonly #world: World
  readonly #target: Target
  readonly #producer = { producerId: 1_000_000, producerEpoch: 0, baseSequence: 0 }
  #leader = { leaderId: -1, leaderEpoch: -1 }
  #connection: SimClient | undefined
  readonly #asked = new Set<number>()
  #refreshes = 0

  constructor(world: World, target: Target) {
    this.#world = world
    this.#target = target
  }

  /** Retries until the record is acknowledged, and returns its offset. */
  async send(value: string): Promise<number> {
    const producer = this.#producer
    const timestamp = this.#world.clock.now()
    if (producer.baseSequence === RESTART_AT_SEQUENCE) producer.baseSequence = 0

    for (;;) {
      const records = encodeBatch({ ...(this.#target.acks === -1 && producer), timestamp, records: [{ value }] })
      const result = await this.#produce(records).catch(() => undefined)
      if (result?.errorCode === ErrorCode.NONE) {
        producer.baseSequence++
        return result.baseOffset
      }
      if (result?.errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER) {
        Object.assign(producer, { producerEpoch: producer.producerEpoch + 1, baseSequence: 0 })
        continue
      }
      this.#connection?.close()
      this.#connection = undefined
      await this.#refreshLeader()
    }
  }

  async #produce(records: Buffer): Promise<{ errorCode: number; baseOffset: number } | undefined> {
    const { topic: name, partition: index, acks } = this.#target
    if (this.#leader.leaderId < 0) return undefined
    this.#connection ??= await SimClient.connect(this.#world, hostOf(this.#leader.leaderId), PORT)
    const timeout = { timeoutMs: REQUEST_TIMEOUT_MS }
    const request = { acks, ...timeout, topicData: [{ name, partitionData: [{ index, records }] }] }
    const { responses } = await this.#connection.request(ProduceRequest, ProduceResponse, 9, request, timeout)
    return responses[0].partitionResponses[0]
  }

  /** Asks two brokers in turn, without waiting for a silent one, so that the choice of a broker adds little noise. */
  async #refreshLeader(): Promise<void> {
    const idle = this.#target.brokerIds.filter((id) => !this.#asked.has(id))
    const chosen = new Set([0, 1].map(() => idle[this.#refreshes++ % idle.length]))
    for (const id of idle.length === 0 ? [] : chosen) {
      this.#asked.add(id)
      void this.#ask(id)
        .catch(() => {})
        .finally(() => this.#asked.delete(id))
    }
    await sleep(this.#world, BACKOFF_MS)
  }

  async #ask(brokerId: number): Promise<void> {
    const { topic: name, partition } = this.#target
    const client = await SimClient.connect(this.#world, hostOf(brokerId), PORT)
    const { topics } = await client.request(MetadataRequest, MetadataResponse, 9, { topics: [{ name }] })
    client.close()
    const found = topics[0].partitions.find(({ partitionIndex }) => partitionIndex === partition)
    if (found !== undefined && found.leaderEpoch >= this.#leader.leaderEpoch) this.#leader = found
  }
}
