// Writes the entries of a store to its changelog again, before the brokers delete them by their age. Entries keep their
// old timestamps. Brokers delete segments in order, so a first record with the current time protects all that follow.
import type { ChangelogDuties } from './duties.ts'
import { type MaintenanceBatch, type OwnedChangelog, RETRY_MS, tombstone } from './maintenance-records.ts'

const ENTRIES_PER_BATCH = 2000

export class ChangelogRewriter {
  readonly #changelog: OwnedChangelog
  /** The changelog lacks entries, so a rewrite is due whatever the topic's settings are. */
  #isIncomplete: boolean
  #entries: Iterator<void> | undefined
  #startedAtMs = Number.NEGATIVE_INFINITY
  #failure: string | undefined

  constructor(changelog: OwnedChangelog, { isIncomplete }: { readonly isIncomplete: boolean }) {
    this.#changelog = changelog
    this.#isIncomplete = isIncomplete
  }

  isDue({ rewrites }: ChangelogDuties, nowMs: number): boolean {
    if (this.#entries !== undefined) return true
    const sinceMs = Math.abs(nowMs - this.#startedAtMs)
    if (this.#isIncomplete) return sinceMs > RETRY_MS

    const { state } = this.#changelog
    if (rewrites === undefined || state.time() < 0 || state.isEmpty()) return false
    const intervalMs = this.#failure === undefined ? rewrites.intervalMs : Math.min(rewrites.intervalMs, RETRY_MS)
    return nowMs - state.time() > rewrites.lagMsMax && sinceMs > intervalMs
  }

  /** Call it while `isDue` is true, after the task has been flushed. */
  take(nowMs: number): MaintenanceBatch {
    const changelog = this.#changelog
    const { task, state, shared } = changelog
    const first = this.#entries === undefined ? [tombstone(changelog, nowMs)] : []
    if (this.#entries === undefined) {
      this.#startedAtMs = nowMs
      this.#failure = undefined
    }

    const entries = this.#entries ?? state.rewrite(nowMs)
    let isLast = false
    const records = task.capture(() => {
      for (let left = ENTRIES_PER_BATCH; left > 0 && !isLast; left--) isLast = entries.next().done === true
    })
    this.#entries = isLast ? undefined : entries

    // The other batches follow a rejected one, because the cause may be a single entry.
    const onDone = (error: string | undefined): void => {
      this.#failure ??= error
      if (isLast) this.#isIncomplete &&= this.#failure !== undefined
      if (isLast || error !== undefined) shared.record({ rewrites: this.#failure })
    }
    return { changelog, records: [...first, ...records], onDone }
  }
}
