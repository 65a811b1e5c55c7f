// The state of one partition at one leader: delivered but unacknowledged records, unsent acknowledgements, and renewals
// in progress. This code is synchronous. The broker holds a lock for each record, and an acknowledgement fails once
// that lock has expired.
//
// A record is held → acknowledged (pending → sent → gone), or held → renewing → held again. If a record is acknowledged
// during its renewal, the acknowledgement becomes pending after the renewal has succeeded.
import { topicIdPartitionKey } from '@odradek/base'
import type { ConsumerRecord } from '../consumer/record.ts'
import { illegalState } from '../errors.ts'
import { partitionKey } from '../types.ts'
import {
  type Acknowledgement,
  type AcknowledgementRun,
  acknowledgementRun,
  isRenewal,
  mergeRuns
} from './acknowledgements.ts'

export type AnyRecord = ConsumerRecord<unknown, unknown>

/** `refund` is a release that asks the broker not to count the delivery. */
type Settlement = Acknowledgement | 'refund'

interface Renewal {
  readonly record: AnyRecord
  /** True if the next poll returns the record again. */
  readonly isReturned: boolean
  next: Settlement | undefined
  ended?: PromiseWithResolvers<void>
}

export interface PartitionLocation {
  readonly nodeId: number
  readonly topic: string
  readonly topicId: string
  readonly partition: number
}

export class SharePartition {
  readonly location: PartitionLocation
  readonly key: string
  /** Unlike `key`, it changes when the topic is deleted and created again. */
  readonly id: string
  /** True if the leader serves lock requests, as Odradek does. */
  hasLockRequests = false
  readonly #held = new Map<number, AnyRecord>()
  readonly #renewing = new Map<number, Renewal>()
  #pending: AcknowledgementRun[] = []
  #renewed: AnyRecord[] = []

  constructor(location: PartitionLocation) {
    this.location = location
    this.id = topicIdPartitionKey(location)
    this.key = partitionKey(location.topic, location.partition)
  }

  /** The number of delivered records without an acknowledgement or a running renewal. */
  get heldCount(): number {
    return this.#held.size - this.#waitingAgain()
  }

  get isIdle(): boolean {
    return (
      this.#held.size === 0 && this.#pending.length === 0 && this.#renewing.size === 0 && this.#renewed.length === 0
    )
  }

  get hasPending(): boolean {
    return this.#pending.length > 0
  }

  get isRenewing(): boolean {
    return this.#renewing.size > 0
  }

  hold(record: AnyRecord): void {
    this.#held.set(record.offset, record)
  }

  holds(offset: number): boolean {
    return this.#held.has(offset) || this.#renewing.has(offset)
  }

  /** False if the offset is held for a later delivery. */
  holdsRecord(record: AnyRecord): boolean {
    return (this.#held.get(record.offset) ?? this.#renewing.get(record.offset)?.record) === record
  }

  acknowledge(offset: number, type: Settlement): void {
    const renewal = this.#renewing.get(offset)
    if (renewal !== undefined) {
      renewal.next = type
      return
    }
    const record = this.#held.get(offset)
    if (record === undefined)
      throw illegalState(`The record ${this.key} at offset ${offset} is not held by this consumer`)
    this.#held.delete(offset)
    if (type === 'refund') this.settle(offset, offset, 'release')
    else this.#pending.push(acknowledgementRun(offset, offset, type))
    if (type === 'renew') this.#renewing.set(offset, { record, isReturned: true, next: undefined })
  }

  /** Renews the lock of a worker's job, unless a renewal is under way. */
  renew(offset: number): void {
    const record = this.#held.get(offset)
    if (record === undefined) return

    this.#held.delete(offset)
    this.#pending.push(acknowledgementRun(offset, offset, 'renew'))
    this.#renewing.set(offset, { record, isReturned: false, next: undefined })
  }

  /** Resolves when the record's renewal has succeeded or failed. */
  untilRenewed(offset: number): Promise<void> {
    const renewal = this.#renewing.get(offset)
    if (renewal === undefined) return Promise.resolve()

    renewal.ended ??= Promise.withResolvers()
    return renewal.ended.promise
  }

  /**
   * Forgets the held records after their locks were lost. Acknowledging one would make the broker reject the entire
   * request.
   */
  dropLocks(): void {
    this.#held.clear()
  }

  dropLock(offset: number): void {
    this.#held.delete(offset)
  }

  acknowledgeAll(type: Acknowledgement): void {
    for (const offset of [...this.#held.keys()]) this.acknowledge(offset, type)
  }

  /** Acknowledges records that were acquired but never delivered. */
  settle(firstOffset: number, lastOffset: number, type: Acknowledgement | 'gap'): void {
    if (firstOffset <= lastOffset) this.#pending.push(acknowledgementRun(firstOffset, lastOffset, type, true))
  }

  takePending(): AcknowledgementRun[] {
    const pending = mergeRuns(this.#pending)
    this.#pending = []
    return pending
  }

  /** Applies the broker's response to these acknowledgements. */
  onResponse(runs: readonly AcknowledgementRun[], isDone: boolean): number[] {
    const offsets: number[] = []
    for (const run of runs) {
      if (run.isUnseen) continue
      for (let offset = run.firstOffset; offset <= run.lastOffset; offset++) {
        offsets.push(offset)
        if (isRenewal(run)) this.#onRenewal(offset, isDone)
      }
    }
    return offsets
  }

  /** Returns renewed records, which are delivered again. */
  takeRenewed(): AnyRecord[] {
    const renewed = this.#renewed.filter((record) => this.#held.get(record.offset) === record)
    this.#renewed = []
    return renewed
  }

  #waitingAgain(): number {
    let count = 0
    for (const record of this.#renewed) {
      if (this.#held.get(record.offset) === record) count++
    }
    return count
  }

  #onRenewal(offset: number, isDone: boolean): void {
    const renewal = this.#renewing.get(offset)
    this.#renewing.delete(offset)
    renewal?.ended?.resolve()
    if (renewal === undefined || !isDone) return
    this.#held.set(offset, renewal.record)
    if (renewal.next !== undefined) this.acknowledge(offset, renewal.next)
    else if (renewal.isReturned) this.#renewed.push(renewal.record)
  }
}
