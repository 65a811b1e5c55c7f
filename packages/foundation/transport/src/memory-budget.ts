// A memory limit that all of a node's connections share (`queued.max.request.bytes`). When the budget is full, nothing
// is dropped. Connections stop reading, and resume in the order in which they asked for memory. One holder may exceed a
// full budget, so that partially received frames cannot deadlock. The real bound is therefore the limit plus one frame.
//
// Each principal has a share as large as the budget, but at most `countedShare` of the budget counts against other
// principals, so a principal that fills its share leaves the rest to the others. The total can therefore exceed the
// limit by that rest, plus one more frame.
import { COUNTED_SHARE, RESPONSES } from '@odradek/base'

export interface BudgetHolder {
  /** Called when there is room again. */
  onBudget(): void
}

export class MemoryBudget {
  readonly limitBytes: number
  readonly countedBytesMax: number
  #usedBytes = 0
  /** The used bytes that belong to no holder and are released independently: see `pin`. */
  #pinnedBytes = 0
  #exempt: BudgetHolder | undefined
  readonly #waiting = new Set<BudgetHolder>()
  readonly #waitingForRoom = new Set<BudgetHolder>()
  readonly #waitingForReserve = new Set<BudgetHolder>()
  readonly #shares = new Map<string, MemoryShare>()

  constructor(limitBytes: number, countedShare = COUNTED_SHARE) {
    this.limitBytes = limitBytes
    this.countedBytesMax = limitBytes * countedShare
  }

  get usedBytes(): number {
    return this.#usedBytes
  }

  get isFull(): boolean {
    return this.#usedBytes >= this.limitBytes
  }

  /** The bytes that may be taken before the budget is scarce. */
  get roomBytes(): number {
    return this.limitBytes * RESPONSES.ampleShare - this.#usedBytes
  }

  get isScarce(): boolean {
    return this.roomBytes <= 0
  }

  /** While this is false, no share has less room than the whole budget, and none needs to be looked up. */
  get isInDemand(): boolean {
    return this.#usedBytes >= this.countedBytesMax
  }

  /** True if callers of `requestRoom` must wait. */
  get isNearlyFull(): boolean {
    return this.#usedBytes >= this.limitBytes * RESPONSES.patientShare
  }

  /** Adds a connection to the share of a principal; call `part` when it closes. */
  join(principal: string): MemoryShare {
    const share = this.#shares.getOrInsertComputed(principal, () => new MemoryShare(this, principal))
    share.connections++
    return share
  }

  part(share: MemoryShare): void {
    share.connections--
    if (share.connections === 0) this.#shares.delete(share.principal)
  }

  /** The limits that a principal sees. Without a connection it has no bytes of its own. */
  seenBy(principal: string): MemoryBudget | MemoryShare {
    return this.#shares.get(principal) ?? this
  }

  isExempt(holder: BudgetHolder): boolean {
    return this.#exempt === holder
  }

  reserve(bytes: number): void {
    this.#usedBytes += bytes
  }

  release(bytes: number): void {
    this.#usedBytes -= bytes
    this.#wake()
  }

  /** Counts bytes that stay after the response to their request, for example because they are not on disk yet. */
  pin(bytes: number): void {
    this.#pinnedBytes += bytes
    this.#usedBytes += bytes
  }

  unpin(bytes: number): void {
    this.#pinnedBytes -= bytes
    this.release(bytes)
  }

