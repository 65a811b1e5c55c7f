// A topic is deleted and recreated under its name, over and over: it has the records written to it since, and none of
// the earlier ones.
import assert from 'node:assert/strict'
import type { Kafka } from '@odradek/client'
import { attempt, type Clients, type Load, readAll, type Worker } from './clients.ts'

export class Recreating implements Load {
  readonly #clients: Clients
  readonly #topic: string
  /** The ids of the deleted topics. */
  readonly #deleted = new Set<string>()
  #isDone = false

  constructor(clients: Clients) {
    this.#clients = clients
    this.#topic = clients.named('again')
  }

  async prepare(): Promise<void> {}

  start(): void {
    this.#clients.run('maker', async (kafka, worker) => {
      for (let life = 0; !this.#clients.isOver; life++) await this.#live(kafka, worker, life)
      this.#isDone = true
    })
  }

  async #live(kafka: Kafka, worker: Worker, life: number): Promise<void> {
    const { random } = this.#clients
    const admin = kafka.admin()
    let topicId: string | undefined
    while (topicId === undefined) {
      await attempt(admin.createTopics([{ name: this.#topic, numPartitions: 1, replicationFactor: 3 }]))
      const found = (await attempt(admin.listTopics()))?.get(this.#topic)?.topicId
      // a lagging broker may still return the previous topic
      if (found !== undefined && !this.#deleted.has(found)) topicId = found
      else await worker.pause(100)
    }
    const producer = kafka.producer({ deliveryTimeoutMs: 30_000, requestTimeoutMs: 3_000 })
    const sent: string[] = []
    for (let count = 0; count < 4; count++) {
      const value = `${life}:${count}`
      if ((await attempt(producer.send(this.#topic, { value }))) !== undefined) sent.push(value)
      await worker.pause(random.below(200))
    }
    const found = (await attempt(readAll(kafka, this.#topic, 1)))?.map(({ value }) => String(value))
    if (found !== undefined) {
      assert.deepEqual(
        found.filter((value) => !value.startsWith(`${life}:`)),
        [],
        'records of a topic that was deleted'
      )
      for (const value of sent) assert.ok(found.includes(value), `${value} was acknowledged and is not there`)
    }
    await attempt(producer.close())
    while (!(await this.#isDeleted(kafka, topicId))) await worker.pause(50)
    this.#deleted.add(topicId)
  }

  /** The topic is named by its id, so that a late request cannot affect its successor. */
  async #isDeleted(kafka: Kafka, topicId: string): Promise<boolean> {
    const outcomes = await attempt(
      kafka
        .admin()
        .deleteTopics({ topicIds: [topicId] })
        .outcomes()
    )
    const error = outcomes?.errors.get(topicId)
    return outcomes !== undefined && (error === undefined || error.code === 'UNKNOWN_TOPIC_ID')
  }

  async finish(): Promise<void> {
    await this.#clients.until(() => this.#isDone, 300_000)
  }
}
