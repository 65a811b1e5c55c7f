// What the recent commands of a partition have done, for the clients that ask right after their write. It is only in
// the leader's memory.
import type { HeldGroup } from './held-group.ts'

export interface CommandEffect {
  /** For a cancellation, whether it has removed a job or a schedule. */
  readonly hasRemoved?: boolean
  /** For a dropped job, the pending one that stayed. */
  readonly kept?: HeldGroup
}

/** At least this many effects are kept, and at most twice as many. */
const GENERATION_SIZE = 50_000

export class CommandEffects {
  #current = new Map<number, CommandEffect>()
  #previous = new Map<number, CommandEffect>()

  /** `offset` is the one that the producer gets for the command. */
  add(offset: number, effect: CommandEffect): void {
    if (this.#current.set(offset, effect).size < GENERATION_SIZE) return

    this.#previous = this.#current
    this.#current = new Map()
  }

  find(offset: number): CommandEffect | undefined {
    return this.#current.get(offset) ?? this.#previous.get(offset)
  }
}