  /** Returns whether this holder may receive more bytes now. If not, `onBudget` is called later. */
  mayGrow(holder: BudgetHolder): boolean {
    if (!this.isFull || this.#exempt === holder) return true
    if (this.#mayExempt) {
      this.#exempt = holder
      return true
    }
    this.#waiting.add(holder)
    return false
  }

  /**
   * True when there is room; otherwise the holder's `onBudget` is called when there is some. Unlike `mayGrow` it grants
   * no exemption, because others release memory sooner or later.
   */
  requestRoom(holder: BudgetHolder): boolean {
    if (!this.isNearlyFull) return true
    this.#waitingForRoom.add(holder)
    return false
  }

  /** Like `requestRoom`, but the holder may use the reserve that its callers leave, and is called before them. */
  requestReserve(holder: BudgetHolder): boolean {
    if (!this.isFull) return true
    this.#waitingForReserve.add(holder)
    return false
  }

  /** Call this when the holder holds no bytes and needs none. */
  leave(holder: BudgetHolder): void {
    this.#waiting.delete(holder)
    this.#waitingForRoom.delete(holder)
    this.#waitingForReserve.delete(holder)
    this.endExemption(holder)
  }

  /** Call this when the holder holds no bytes. If it is queued for memory, it stays queued. */
  endExemption(holder: BudgetHolder): void {
    if (this.#exempt !== holder) return
    this.#exempt = undefined
    this.#wake()
  }

  /** No holder may exceed the budget while bytes are pinned: their release makes room by itself. */
  get #mayExempt(): boolean {
    return this.#exempt === undefined && this.#pinnedBytes === 0
  }

  #wake(): void {
    while (this.#waiting.size > 0 && (!this.isFull || this.#mayExempt)) {
      const [first] = this.#waiting
      this.#waiting.delete(first)
      if (this.isFull) this.#exempt = first
      first.onBudget()
    }
    while (this.#waitingForReserve.size > 0 && !this.isFull) {
      const [first] = this.#waitingForReserve
      this.#waitingForReserve.delete(first)
      first.onBudget()
    }
    while (this.#waitingForRoom.size > 0 && !this.isNearlyFull) {
      const [first] = this.#waitingForRoom
      this.#waitingForRoom.delete(first)
      first.onBudget()
    }
  }
}

/** The memory of all connections of one principal. Its own share can be full, or the whole budget. */
export class MemoryShare {
  readonly principal: string
  connections = 0
  readonly #all: MemoryBudget
  readonly #own: MemoryBudget
  /** The part of its bytes that counts for the whole budget. */
  #countedBytes = 0

  constructor(all: MemoryBudget, principal: string) {
    this.#all = all
    this.#own = new MemoryBudget(all.limitBytes)
    this.principal = principal
  }

  get isFull(): boolean {
    return this.#own.isFull || this.#all.isFull
  }

  get roomBytes(): number {
    return Math.min(this.#own.roomBytes, this.#all.roomBytes)
  }

  get isScarce(): boolean {
    return this.roomBytes <= 0
  }

  get isNearlyFull(): boolean {
    return this.#own.isNearlyFull || this.#all.isNearlyFull
  }

  requestRoom(holder: BudgetHolder): boolean {
    return this.#own.requestRoom(holder) && this.#all.requestRoom(holder)
  }

  requestReserve(holder: BudgetHolder): boolean {
    return this.#own.requestReserve(holder) && this.#all.requestReserve(holder)
  }

  endExemption(holder: BudgetHolder): void {
    this.#own.endExemption(holder)
    this.#all.endExemption(holder)
  }

  /** Removes a connection from the share, and releases its `bytes`. */
  part(holder: BudgetHolder, bytes: number): void {
    this.release(bytes)
    this.leave(holder)
    this.#all.part(this)
  }

  reserve(bytes: number): void {
    this.#own.reserve(bytes)
    this.#count()
  }

  release(bytes: number): void {
    this.#own.release(bytes)
    this.#count()
  }

  /**
   * A holder that may exceed the whole budget is not limited by its share: otherwise two holders could wait for each
   * other forever.
   */
  mayGrow(holder: BudgetHolder): boolean {
    return this.#all.isExempt(holder) || (this.#own.mayGrow(holder) && this.#all.mayGrow(holder))
  }

  leave(holder: BudgetHolder): void {
    this.#own.leave(holder)
    this.#all.leave(holder)
  }

  /** Holders woken by a release may already have counted their bytes. */
  #count(): void {
    const change = Math.min(this.#own.usedBytes, this.#all.countedBytesMax) - this.#countedBytes
    this.#countedBytes += change
    if (change > 0) this.#all.reserve(change)
    else if (change < 0) this.#all.release(-change)
  }
}
