// Tracks one connection's usage of the node's request and response memory budgets. A release synchronously wakes
// waiting connections, including this one, which may change its usage.
import { assert, CONNECTION } from '@odradek/base'
import type { Identity } from '@odradek/security'
import type { BudgetHolder, MemoryBudget, MemoryShare } from './memory-budget.ts'

export interface MemoryBudgets {
  readonly requestMemory: MemoryBudget
  readonly responseMemory: MemoryBudget
}

/** All clients that have not authenticated share one principal. */
type Holder = BudgetHolder & { readonly identity: Identity | undefined }

export class ConnectionMemory {
  /** The connection has sent a request that may overlap. */
  isProducer = false
  readonly #budgets: MemoryBudgets
  readonly #holder: Holder
  #requests: MemoryShare
  #responses: MemoryShare
  #requestBytes = 0
  #responseBytes = 0

  constructor(budgets: MemoryBudgets, holder: Holder) {
    this.#budgets = budgets
    this.#holder = holder
    this.#requests = budgets.requestMemory.join(holder.identity?.name ?? '')
    this.#responses = budgets.responseMemory.join(holder.identity?.owner ?? '')
  }

  get responseBytes(): number {
    return this.#responseBytes
  }

  get isScarceForResponses(): boolean {
    return this.#responses.isScarce
  }

  /**
   * A connection with running requests needs no exemption from a full budget, because their responses wake it. Small
   * requests of connections that do not produce never wait: heartbeats and the fetches of followers must not depend on
   * producers or on the disk.
   */
  mayRead(inFlight: number): boolean {
    if (!this.#requests.isFull) return true
    // Keep reading a connection whose parked request holds no memory, so that a disconnect is noticed.
    if (inFlight > 0) return this.#requestBytes === 0 && !this.isProducer
    const isSmall = this.#requestBytes <= this.#budgets.requestMemory.limitBytes * CONNECTION.smallRequestShare
    return (isSmall && !this.isProducer) || this.#requests.mayGrow(this.#holder)
  }

  mayRespond(): boolean {
    return this.#responses.mayGrow(this.#holder)
  }

  reserve(bytes: number): void {
    if (this.#requests.principal !== (this.#holder.identity?.name ?? '')) this.#changeShares()
    this.#requestBytes += bytes
    this.#requests.reserve(bytes)
  }

  release(bytes: number): void {
    assert(bytes <= this.#requestBytes, 'a connection releases only bytes that it has reserved')
    this.#requestBytes -= bytes
    this.#requests.release(bytes)
  }

  /** Gives up the exemption from a full request budget, and leaves the queue for it. */
  leave(): void {
    this.#requests.leave(this.#holder)
  }

  /** Counts the bytes of responses that the kernel has not taken. */
  setResponseBytes(bytes: number): void {
    const change = bytes - this.#responseBytes
    this.#responseBytes = bytes
    if (change > 0) this.#responses.reserve(change)
    else if (change < 0) this.#responses.release(-change)
    if (bytes === 0) this.#responses.endExemption(this.#holder)
  }

  close(): void {
    this.#part(this.#requests, this.#responses)
  }

  /** The client has authenticated, or has changed its identity. */
  #changeShares(): void {
    const [requests, responses] = [this.#requests, this.#responses]
    this.#requests = this.#budgets.requestMemory.join(this.#holder.identity?.name ?? '')
    this.#responses = this.#budgets.responseMemory.join(this.#holder.identity?.owner ?? '')
    this.#requests.reserve(this.#requestBytes)
    this.#responses.reserve(this.#responseBytes)
    this.#part(requests, responses)
  }

  #part(requests: MemoryShare, responses: MemoryShare): void {
    const responseBytes = this.#responseBytes
    requests.part(this.#holder, this.#requestBytes)
    responses.part(this.#holder, responseBytes)
  }
}
