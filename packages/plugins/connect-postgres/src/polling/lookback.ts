// Finds the rows of a table that were committed below a position which the source had already passed, so that a poll by
// timestamp waits for no transaction. Such a row is above a floor, and its `xmin` was not committed at the previous
// poll. docs/internals/connect.md has the invariants.
// All times are those of the timestamp column.

import { hash } from 'node:crypto'
import { ConfigError, type ConnectObject } from '@odradek/connect'
import type { Database } from '../database.ts'
import { listOpenTransactions, type OpenTransaction, stillOpen } from './open-transactions.ts'

/** A row that is this much older than the newest delivered row is still found without a sweep. */
const LOOKBACK_US = 300_000_000n
/** An offset lists the running transactions and subtransactions, and must fit into a record. */
const RUNNING_MAX = 10_000
const COHORTS_MAX = 100
export const REMEMBERED_MAX = 200_000
/** An offset has the digests of this many remembered rows, with 60 bits each. */
const STORED_ROWS_MAX = 5000
const DIGEST_LENGTH = 10

/** `txid_status` also knows subtransactions, and those of a standby's primary. A snapshot lists neither. */
const PROGRESS = `
  SELECT next::text, ARRAY(
    SELECT id::text FROM (SELECT unnest($2::int8[]) UNION SELECT generate_series(greatest(oldest, CASE WHEN $1::int8 <= next THEN $1::int8 END), next - 1)) ids (id)
    WHERE CASE WHEN id < next THEN txid_status(id) = 'in progress' END ORDER BY ids.id) AS running
  FROM txid_current_snapshot() seen, txid_snapshot_xmin(seen) oldest, txid_snapshot_xmax(seen) next`

/** The transactions that had not ended at some time: the `running` ones, and all from `next` on. */
export interface Progress {
  readonly next: string
  readonly running: readonly string[]
}

/** A row is above a floor if it has a later time, or a higher serial primary key. */
export interface Floor {
  readonly timeUs: bigint
  readonly serial: bigint
}

/** The serial of every floor and row of a table without such a key. */
export const NO_SERIAL: bigint = -(2n ** 63n)

/** The row versions that a poll has seen. */
export interface Coverage extends Progress {
  /** The transactions that committed just after `Progress` was read. The poll has their rows above `seenFloor`. */
  readonly seen: readonly string[]
  readonly seenFloor: Floor
}

/** What the last sweep has covered (sweep.ts). */
export interface Sweep extends Coverage {
  readonly floor: Floor
  /** Identifies the table's files at the last poll. */
  readonly files: string
  /** As in `StoredTable`. The rows of an attached partition keep their `xmin`, so only this list reveals them. */
  readonly relations: readonly string[]
  /** The transactions that have rewritten the table for a change of its columns, which gives every row their `xmin`. */
  readonly rewrites: readonly string[]
}

/** What a poll has covered. It is stored before the poll's new rows, and again with the last of them. */
export interface Checkpoint extends Coverage {
  /** Absent for a table that is not swept. */
  readonly sweep?: Sweep | undefined
  /** No later poll looks below it. */
  readonly floor: Floor
  /** The poll reads no row after this time. */
  readonly endUs: bigint
  /** The digests of the last rows that were sent, since an update erases the `xmin` that proves it. Empty with a sweep. */
  readonly delivered: readonly string[]
}

/** The transactions that one poll was the first to see. Their rows are above `floor`. */
interface Cohort {
  readonly open: readonly OpenTransaction[]
  readonly floor: Floor
}

export interface LookbackPlan extends Pick<Checkpoint, 'floor' | 'endUs' | 'seenFloor'> {
  readonly progress: Progress
  /** Late rows are searched above it. */
  readonly searched: Floor
  readonly recent: Floor
  readonly cohorts: readonly Cohort[]
}

const sort = (values: readonly bigint[]): bigint[] => values.toSorted((a, b) => Number(a - b))
const pick = (floors: readonly Floor[], index: number): Floor => ({
  timeUs: sort(floors.map(({ timeUs }) => timeUs))[index],
  serial: sort(floors.map(({ serial }) => serial))[index]
})
const lowest = (floors: readonly Floor[]): Floor => pick(floors, 0)
const highest = (floors: readonly Floor[]): Floor => pick(floors, floors.length - 1)
const digest = (identity: string): string => hash('sha256', identity, 'base64url').slice(0, DIGEST_LENGTH)
const transactionKey = (one: OpenTransaction): string => `${one.kind} ${one.id} ${'end' in one ? one.end : ''}`

