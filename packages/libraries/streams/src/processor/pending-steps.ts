// A summary of the steps before a position in the agenda. It determines whether a step at that position may run.
import { toLatin1 } from '../state/bytes.ts'
import type { Gate } from './gates.ts'

/** The key of work that belongs to no record. */
export const NO_KEY = Symbol('no key')
/** The shared lane of all keys that cannot be converted to JSON. */
const OTHER_KEYS = Symbol('other keys')

export interface PendingStep {
  readonly gate: Gate
  /** Identifies the record's key: steps with equal keys have the same lane. */
  readonly lane: unknown
  /** While the step is pending, its node accepts no other work, regardless of its gate. */
  readonly isExclusive: boolean
  /** The sequence number of the input record or punctuation that caused the step. */
  readonly sequence: number
}

export class PendingSteps {
  /** True if some earlier steps have not been examined, or if an earlier step blocks everything. */
  blocksAll = false
  count = 0
  recordCount = 0
  readonly #areKeysIndependent: boolean
  readonly #gates: Gate[] = []
  readonly #exclusive: Gate[] = []
  readonly #lanes = new Set<unknown>()
  #lastSequence = -1

  constructor(areKeysIndependent: boolean) {
    this.#areKeysIndependent = areKeysIndependent
  }

  clear(): void {
    this.blocksAll = false
    this.count = 0
    this.recordCount = 0
    this.#lastSequence = -1
    this.#gates.length = 0
    this.#exclusive.length = 0
    this.#lanes.clear()
  }

  add({ gate, lane, isExclusive, sequence }: PendingStep): void {
    this.count++
    if (sequence !== this.#lastSequence) this.recordCount++
    this.#lastSequence = sequence
    if (gate.barrier === 'stops') this.blocksAll = true
    if (isExclusive && !this.#exclusive.includes(gate)) this.#exclusive.push(gate)
    if (lane !== NO_KEY && (this.#areKeysIndependent || gate.reach().callsUser)) this.#lanes.add(lane)
    if (!this.#areKeysIndependent && !this.#gates.includes(gate)) this.#gates.push(gate)
  }

  /** Whether `blocks` uses its `lane` argument for this gate. */
  hasLanes(gate: Gate): boolean {
    return this.#lanes.size > 0 && (this.#areKeysIndependent || gate.role !== 'operator')
  }

  blocks(gate: Gate, lane: unknown): boolean {
    if (this.blocksAll) return true
    if (gate.barrier !== undefined) return this.count > 0
    // User functions may have side effects, so records with the same key reach them in order, even across different
    // nodes.
    if (this.hasLanes(gate) && this.#lanes.has(lane)) return true
    for (const pending of this.#gates) {
      if (pending.reach().blocks.has(gate)) return true
    }
    return this.#exclusive.includes(gate)
  }
}

export function laneForKey(key: unknown): unknown {
  if (typeof key !== 'object' || key === null) return key
  if (Buffer.isBuffer(key)) return toLatin1(key)
  try {
    return JSON.stringify(key, (_, value) => (typeof value === 'bigint' ? String(value) : value))
  } catch {
    return OTHER_KEYS
  }
}
