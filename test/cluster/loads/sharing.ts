// Members of a share group: every record is accepted in the end, or reaches its delivery limit; one whose acceptance
// was acknowledged is never delivered again, whichever broker keeps the state (G3).
import assert from 'node:assert/strict'
import { attempt, type Clients, type Load, type Worker } from './clients.ts'

const RECORDS = 40
const PARTITIONS = 2
const DELIVERIES_MAX = 5

export class Sharing implements Load {
  readonly #clients: Clients
  readonly #group: string
  readonly #topic: string
  readonly #accepted = new Set<string>()
  /** Delivered for the last time, or accepted without a response. */
  readonly #mayBeDone = new Set<string>()
  #isDone = false

  constructor(clients: Clients) {
    this.#clients = clients
    this.#group = clients.named('sharers')
    this.#topic = clients.named('tasks')
  }

  async prepare(): Promise<void> {
    await this.#clients.createTopic(this.#topic, PARTITIONS)
    const ops = [
      { name: 'share.auto.offset.reset', value: 'earliest' },
      { name: 'share.record.lock.duration.ms', value: 2_000 }
    ]
    const records = Array.from({ length: RECORDS }, (_, number) => ({
      value: `r${number}`,
      partition: number % PARTITIONS
    }))
    await this.#clients.ask(async (kafka) => {
      await kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: this.#group, ops }])
      await kafka.producer().sendBatch(this.#topic, records)
    })
  }

  start(): void {
    for (const name of ['sharer1', 'sharer2']) this.#clients.run(name, (_, worker) => this.#work(worker))
  }

  async #work(worker: Worker): Promise<void> {
    const { random } = this.#clients
    while (!this.#isDone) {
      const kafka = worker.kafka()
      const consumer = kafka.shareConsumer({
        groupId: this.#group,
        shareAcknowledgementMode: 'explicit',
        maxPollRecords: 5
      })
      consumer.subscribe([this.#topic])
      const poll = async (): Promise<void> => {
        while (!this.#isDone) {
          const records = (await consumer.poll({ timeoutMs: 300 })).toArray()
          const accepted: string[] = []
          for (const { partition, offset, deliveryCount } of records) {
            const place = `${this.#topic}-${partition}:${offset}`
            assert.ok(!this.#accepted.has(place), `${place} was accepted, and is delivered again`)
            if ((deliveryCount ?? 0) >= DELIVERIES_MAX) this.#mayBeDone.add(place)
          }
          if (records.length > 0) await worker.pause(random.below(200))
          for (const record of records) {
            const isAccepted = random.chance(0.9)
            consumer.acknowledge(record, isAccepted ? 'accept' : 'release')
            if (isAccepted) accepted.push(`${this.#topic}-${record.partition}:${record.offset}`)
          }
          if (records.length === 0) continue
          for (const place of accepted) this.#mayBeDone.add(place)
          const outcomes = await consumer.commitSync()
          for (const place of accepted) {
            const partition = place.slice(0, place.indexOf(':'))
            if (outcomes.has(partition) && outcomes.get(partition) === undefined) this.#accepted.add(place)
          }
        }
      }
      await attempt(poll())
      await attempt(kafka.close())
    }
  }

  async finish(): Promise<void> {
    const isDone = (): boolean => this.#mayBeDone.size === RECORDS
    await this.#clients.until(isDone, 240_000)
    await this.#clients.advance(5_000)
    this.#isDone = true
  }
}