/** A row has only the low 32 bits of its transaction's id. */
export const ROW_TRANSACTION = 'xmin::text::int8'
export const isWrittenBy = (ids: readonly string[]): string =>
  `${ROW_TRANSACTION} = ANY ('{${ids.map((id) => BigInt.asUintN(32, BigInt(id)))}}'::int8[])`

/** An SQL condition for the rows whose transactions had not ended. */
export const isWrittenSince = ({ next, running }: Progress): string =>
  `(${isWrittenBy(running)} OR (${ROW_TRANSACTION} - ${next}) & 4294967295 < (SELECT txid_snapshot_xmax(txid_current_snapshot()) - ${next}))`

/** An SQL condition for the rows that the checkpoint's poll did not see. */
export const isUnseen = (checkpoint: Coverage, isAbove: (floor: Floor) => string): string =>
  `(${isWrittenSince(checkpoint)} AND NOT (${isWrittenBy(checkpoint.seen)} AND ${isAbove(checkpoint.seenFloor)}))`

/** The floor after a sweep, during which the table's position was `timeUs`. */
export const raiseFloor = (floor: Floor, { timeUs, serial }: Floor): Floor =>
  highest([floor, { timeUs: timeUs - LOOKBACK_US, serial }])

export class Lookback {
  #checkpoint: Checkpoint | undefined
  /** The floor for transactions that no poll has seen open. */
  #recent: Floor
  #cohorts: readonly Cohort[] = []
  /** The delivered rows, by the digest of their identity. A new `xmin` alone must not repeat a row. */
  readonly #delivered = new Map<string, Floor>()

  /** A position beyond the checkpoint was set by a user or another program, and the rows before it are not owed. */
  constructor(start: Floor, stored: Checkpoint | undefined) {
    this.#checkpoint = stored !== undefined && start.timeUs <= stored.endUs ? stored : undefined
    this.#recent = lowest([start, this.#checkpoint?.floor ?? start])
  }

  get checkpoint(): Checkpoint | undefined {
    return this.#checkpoint
  }

