// Logs skipped records with a rate limit: the first record immediately, and later records at most once per interval.
import type { World } from '@odradek/world'
import { describeRecord } from '../dsl/repartition.ts'
import type { RecordContext } from '../processor/record.ts'
import type { DropReason } from '../processor/types.ts'

const PAUSE_MS = 30_000

export class SkippedRecords {
  readonly #world: World
  readonly #thread: string
  #count = 0
  #nextMs = Number.NEGATIVE_INFINITY

  constructor(world: World, thread: string) {
    this.#world = world
    this.#thread = thread
  }

  /**
   * `streamTime` is logged because it shows how late the record is.
   */
  add(node: string, { kind, text }: DropReason, record: RecordContext, streamTime: number): void {
    if (kind === 'superseded') return
    this.#count++
    const now = this.#world.clock.monotonicMs()
    if (now < this.#nextMs) return
    const others = this.#count > 1 ? `, as ${this.#count - 1} others before it` : ''
    // A time in µs or ns can be beyond the range of dates.
    const date = new Date(streamTime).toJSON() ?? `${streamTime} ms`
    const time = kind === 'late' && streamTime >= 0 ? `: the latest record had the time ${date}` : ''
    const message = `${this.#thread}: ${node} skips ${record.topic === null ? 'a record' : describeRecord(record)}${others}: ${text}${time}`
    this.#world.logger.log('WARN', 'odradek.streams', message)
    this.#count = 0
    this.#nextMs = now + PAUSE_MS
  }
}
