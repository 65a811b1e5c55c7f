// Collects the effects of a quorum member's step, and tracks its outstanding requests. Effects that other nodes can
// observe are held back until the quorum state that they depend on is on disk.
import type { QuorumState } from './quorum-state.ts'
import type { RaftEffect } from './raft-events.ts'
import type { Sent } from './roles.ts'

export class Outbox {
  #effects: RaftEffect[] = []
  readonly #held: RaftEffect[] = []
  #isStatePersisted = true
  readonly #sent = new Map<number, Sent>()
  #lastRequestId = 0

  /** Adds an effect that stays within this node. */
  push(effect: RaftEffect): void {
    this.#effects.push(effect)
  }

  /** Adds an effect that other nodes can observe. It is held back until the quorum state is on disk. */
  pushExternal(effect: RaftEffect): void {
    if (this.#isStatePersisted) this.#effects.push(effect)
    else this.#held.push(effect)
  }

  persist(state: QuorumState): void {
    this.#isStatePersisted = false
    this.#effects.push({ type: 'persistQuorumState', state })
  }

  /** Called when the newest state is on disk. */
  onPersisted(): void {
    this.#isStatePersisted = true
    this.#effects.push(...this.#held.splice(0))
  }

  /** Returns the id of the request. */
  send(sent: Sent): number {
    const id = ++this.#lastRequestId
    this.#sent.set(id, sent)
    this.pushExternal({ type: 'send', id, to: sent.to, request: sent.request })
    return id
  }

  /** Removes and returns a request that has completed or failed. */
  settle(id: number): Sent | undefined {
    const sent = this.#sent.get(id)
    this.#sent.delete(id)
    return sent
  }

  /** Removes and returns the effects of the step. */
  take(): readonly RaftEffect[] {
    const effects = this.#effects
    this.#effects = []
    return effects
  }
}