  /** Call it after the highest time and serial were read, and before the poll's snapshot. Undefined if the poll must be postponed. */
  async plan(database: Pick<Database, 'objects'>, { timeUs: endUs, serial }: Floor): Promise<LookbackPlan | undefined> {
    const { next = null, running = [] } = this.#checkpoint ?? {}
    // A transaction that ends between these queries must count as running.
    const [progress] = await database.objects<Progress>(PROGRESS, [next, `{${running}}`])
    const open = await listOpenTransactions(database, { hasTimes: true })
    if (progress.running.length > RUNNING_MAX) return undefined

    const floors = [this.#recent]
    const cohorts: Cohort[] = []
    for (const { open: awaited, floor } of this.#cohorts) {
      const left = stillOpen({ awaited, open })
      if (String(left.map(transactionKey).sort()) !== String(awaited.map(transactionKey).sort())) floors.push(floor)
      if (left.length > 0) cohorts.push({ open: left, floor })
    }
    const known = new Set(cohorts.flatMap((cohort) => cohort.open.map(transactionKey)))
    const added = open.filter((one) => !known.has(transactionKey(one)))
    if (added.length > 0) {
      const merged = cohorts.length === COHORTS_MAX ? cohorts.pop() : undefined
      cohorts.push({ open: [...added, ...(merged?.open ?? [])], floor: merged?.floor ?? this.#recent })
    }

    const searched = lowest(floors)
    const recent = { timeUs: sort([this.#recent.timeUs, endUs - LOOKBACK_US])[1], serial }
    const floor = lowest([recent, ...cohorts.map((cohort) => cohort.floor)])
    return { progress, searched, recent, cohorts, floor, endUs, seenFloor: highest([searched, floor]) }
  }

  /** Call it once the plan's late rows are emitted. */
  advance(plan: LookbackPlan, seen: readonly string[], sweep: Sweep | undefined): Checkpoint {
    const { progress, floor, endUs, seenFloor } = plan
    this.#recent = plan.recent
    this.#cohorts = plan.cohorts
    this.#checkpoint = { ...progress, seen, seenFloor, floor, endUs, sweep, delivered: [] }
    for (const [identity, { timeUs, serial }] of this.#delivered) {
      if (timeUs > floor.timeUs || serial > floor.serial) break
      this.#delivered.delete(identity)
    }
    return this.recordDelivered(this.#checkpoint)
  }

  /** Adds the rows that have been sent to the current checkpoint. */
  recordDelivered(checkpoint: Checkpoint): Checkpoint {
    const delivered = checkpoint.sweep === undefined ? [...this.#delivered.keys()].slice(-STORED_ROWS_MAX) : []
    this.#checkpoint = { ...checkpoint, delivered }
    return this.#checkpoint
  }

  /** Remembers the rows of a stored checkpoint as the newest. Their own floors are unknown, but not above this one. */
  recall({ delivered, endUs }: Checkpoint, serial: bigint): void {
    for (const row of delivered) {
      this.#delivered.delete(row)
      this.#delivered.set(row, { timeUs: endUs, serial })
    }
  }

  isDelivered(identity: string | undefined): boolean {
    return identity !== undefined && this.#delivered.has(digest(identity))
  }

  remember(identity: string | undefined, row: Floor): void {
    if (identity === undefined) return
    this.#delivered.set(digest(identity), row)
    if (this.#delivered.size <= REMEMBERED_MAX) return
    for (const oldest of this.#delivered.keys().take(REMEMBERED_MAX / 10)) this.#delivered.delete(oldest)
  }
}

/** The entries are flat, because Java workers accept no other offsets. */
export function formatCheckpoint({ sweep, endUs, delivered, ...checkpoint }: Checkpoint): ConnectObject {
  const formatFloor = ({ timeUs, serial }: Floor): string => `${timeUs},${serial}`
  const format = (prefix: string, { next, running, seen, seenFloor, floor }: Coverage & { floor: Floor }) => ({
    [`${prefix}next`]: next,
    [`${prefix}running`]: running.join(),
    [`${prefix}seen`]: seen.join(),
    [`${prefix}seenFloor`]: formatFloor(seenFloor),
    [`${prefix}floor`]: formatFloor(floor)
  })
  return {
    ...format('', checkpoint),
    endUs: String(endUs),
    ...(delivered.length > 0 && { delivered: delivered.join('') }),
    ...(sweep && {
      ...format('sweep.', sweep),
      'sweep.files': sweep.files,
      'sweep.relations': sweep.relations.join(),
      'sweep.rewrites': sweep.rewrites.join()
    })
  }
}

export function parseCheckpoint(offset: ConnectObject): Checkpoint {
  const read = (name: string, form: RegExp): string => {
    const text = offset[name]
    if (typeof text === 'string' && form.test(text)) return text
    throw new ConfigError(`The lookback offset has no valid ${name}: delete that offset`)
  }
  const ids = (name: string): string[] => read(name, /^(?:\d+(?:,\d+)*)?$/).match(/\d+/g) ?? []
  const floor = (name: string): Floor => {
    const [timeUs, serial] = read(name, /^-?\d+,-?\d+$/)
      .split(',')
      .map(BigInt)
    return { timeUs, serial }
  }
  const parse = (prefix: string) => ({
    next: read(`${prefix}next`, /^\d+$/),
    running: ids(`${prefix}running`),
    seen: ids(`${prefix}seen`),
    seenFloor: floor(`${prefix}seenFloor`),
    floor: floor(`${prefix}floor`)
  })
  const isSwept = 'sweep.next' in offset
  const digests = 'delivered' in offset ? read('delivered', /^[\w-]*$/) : ''
  return {
    ...parse(''),
    ...(isSwept && {
      sweep: {
        ...parse('sweep.'),
        files: read('sweep.files', /^\w+$/),
        relations: ids('sweep.relations'),
        rewrites: ids('sweep.rewrites')
      }
    }),
    delivered: digests.match(new RegExp(`.{${DIGEST_LENGTH}}`, 'g')) ?? [],
    endUs: BigInt(read('endUs', /^-?\d+$/))
  }
}
