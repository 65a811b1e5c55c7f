// Members of a consumer group join, leave and stall: every record is processed, a partition has one owner in a
// generation (G1), and no acknowledged commit is undone, whichever broker coordinates the group (G2).
import assert from 'node:assert/strict'
import { attempt, type Clients, type Load, type Worker } from './clients.ts'

const RECORDS = 60
const PARTITIONS = 3
const WORKERS = ['worker1', 'worker2', 'worker3']

export class Grouping implements Load {
  readonly #clients: Clients
  readonly #group: string
  readonly #topic: string
  readonly #protocol: 'classic' | 'consumer'
  readonly #worked = new Set<string>()
  /** The highest acknowledged commit of each partition. */
  readonly #committed = new Map<string, number>()
  /** By generation and partition: the member that worked on it. */
  readonly #owners = new Map<string, string>()
  #isDone = false

  constructor(clients: Clients) {
    this.#clients = clients
    this.#group = clients.named('workers')
    this.#topic = clients.named('jobs')
    this.#protocol = clients.random.pick(['classic', 'consumer'])
  }

  async prepare(): Promise<void> {
    await this.#clients.createTopic(this.#topic, PARTITIONS)
    const records = Array.from({ length: RECORDS }, (_, number) => ({
      value: `r${number}`,
      partition: number % PARTITIONS
    }))
    await this.#clients.ask((kafka) => kafka.producer().sendBatch(this.#topic, records))
  }

  start(): void {
    for (const name of WORKERS) this.#clients.run(name, (_, worker) => this.#work(worker))
    this.#clients.run('observer', async (kafka, worker) => {
      while (!this.#isDone) {
        const before = new Map(this.#committed)
        const groups = await attempt(kafka.admin().listConsumerGroupOffsets([this.#group]))
        if (groups !== undefined) this.#check(before, groups.get(this.#group)?.offsets)
        await worker.pause(500)
      }
    })
    this.#clients.run('upset', async (_, worker) => {
      const { random } = this.#clients
      while (!this.#clients.isOver) {
        await worker.pause(random.below(6_000))
        this.#clients.stall(this.#clients.named(random.pick(WORKERS)), random.below(9_000))
      }
    })
  }

  async #work(worker: Worker): Promise<void> {
    const { random } = this.#clients
    const classic = this.#protocol === 'classic' ? { sessionTimeoutMs: 6_000, heartbeatIntervalMs: 500 } : {}
    while (!this.#isDone) {
      const kafka = worker.kafka()
      const consumer = kafka.consumer({
        groupId: this.#group,
        groupProtocol: this.#protocol,
        autoOffsetReset: 'earliest',
        enableAutoCommit: false,
        maxPollRecords: 4,
        ...classic
      })
      consumer.subscribe([this.#topic])
      const poll = async (): Promise<void> => {
        while (!this.#isDone) {
          const records = (await consumer.poll({ timeoutMs: 300 })).toArray()
          if (records.length === 0) continue
          const { generationId, memberId } = consumer.groupMetadata()
          for (const { partition } of records) this.#own(`${partition} in generation ${generationId}`, memberId)
          await worker.pause(random.below(200))
          // Records count as processed before the commit, because a commit without a response may still take effect.
          for (const { value } of records) this.#worked.add(String(value))
          const offsets = consumer.consumedOffsets()
          await consumer.commitSync(offsets)
          for (const { topic, partition, offset } of offsets) {
            const key = `${topic}-${partition}`
            this.#committed.set(key, Math.max(offset, this.#committed.get(key) ?? 0))
          }
        }
      }
      await attempt(poll())
      await attempt(kafka.close())
    }
  }

  #own(what: string, member: string): void {
    const owner = this.#owners.get(what) ?? member
    assert.equal(member, owner, `partition ${what} has two owners`)
    this.#owners.set(what, owner)
  }

  #check(
    atLeast: ReadonlyMap<string, number>,
    found: ReadonlyMap<string, { offset: number } | null> | undefined
  ): void {
    for (const [partition, offset] of atLeast) {
      const now = found?.get(partition)?.offset ?? -1
      assert.ok(now >= offset, `the commit of ${partition} at ${offset} was acknowledged, and now it is ${now}`)
    }
  }

  async finish(): Promise<void> {
    await this.#clients.until(() => this.#worked.size === RECORDS, 240_000)
    this.#isDone = true
    const groups = await this.#clients.ask((kafka) => kafka.admin().listConsumerGroupOffsets([this.#group]))
    this.#check(this.#committed, groups.get(this.#group)?.offsets)
  }
}
