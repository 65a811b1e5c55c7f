// Consume, transform, produce in transactions by members on simulated nodes that are killed or suspended while others
// take over. Each record is copied once, and a transaction exists completely or not at all.
import assert from 'node:assert/strict'
import { type ConsumerOptions, type Kafka, KafkaError, string, topic } from '@odradek/client'
import type { SimNode, Simulation } from '@odradek/world/sim'

/** The access of the copiers and of the final check to the brokers. */
export interface CopyPlace {
  readonly sim: Simulation
  kafka(node: SimNode): Kafka
  createTopics(...names: string[]): Promise<void>
  /** The committed records of a topic. */
  readCommitted(topic: string): Promise<{ readonly key: Buffer | null; readonly value: Buffer | null }[]>
  /** Partitions with an open transaction. */
  openTransactions(topics: readonly string[]): string[]
}

export const RECORDS = 150
/** The timeout of a transaction whose member was killed and never came back. */
const TRANSACTION_TIMEOUT_MS = 60_000
const source = topic('source', { key: string(), value: string() })
const copies = topic('copies', { key: string(), value: string() })
/** How many records each transaction has copied. */
const sums = topic('sums', { key: string(), value: string() })

export const COPIER_TOPICS = ['source', 'copies', 'sums']
/** Short timeouts, so that groups notice a lost member soon, and the coordinator an abandoned transaction. */
export const COPIER_SETTINGS = {
  'transaction.state.log.num.partitions': '3',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
  'group.consumer.min.session.timeout.ms': '1000',
  'group.consumer.session.timeout.ms': '6000',
  'group.consumer.min.heartbeat.interval.ms': '500',
  'group.consumer.heartbeat.interval.ms': '500'
}
/** Settings of members of the classic protocol, for the same purpose. */
const CLASSIC = { sessionTimeoutMs: 6_000, heartbeatIntervalMs: 500 }

export class Copiers {
  readonly #place: CopyPlace
  readonly #options: ConsumerOptions<string, string>
  readonly #random: Simulation['prng']
  readonly #members = new Set<SimNode>()
  #count = 0
  #isDone = false

  constructor(place: CopyPlace, groupProtocol: 'classic' | 'consumer') {
    this.#place = place
    this.#options = { groupProtocol, ...(groupProtocol === 'classic' ? CLASSIC : {}) }
    this.#random = place.sim.prng.fork('work')
  }

  get #sim(): Simulation {
    return this.#place.sim
  }

  /** Writes the records, and starts three members. */
  async start(): Promise<void> {
    await this.#place.createTopics(...COPIER_TOPICS)
    const kafka = this.#place.kafka(this.#sim.node('shop'))
    const records = Array.from({ length: RECORDS }, (_, number) => ({ key: `k${number % 20}`, value: `r${number}` }))
    await this.#sim.complete(kafka.producer().sendBatch(source, records))
    await this.#sim.complete(kafka.close())
    for (const name of ['m1', 'm2', 'm3']) {
      const node = this.#sim.node(name)
      this.#members.add(node)
      void this.#copy(node)
    }
  }

  /** Kills members, or suspends them so long that others take over. */
  upset(): void {
    const random = this.#sim.prng.fork('upsets')
    for (let at = random.below(4_000); at < 25_000; at += 2_000 + random.below(6_000)) {
      this.#sim.at(at, 'upset a member', () => {
        const member = random.pick([...this.#members])
        if (!member.isAlive) return
        const isKilled = random.chance(0.5)
        if (isKilled) member.kill()
        else member.suspend()
        this.#sim.at(random.below(12_000), 'a member goes on', () => {
          if (!isKilled) member.resume()
          else void this.#copy(member, member.restart())
        })
      })
    }
  }

  /** Lets the copiers finish without faults, and checks the result. */
  async finish(): Promise<void> {
    const count = async (): Promise<number> => (await this.#place.readCommitted('copies')).length
    for (let seconds = 0; seconds < 180 && (await count()) < RECORDS; seconds++) await this.#sim.advance(1_000)
    this.#isDone = true
    // late requests of abandoned connections, and abandoned transactions
    await this.#sim.advance(10_000 + TRANSACTION_TIMEOUT_MS)
    const found = await this.#read('copies')
    const numbers = found.map(({ value }) => Number(value.slice(1))).sort((a, b) => a - b)
    assert.deepEqual(
      numbers,
      Array.from({ length: RECORDS }, (_, number) => number),
      'each record is copied once'
    )
    const byTransaction = Map.groupBy(found, ({ key }) => key)
    const whole = (await this.#read('sums')).map(({ key, value }) => [key, Number(value)] as const)
    assert.deepEqual(
      new Map(whole),
      new Map(Array.from(byTransaction, ([key, records]) => [key, records.length])),
      'transactions are whole'
    )
    assert.deepEqual(
      this.#place.openTransactions([...COPIER_TOPICS, '__consumer_offsets']),
      [],
      'no transaction is open'
    )
    assert.equal(await this.#sumStableOffsets(), RECORDS, 'the group has committed all records')
  }

  /** Fails while the coordinator holds an offset of a transaction that has not ended. */
  async #sumStableOffsets(): Promise<number> {
    const kafka = this.#place.kafka(this.#sim.node('auditor'))
    const groups = await this.#sim.complete(kafka.admin().listConsumerGroupOffsets(['g'], { requireStable: true }))
    await this.#sim.complete(kafka.close())
    return Array.from(groups.get('g')?.offsets.values() ?? []).reduce((sum, each) => sum + (each?.offset ?? 0), 0)
  }

  async #read(name: string): Promise<{ key: string; value: string }[]> {
    return (await this.#place.readCommitted(name)).map(({ key, value }) => ({ key: String(key), value: String(value) }))
  }

  async #copy(node: SimNode, { timers } = node.world): Promise<void> {
    while (!this.#isDone) {
      const kafka = this.#place.kafka(node)
      const consumer = kafka.consumer<string, string>({
        groupId: 'g',
        autoOffsetReset: 'earliest',
        enableAutoCommit: false,
        isolationLevel: 'read_committed',
        maxPollRecords: 12,
        ...this.#options
      })
      consumer.subscribe([source])
      try {
        while (!this.#isDone) {
          await kafka.transaction(
            consumer,
            async ({ records, send }) => {
              const id = `${node.name} ${this.#count++}`
              for (const { value } of records) {
                void send(copies, { key: id, value: String(value) })
                if (this.#random.chance(0.3))
                  await new Promise<void>((resolve) => void timers.schedule(this.#random.below(100), resolve))
              }
              await send(sums, { key: id, value: String(records.count) })
            },
            { transactionalId: `copier-${node.name}`, timeoutMs: 200 }
          )
        }
      } catch (error) {
        // Errors that another producer or another transaction may solve.
        if (!(error instanceof KafkaError)) throw error
      }
      await kafka.close().catch(() => {})
    }
  }
}
