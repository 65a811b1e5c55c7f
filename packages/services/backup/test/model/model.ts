// What applications have written, and what each backup could see. It shares no code with the product.
export const DAY_MS = 86_400_000
export const RETENTION_MS = 3 * DAY_MS
export const ROLL_MS = 600_000
/** `events` has a retention, `profiles` is compacted, and transactions write to `ledger` and `audit`. */
export const TOPICS = ['audit', 'events', 'ledger', 'mail.jobs', 'profiles', 'typed']

export interface Row {
  readonly topic: string
  readonly offset: number
  readonly key: string
  readonly value: string
  readonly writtenMs: number
  /** Infinity while its transaction is open, and after an abort. */
  committedMs: number
  /** When a worker finished this job. */
  finishedMs?: number
}

export interface ModelBackup {
  readonly number: number
  readonly timeMs: number
  /** The rows that retention, compaction or queue cleanup had removed. */
  readonly removed: ReadonlySet<Row>
}

export class Model {
  readonly rows: Row[] = []
  /** The commits of the group `billing` in `ledger`. */
  readonly commits: { timeMs: number; offset: number }[] = []
  /** Times between the steps, to which an operator may want to return. */
  readonly moments: number[] = []
  /** Those that are not pruned. */
  backups: ModelBackup[] = []

  /** A restore must have no other rows. */
  allowedRows(topic: string, timeMs: number): Row[] {
    return this.rows.filter((row) => row.topic === topic && row.committedMs <= timeMs)
  }

  /** A restore must have these rows. The others had expired, or were replaced or finished. */
  requiredRows(topic: string, timeMs: number): Row[] {
    const rows = this.allowedRows(topic, timeMs)
    if (topic === 'events') return rows.filter(({ writtenMs }) => writtenMs > timeMs - RETENTION_MS)
    if (topic === 'profiles') return [...new Map(rows.map((row) => [row.key, row])).values()]
    return rows.filter(({ finishedMs = Infinity }) => finishedMs > timeMs)
  }

  /** Whether the backups have every row since the previous backup, up to the first row after the time. */
  isRestorable(topic: string, timeMs: number): boolean {
    const { previous, next } = this.#findBackups(timeMs)
    if (previous === next) return true

    const added = this.rows.filter((row) => row.topic === topic && row.writtenMs > previous.timeMs)
    const count = added.filter(({ writtenMs }) => writtenMs <= timeMs).length
    return !added.slice(0, count + 1).some((row) => next.removed.has(row))
  }

  /** The jobs that waited at the time, but were added, finished and deleted between two backups. */
  unsavedJobs(timeMs: number): Row[] {
    const { previous, next } = this.#findBackups(timeMs)
    const waiting = this.requiredRows('mail.jobs', timeMs)
    return waiting.filter((row) => row.writtenMs > previous.timeMs && next.removed.has(row))
  }

  /** If a later commit replaced the right one before a backup saw it, an earlier offset is acceptable. */
  allowedOffsets(timeMs: number): (number | undefined)[] {
    const { previous, next } = this.#findBackups(timeMs)
    const findIndex = (byMs: number) => this.commits.findLastIndex((commit) => commit.timeMs <= byMs) + 1
    const last = findIndex(timeMs)
    const first = findIndex(next.timeMs) > last ? findIndex(previous.timeMs) : last
    const offsets = [undefined, ...this.commits.map(({ offset }) => offset)].slice(first, last + 1)
    return first === 0 && this.mayLackCommits(timeMs) ? [0, ...offsets] : offsets
  }

  /** Whether compaction can have removed the first commit since the previous backup, before the next one saved it. */
  mayLackCommits(timeMs: number): boolean {
    const { previous, next } = this.#findBackups(timeMs)
    const unsaved = this.commits.filter((commit) => previous.timeMs < commit.timeMs && commit.timeMs <= next.timeMs)
    const isReplaced = unsaved.length > 1 && unsaved.some((commit) => commit.timeMs > timeMs)
    if (isReplaced && next.timeMs - unsaved[0].timeMs > ROLL_MS) return true

    // Before a group's first saved commit, any record that compaction removed could have been an earlier one.
    return unsaved[0] === this.commits[0] && unsaved[0]?.timeMs > timeMs && next.timeMs - previous.timeMs > ROLL_MS
  }

  /** Returns the numbers of the removed backups. */
  prune({ count = 1, ageMs = 0 }: { count?: number; ageMs?: number }, nowMs: number): number[] {
    const expired = this.backups.slice(0, -count).filter(({ timeMs }) => nowMs - timeMs > ageMs)
    this.backups = this.backups.filter((backup) => !expired.includes(backup))
    return expired.map(({ number }) => number)
  }

  #findBackups(timeMs: number) {
    const previous = this.backups.findLast((backup) => backup.timeMs <= timeMs)!
    return { previous, next: this.backups.find((backup) => backup.timeMs >= timeMs)! }
  }
}
