// A web service with shared producers, whose requests are cancelled, time out, throw and hang. Whatever happens to the
// cluster, a write reported as not done is not stored, an acknowledged one is stored once, and the producers recover.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import { type Kafka, KafkaError, type Producer } from '@odradek/client'
import { sleep, type World } from '@odradek/world'
import type { CopyPlace } from '../../../packages/libraries/client/test/support/copiers.ts'

const TOPIC = 'requests'
const PLANNED = new Error('planned')
const KINDS = ['send', 'sendBatch', 'transaction'] as const

interface Write {
  readonly kind: (typeof KINDS)[number]
  readonly values: readonly string[]
  outcome: 'pending' | 'done' | 'not-done' | 'unknown'
}

export class CancellingService {
  readonly #place: CopyPlace
  readonly #world: World
  readonly #random: Prng
  readonly #kafka: Kafka
  readonly #plain: Producer
  readonly #transactional: Producer
  readonly #writes: Write[] = []

  constructor(place: CopyPlace) {
    const node = place.sim.node('service')
    const limits = { requestTimeoutMs: 1_000, deliveryTimeoutMs: 1_500, maxBlockMs: 3_000 }
    this.#place = place
    this.#world = node.world
    this.#random = place.sim.prng.fork('service')
    this.#kafka = place.kafka(node)
    this.#plain = this.#kafka.producer(limits)
    this.#transactional = this.#kafka.producer({ ...limits, transactionalId: 'service' })
  }

  async start(durationMs: number): Promise<void> {
    await this.#place.createTopics(TOPIC)
    await this.#place.sim.complete(this.#transactional.initTransactions({ timeoutMs: 30_000 }))
    for (let atMs = 0; atMs < durationMs; atMs += this.#random.below(400)) {
      this.#world.timers.schedule(atMs, () => void this.#request())
    }
  }

  /** Call it when the cluster has healed. */
  async finish(): Promise<void> {
    const { sim } = this.#place
    const record = { value: 'last' }
    await sim.complete(this.#plain.send(TOPIC, record))
    await sim.complete(this.#transactional.transaction((tx) => tx.send(TOPIC, record)))
    await sim.complete(this.#kafka.close())
    await sim.advance(1_000)

    const stored = Map.groupBy(await this.#place.readCommitted(TOPIC), ({ value }) => String(value))
    assert.equal(stored.get('last')?.length, 2)
    for (const { kind, values, outcome } of this.#writes) {
      const counts = values.map((value) => stored.get(value)?.length ?? 0)
      const allowed: number[] = { pending: [], done: [1], 'not-done': [0], unknown: [0, 1] }[outcome]
      const message = `the ${kind} of ${values} is ${outcome}, and was stored ${counts} times`
      assert.ok(
        counts.every((count) => allowed.includes(count)),
        message
      )
      if (kind === 'transaction') assert.equal(new Set(counts).size, 1, message)
    }
  }

  async #request(): Promise<void> {
    const random = this.#random
    const kind = random.pick(KINDS)
    const values = Array.from({ length: kind === 'send' ? 1 : 3 }, (_, at) => `${this.#writes.length}.${at}`)
    const write: Write = { kind, values, outcome: 'pending' }
    this.#writes.push(write)

    const browser = new AbortController()
    this.#world.timers.schedule(random.below(random.pick([30, 300, 5_000, 5_000])), () => browser.abort())
    try {
      await this.#write(write, browser.signal)
      write.outcome = 'done'
    } catch (error) {
      if (error === PLANNED) write.outcome = 'not-done'
      else if (error === browser.signal.reason) write.outcome = 'unknown'
      else if (error instanceof KafkaError && error.outcome !== undefined) write.outcome = error.outcome
      else throw error
    }
  }

  #write({ kind, values }: Write, signal: AbortSignal): Promise<unknown> {
    const records = values.map((value) => ({ key: value, value }))
    if (kind === 'send') return this.#plain.send(TOPIC, records[0], { signal })
    if (kind === 'sendBatch') return this.#plain.sendBatch(TOPIC, records, { signal })

    const fault = this.#random.below(30)
    return this.#transactional.transaction(
      async (tx) => {
        await tx.sendBatch(TOPIC, records.slice(1))
        if (fault === 0) await sleep(this.#world, 13_000)
        else if (fault < 5) throw PLANNED
        await tx.send(TOPIC, records[0])
      },
      { signal, timeoutMs: this.#random.pick([5, 3_000, 3_000]) }
    )
  }
}
