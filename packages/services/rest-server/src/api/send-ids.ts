// Remembers the outcomes of sends by their ids. While an id is remembered, at most one attempt runs for it, and a
// record that is known to be stored is not produced again. A running attempt is never forgotten; its request bounds
// it. A caller that exceeds its share of the memory evicts only its own ids.
import type { Clock } from '@odradek/world'
import { type Failure, ServiceError } from '../failure.ts'

export type Outcome =
  | { readonly stored: 'yes'; readonly partition: number; readonly offset: number; readonly timestamp: number }
  | ({ readonly stored: 'no' | 'unknown' } & Failure)

export interface SendIdentity {
  readonly caller: string
  readonly topic: string
  readonly id: string
  /** A hash of the request, which detects an id that is reused with a different body. */
  readonly digest: string
}

/** Gets the outcomes of the previous attempt, if any. It may reject only if it has produced nothing. */
type Attempt = (previous: readonly Outcome[]) => Promise<readonly Outcome[]>

interface Finished {
  readonly caller: string
  readonly digest: string
  readonly outcomes: readonly Outcome[]
  readonly bytes: number
  readonly untilMs: number
}

const RETENTION_MS = 600_000
const CALLER_SHARE = 0.25
const ENTRY_BYTES = 512
const OUTCOME_BYTES = 80

export class SendIds {
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #bytesMax: number
  readonly #running = new Map<string, { readonly digest: string; readonly outcomes: Promise<readonly Outcome[]> }>()
  /** Oldest first. */
  readonly #finished = new Map<string, Finished>()
  readonly #callers = new Map<string, { readonly keys: Set<string>; bytes: number }>()
  #bytes = 0

  constructor(clock: Pick<Clock, 'monotonicMs'>, bytesMax: number) {
    this.#clock = clock
    this.#bytesMax = bytesMax
  }

  async run({ caller, topic, id, digest }: SendIdentity, attempt: Attempt): Promise<readonly Outcome[]> {
    this.#evict()
    const key = JSON.stringify([caller, topic, id])
    const [running, finished] = [this.#running.get(key), this.#finished.get(key)]
    if (((running ?? finished)?.digest ?? digest) !== digest) {
      const message = 'This send id was already used with a different body. Give each send its own id'
      throw new ServiceError({ status: 422, code: 'SEND_ID_REUSED', message })
    }
    if (running !== undefined) return running.outcomes
    if (finished?.outcomes.every(({ stored }) => stored === 'yes')) return finished.outcomes

    const started = attempt(finished?.outcomes ?? [])
    this.#running.set(key, { digest, outcomes: started })
    try {
      const outcomes = await started
      const bytes = outcomes.reduce(
        (sum, each) => sum + OUTCOME_BYTES + (each.stored === 'yes' ? 0 : each.message.length),
        ENTRY_BYTES + key.length
      )
      this.#forget(key)
      if (outcomes.some(({ stored }) => stored !== 'no'))
        this.#remember(key, { caller, digest, outcomes, bytes, untilMs: this.#clock.monotonicMs() + RETENTION_MS })
      return outcomes
    } finally {
      this.#running.delete(key)
    }
  }

  #remember(key: string, entry: Finished): void {
    const own = this.#callers.getOrInsertComputed(entry.caller, () => ({ keys: new Set<string>(), bytes: 0 }))
    this.#finished.set(key, entry)
    own.keys.add(key)
    own.bytes += entry.bytes
    this.#bytes += entry.bytes

    for (const oldest of own.keys) {
      if (own.bytes <= this.#bytesMax * CALLER_SHARE) break
      this.#forget(oldest)
    }
  }

  #evict(): void {
    for (const [key, { untilMs }] of this.#finished) {
      if (this.#bytes <= this.#bytesMax && this.#clock.monotonicMs() < untilMs) return
      this.#forget(key)
    }
  }

  #forget(key: string): void {
    const entry = this.#finished.get(key)
    const own = entry && this.#callers.get(entry.caller)
    if (entry === undefined || own === undefined) return
    this.#finished.delete(key)
    own.keys.delete(key)
    own.bytes -= entry.bytes
    this.#bytes -= entry.bytes
    if (own.keys.size === 0) this.#callers.delete(entry.caller)
  }
}
