// Producers with several batches in flight: acknowledged records are in the log, once, at their offset, and in the
// order of their sends.
import { string, topic } from '@odradek/client'
import { DeliveryHistory } from '@odradek/testkit/delivery'
import { attempt, type Clients, type Load, readAll } from './clients.ts'

const PARTITIONS = 3
const PRODUCERS = ['shop1', 'shop2']

export class Delivering implements Load {
  readonly #clients: Clients
  readonly #name: string
  readonly #history = new DeliveryHistory()
  #running = PRODUCERS.length

  constructor(clients: Clients) {
    this.#clients = clients
    this.#name = clients.named('sales')
  }

  async prepare(): Promise<void> {
    await this.#clients.createTopic(this.#name, PARTITIONS)
  }

  start(): void {
    const sales = topic(this.#name, { key: string(), value: string() })
    const { random } = this.#clients
    for (const name of PRODUCERS) {
      this.#clients.run(name, async (kafka, worker) => {
        const producer = kafka.producer({ deliveryTimeoutMs: 120_000, requestTimeoutMs: 3_000 })
        const sends: Promise<void>[] = []
        for (let count = 0; !this.#clients.isOver; count++) {
          const value = `${name}:${count}`
          const key = `${name}/${random.below(4)}`
          this.#history.sending(value, key)
          sends.push(
            attempt(producer.send(sales, { key, value })).then((position) => {
              if (position !== undefined) this.#history.acknowledged(value, position)
            })
          )
          await worker.pause(random.below(120))
        }
        await Promise.all(sends)
        this.#running--
      })
    }
  }

  async finish(): Promise<void> {
    await this.#clients.until(() => this.#running === 0, 180_000)
    const found = await this.#clients.ask((kafka) => readAll(kafka, this.#name, PARTITIONS))
    const log = found.map(({ partition, offset, key, value }) => ({
      topic: this.#name,
      partition,
      offset,
      key,
      id: String(value)
    }))
    this.#history.check(log, { isIdempotent: true, isConsumed: false })
  }
}
