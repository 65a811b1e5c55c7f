// Writes values, tombstones and transactions to a compacted topic, and keeps a plain model of the result.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import { encodeBatch, encodeEndTransactionMarker } from '@odradek/protocol'
import type { Incident } from '../incident.ts'

const PRODUCER = { producerId: 7, producerEpoch: 0 }

export type Change = readonly [key: string, value: string | null]

export function apply(table: Map<string, string>, changes: readonly Change[]): void {
  for (const [key, value] of changes) {
    if (value === null) table.delete(key)
    else table.set(key, value)
  }
}

/** Writes at the leader, and keeps the table that the committed records give. */
export class Writer {
  readonly table = new Map<string, string>()
  readonly #steps: Incident
  readonly #random: Prng
  #open: Change[] | undefined
  #sequence = 0
  #count = 0

  constructor(steps: Incident, random: Prng) {
    this.#steps = steps
    this.#random = random
  }

  /** Few keys are written twice, so that a later value seldom hides a missed tombstone. */
  async change(): Promise<void> {
    const keys = [...this.table.keys()].filter((key) => key.startsWith('key'))
    const isDeletion = keys.length > 0 && this.#random.below(2) === 0
    await this.put(isDeletion ? [this.#random.pick(keys), null] : [`key ${++this.#count}`, 'value'])
  }

  async beginTransaction(): Promise<void> {
    const [key, value] = [`transactional ${this.#random.below(3)}`, `value ${++this.#count}`]
    const batch = { ...PRODUCER, isTransactional: true, baseSequence: this.#sequence++ }
    await this.#append((timestamp) => encodeBatch({ ...batch, timestamp, records: [{ key, value }] }), 'client')
    this.#open = [...(this.#open ?? []), [key, value]]
  }

  async endTransaction(): Promise<void> {
    if (this.#open === undefined) return
    const type = this.#random.pick(['COMMIT', 'ABORT'] as const)
    const marker = { ...PRODUCER, type, coordinatorEpoch: 0 }
    await this.#append((timestamp) => encodeEndTransactionMarker({ ...marker, timestamp }), 'coordinator')
    if (type === 'COMMIT') apply(this.table, this.#open)
    this.#open = undefined
  }

  /** Each round rolls a segment, and lets the cleaners pass over the ones before. */
  async clean(rounds: number): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      await this.put(['filler', `value ${++this.#count}`])
      await this.#steps.cluster.sim.advance(400)
    }
  }

  async put(change: Change): Promise<void> {
    const [key, value] = change
    await this.#append((timestamp) => encodeBatch({ timestamp, records: [{ key, value }] }), 'client')
    apply(this.table, [change])
  }

  async #append(encode: (timestamp: number) => Buffer, origin: 'client' | 'coordinator'): Promise<void> {
    const steps = this.#steps
    const leader = await steps.leader()
    const now = leader.log.node.world.clock.now()
    const { errorCode, message, lastOffset } = leader.append(encode(now), { origin, now })
    assert.equal(errorCode, 0, message ?? '')
    await steps.until(() => leader.highWatermark > lastOffset)
  }
}
