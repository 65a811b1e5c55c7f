// Large records are read again and again, while retention deletes their segments. Each has the right bytes, and always
// the same offset.
import assert from 'node:assert/strict'
import { attempt, type Clients, type Load, readAll } from '../../test/cluster/loads/clients.ts'

const CONFIGS = { 'segment.bytes': 1 << 20, 'retention.bytes': 8 << 20, 'file.delete.delay.ms': 0 }

const expectedValue = (count: number): Buffer => Buffer.alloc(1 + ((count * 7919) % 40_000), `${count},`)

export class Rereading implements Load {
  readonly #clients: Clients
  readonly #topic: string
  /** The number of the record that was acknowledged or read at each offset. */
  readonly #counts = new Map<number, number>()
  #lastOffset = -1
  #running = 2

  constructor(clients: Clients) {
    this.#clients = clients
    this.#topic = clients.named('large')
  }

  async prepare(): Promise<void> {
    await this.#clients.createTopic(this.#topic, 1, CONFIGS)
  }

  start(): void {
    const clients = this.#clients
    clients.run('writer', async (kafka, worker) => {
      const producer = kafka.producer({ deliveryTimeoutMs: 60_000, requestTimeoutMs: 3_000 })
      for (let count = 0; !clients.isOver; count++) {
        const position = await attempt(producer.send(this.#topic, { key: `${count}`, value: expectedValue(count) }))
        // A retry whose first response was lost may have no offset.
        if (position !== undefined && position.offset >= 0) this.#expect(position.offset, count)
        await worker.pause(clients.random.below(20))
      }
      this.#running--
    })
    clients.run('rereader', async (kafka, worker) => {
      await using consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
      const topicPartitions = [{ topic: this.#topic, partition: 0 }]
      consumer.assign(topicPartitions)
      while (!clients.isOver) {
        for (const { offset, key, value } of await consumer.poll({ timeoutMs: 200 })) {
          assert.ok(value?.equals(expectedValue(Number(key))), `the bytes at ${offset}`)
          this.#expect(offset, Number(key))
        }
        if (clients.random.chance(0.2)) consumer.seekToBeginning(topicPartitions)
        await worker.pause(clients.random.below(100))
      }
      this.#running--
    })
  }

  #expect(offset: number, count: number): void {
    assert.equal(count, this.#counts.get(offset) ?? count, `the record at ${offset}`)
    this.#counts.set(offset, count)
    this.#lastOffset = Math.max(this.#lastOffset, offset)
  }

  async finish(): Promise<void> {
    await this.#clients.until(() => this.#running === 0, 120_000)
    const lastOffset = this.#lastOffset
    const found = await this.#clients.ask((kafka) => readAll(kafka, this.#topic, 1))
    assert.ok((found.at(-1)?.offset ?? -1) >= lastOffset, `the log ends before ${lastOffset}`)
    for (const { offset, key } of found) this.#expect(offset, Number(key))
    // The disks are small.
    await this.#clients.ask((kafka) => kafka.admin().deleteTopics([this.#topic]))
  }
}
