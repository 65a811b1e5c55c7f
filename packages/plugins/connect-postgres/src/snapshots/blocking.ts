// A consistent snapshot at one log position, during which the stream pauses. It serves the initial snapshot, tables
// without a key, and blocking signals. Rows are read in key order, so an offset can identify the copied part of a table.
// After an interruption, the stream brings that part up to the position of a new snapshot, which reads the rest.

import type { SourceRecord } from '@odradek/connect'
import { type PublishedTable, sqlName } from '../catalog.ts'
import { parameters, quoteName, quoteNames, SqlError, type Text } from '../database.ts'
import { type Envelopes, markSnapshot } from '../envelopes.ts'
import type { Relation, Tuple } from '../pgoutput.ts'
import {
  type Batch,
  copiedMarks,
  endingAt,
  type PartialCopy,
  type Position,
  REQUESTED,
  type SnapshotRequest,
  toOffset
} from '../position.ts'
import type { Origin } from '../record-source.ts'
import type { Session } from '../session.ts'
import { applyPoll, type CatalogPoll, readCatalog } from '../tables/poll.ts'
import { withRestrictions } from '../tables/restrictions.ts'
import { qualifiedName } from '../tables/state.ts'
import {
  completeGeneration,
  completesWithTruncate,
  findReload,
  findRepeat,
  findState,
  startGeneration,
  withCarrier,
  withPublished,
  withState
} from '../tables/transitions.ts'
import { needsEmptyHeader } from '../topics.ts'
import {
  checkReadable,
  createEnvelopes,
  FETCH_BYTES,
  hasHiddenKey,
  type OpenTable,
  openTable,
  selectColumns
} from './table-reading.ts'
import { catchDenial, toFailure } from './unreadable.ts'

const COMPARED_VALUES_MAX = 10_000
const HIDDEN_KEY_MASK = 0xffff

/** No offset lies between equal rows of a table without a key, so they share a batch up to this number. */
const EQUAL_ROWS_MAX = 100_000

interface SortedTable extends OpenTable {
  /** The expressions that sort the rows, and the columns in them. */
  readonly sortedBy: readonly string[]
  readonly sortColumns: readonly string[]
  /** Changes if an altered table or publication invalidates the position of a partial copy. */
  readonly order: string
  /** The request for this snapshot. Undefined for the table's initial snapshot. */
  readonly request: SnapshotRequest | undefined
}

interface DeniedTable {
  readonly table: PublishedTable
  readonly error: SqlError
  /** Whether it needs its initial snapshot. */
  readonly isUncopied: boolean
}

interface Plan {
  readonly kept: readonly string[]
  readonly tables: readonly SortedTable[]
  readonly stale: readonly SnapshotRequest[]
  readonly denied: readonly DeniedTable[]
}

export class Snapshot {
  readonly lsn: bigint
  /** The results of the last query of `isCopied`, by the JSON of their key. */
  #compared = new Map<string, boolean>()
  readonly #session: Session
  readonly #timeUs: number
  /** The copied tables that are still captured. */
  readonly #keptMarks: readonly string[]
  readonly #tables: readonly SortedTable[]
  readonly #poll: CatalogPoll
  /** The requests for tables that were dropped, or are no longer captured. */
  readonly #stale: readonly SnapshotRequest[]
  readonly #denied: readonly DeniedTable[]

  /** The session's connection must have opened the exported snapshot at `lsn`. */
  static async begin(session: Session, position: Position, lsn: bigint): Promise<Snapshot> {
    const { settings } = session
    await session.guard.arm()
    const poll = await readCatalog(session, position, lsn)
    const captured = poll.captured.toSorted(
      (a, b) =>
        settings.listIndex(a) - settings.listIndex(b) || (`${a.schema}.${a.name}` < `${b.schema}.${b.name}` ? -1 : 1)
    )
    const copied = copiedMarks(position)
    for (const table of captured) {
      if (!settings.hasSnapshots || !settings.isSnapshotted(table)) copied.add(table.mark)
    }
    const restricted = withRestrictions(settings, position, poll.tables)
    const tables: SortedTable[] = []
    const denied: DeniedTable[] = []
    for (const published of captured) {
      const { id, mark } = published
      // A request for the whole table also serves as its first snapshot.
      const request = position.requests.find(
        ({ tableId, reload, isChunked }) => tableId === id && !isChunked && (copied.has(mark) || reload)
      )
      const table =
        copied.has(mark) && request === undefined ? undefined : await openReadable(session, position, published)
      if (table instanceof SqlError) denied.push({ table: published, error: table, isUncopied: !copied.has(mark) })
      if (table === undefined || table instanceof SqlError) continue
      // An offset has room for one partial table, so that table is finished first.
      const isKeyHidden = hasHiddenKey(session, restricted, table)
      tables[id === position.partial?.tableId ? 'unshift' : 'push'](sorted(table, request, isKeyHidden))
    }
    const kept = captured.map(({ mark }) => mark).filter((mark) => copied.has(mark))
    // A new connector that can read nothing most likely has the wrong role, and its status should say so.
    const hasWrongRole = position.scope === undefined && denied.length === captured.length
    if (denied.length > 0 && (hasWrongRole || !settings.pausesUnreadableTables))
      throw toFailure(settings, denied[0].table, denied[0].error)

    const wanted = [...tables, ...denied.map(({ table }) => table)]
    const stale = position.requests.filter(
      ({ tableId, isChunked }) => !isChunked && !wanted.some(({ id }) => id === tableId)
    )
    return new Snapshot(session, lsn, { kept, tables, stale, denied }, poll)
  }

  private constructor(session: Session, lsn: bigint, { kept, tables, stale, denied }: Plan, poll: CatalogPoll) {
    this.#poll = poll
    this.#session = session
    this.lsn = lsn
    this.#timeUs = session.world.clock.now() * 1000
    this.#keptMarks = kept
    this.#stale = stale
    this.#denied = denied
    this.#tables = tables
  }

  /**
   * The server does the comparison, because only it knows the types and collations. Row 0 applies both to the
   * parameters. The same query compares the `later` rows. A row that cannot be compared counts as copied.
   */
  async isCopied(partial: PartialCopy, relation: Relation, row: Tuple, later: Iterable<Tuple> = []): Promise<boolean> {
    const [table] = this.#tables
    if (!continues(table, partial)) return true
    const indexes = table.sortColumns.map((name) => relation.columns.findIndex((column) => column.name === name))
    const toKey = (tuple: Tuple) => indexes.map((i) => tuple[i]).filter((value) => value !== undefined)
    const key = toKey(row)
    if (key.length < indexes.length) return true
    const known = this.#compared.get(JSON.stringify(key))
    if (known !== undefined) return known

    const others = Iterator.from(later)
      .map(toKey)
      .filter((other) => other.length === key.length && other.some((value, i) => value !== key[i]))
      .take(COMPARED_VALUES_MAX / (key.length + 1))
      .toArray()
    const keys = [key, ...others]
    const types = table.sortColumns.map((name) => `(SELECT ${quoteName(name)} FROM ${sqlName(table)} LIMIT 0)`)
    const rows = keys.map((_, i) => {
      const used = i === 0 ? 0 : i * key.length + partial.last.length
      return `(${[i + 1, ...key.map((_, at) => parameters(1, used + at))]})`
    })
    const responses = await this.#session.database.query(
      `SELECT (${table.sortedBy.join()}) <= (${parameters(partial.last.length, key.length)})
       FROM (VALUES (${[0, ...types]}), ${rows}) changed (${quoteNames(['odradek.index', ...table.sortColumns])})
       WHERE "odradek.index" > 0 ORDER BY "odradek.index"`,
      [...key, ...partial.last, ...others.flat()]
    )
    this.#compared = new Map(responses.map(([response], i) => [JSON.stringify(keys[i]), response === 't']))
    return responses[0][0] === 't'
  }

  /** Ends the transaction, and returns the position for the stream. */
  async *copy(reached: Position): AsyncGenerator<Batch, Position> {
    const { database, context, settings, guard, unreadable } = this.#session
    const start = this.#denied.reduce(postpone, applyPoll(this.#session, reached, this.#poll))
    for (const { table, error } of this.#denied) unreadable.onDenied(table, error)
    const postponed = this.#denied.filter(({ isUncopied }) => isUncopied).map(({ table }) => table.mark)
    const marks = [...this.#keptMarks, ...postponed]
    const copied = (): string | undefined => (settings.hasSnapshots ? marks.join() : undefined)
    const requests = start.requests.filter((request) => !this.#stale.includes(request))
    const partial = start.partial && continues(this.#tables[0], start.partial) ? start.partial : undefined
    let position: Position = { ...start, lsn: this.lsn, changes: 0, tables: copied(), partial, requests }
    // Restrictions are stored before the first row, in case a column is renamed after a crash.
    if (start.registry !== reached.registry) yield { records: [], position }

    let records: SourceRecord[] = []
    const lastTable = await this.#lastTableWithRows()
    let isFirst = partial === undefined
    for (const planned of this.#tables) {
      const isSignalled = planned.request !== undefined && planned.request.reload === undefined
      const request = isSignalled ? planned.request : findReload(position, planned.id)
      // The request may have been cancelled while the stream caught up with this snapshot.
      if (planned.request !== undefined && (request === undefined || !requests.includes(request))) continue
      if (records.length > 0) yield { records: endingAt(records, position), position }

      const table = { ...planned, request }
      guard.losesProgress = table.key.length === 0
      const envelopes = await createEnvelopes(this.#session, position, table)
      envelopes.setRepeat(findRepeat(findState(position, table), request))
      if (!isSignalled) position = yield* this.#open(table, envelopes, position)
      context.log(`the snapshot of ${qualifiedName(table)} ${position.partial === undefined ? 'begins' : 'continues'}`)
      const tail = yield* request === undefined
        ? this.#copyTable(table, envelopes, position, isFirst)
        : this.#copyRequested(table, envelopes, position, isFirst)
      if (!request?.isIncremental)
        markSnapshot(this.#session, tail.records.at(-1), planned === lastTable ? 'last' : 'last_in_data_collection')
      isFirst &&= tail.records.length === 0

      const end = isSignalled ? tail : yield* this.#complete(table, envelopes, tail)
      if (!this.#keptMarks.includes(table.mark)) marks.push(table.mark)
      const waiting = end.position.requests.filter((other) => other !== request)
      records = end.records
      position = { ...end.position, tables: copied(), partial: undefined, requests: waiting }
    }
    position = { ...position, scope: settings.hasSnapshots ? this.#poll.scope : position.scope }
    // The locks are released before the last batch, which a paused worker may hold for a long time.
    await guard.disarm()
    guard.onFinished()
    await database.query('COMMIT')
    yield { records: endingAt(records, position), position }
    return position
  }

  /**
   * Rows without a key do not overwrite what the stream or an interrupted attempt has delivered. They therefore get a
   * generation of their own, unless they continue the initial snapshot, which filters the stream.
   */
  *#open(table: SortedTable, envelopes: Envelopes, start: Position): Generator<Batch, Position> {
    let position = start
    const state = findState(start, table)
    const startsOver = start.partial === undefined || (table.request !== undefined && envelopes.keyColumns.length === 0)
    if (table.key.length === 0 && state?.generation?.isComplete === false && startsOver) {
      const next = startGeneration(state, this.#session.world.clock.now())
      position = withState({ ...start, partial: undefined }, qualifiedName(table), next)
      envelopes.setState(next)
      yield { records: [], position }
    }
    if (table.request?.truncates && position.partial === undefined) {
      // Only this offset has the flag, which `odradek resnapshot` waits for.
      const requests = position.requests.map((one) => (one === table.request ? { ...one, hasTruncated: true } : one))
      const records = envelopes.toTruncate(table.request, this.#origin(position))
      yield { records, position: { ...position, requests }, isBarrier: true }
    }
    return position
  }

  /** Returns the record that completes the generation, after Kafka has acknowledged all earlier ones. */
  async *#complete(table: SortedTable, envelopes: Envelopes, tail: Batch): AsyncGenerator<Batch, Batch> {
    const { settings } = this.#session
    const state = findState(tail.position, table)
    if (state?.generation?.isComplete !== false)
      return { ...tail, position: withPublished(settings, tail.position, table) }

    yield { records: tail.records.slice(0, -1), position: tail.position, isBarrier: true }
    const isEmpty = tail.records.length === 0 && tail.position.partial === undefined
    const hasEmptyHeader = isEmpty && (await needsEmptyHeader(this.#session, table, table.request))
    const position = completeGeneration(tail.position, table, hasEmptyHeader)
    envelopes.setState(findState(position, table))
    const last = tail.records.at(-1)
    if (last !== undefined) return { records: [{ ...last, headers: envelopes.headers }], position }
    if (position.partial !== undefined) return { records: [], position: withCarrier(position, table.id, 'completion') }

    const replacesRows = completesWithTruncate(settings, state, table.request) && !settings.skipped.has('t')
    return { records: replacesRows ? envelopes.toTruncate(table.request, this.#origin(position)) : [], position }
  }

  #origin(position: Position): Origin {
    return { lsn: this.lsn, timeUs: this.#timeUs, transactionId: null, offset: toOffset(position) }
  }

  async #lastTableWithRows(): Promise<SortedTable | undefined> {
    if (this.#session.settings.format !== 'debezium') return undefined
    for (const table of this.#tables.toReversed()) {
      if (table.request?.isIncremental) continue
      const rows = await this.#session.database.query(
        `SELECT FROM ${sqlName(table)} WHERE ${table.rowFilter ?? 'true'} LIMIT 1`
      )
      if (rows.length > 0) return table
    }
    return undefined
  }

  /** The filter of a signal may be wrong, and would fail again after each restart. */
  async *#copyRequested(
    table: SortedTable,
    envelopes: Envelopes,
    start: Position,
    isFirst: boolean
  ): AsyncGenerator<Batch, Batch> {
    const { database, context } = this.#session
    await database.query('SAVEPOINT requested')
    try {
      return yield* this.#copyTable(table, envelopes, start, isFirst)
    } catch (error) {
      if (!(error instanceof SqlError) || table.request?.filter === undefined) throw error
      await database.query('ROLLBACK TO requested')
      context.log(`the requested snapshot of ${table.schema}.${table.name} is cancelled: ${error.message}`, 'WARN')
      return { records: [], position: start }
    }
  }

  /** Returns the last records, whose batch completes the table. */
  async *#copyTable(
    table: SortedTable,
    envelopes: Envelopes,
    start: Position,
    isFirst: boolean
  ): AsyncGenerator<Batch, Batch> {
    const { database, settings } = this.#session
    await database.query(
      `DECLARE copied NO SCROLL CURSOR FOR ${selection(table, envelopes, start)}`,
      start.partial?.last
    )
    let position = start
    let origin = this.#origin(position)
    let last: Text[] | undefined
    let records: SourceRecord[] = []
    for (let count = Math.min(16, settings.batchSize); ;) {
      const rows = await database.query(`FETCH ${count} FROM copied`)
      // The initial snapshot can resume once its rows are sorted.
      if (table.request === undefined) this.#session.guard.losesProgress = false
      let bytes = 1
      let whole = 0
      for (const row of rows) {
        const place = row.slice(table.columns.length)
        if (last?.some((value, i) => value !== place[i])) {
          position = { ...position, partial: { tableId: table.id, order: table.order, last } }
          origin = { ...origin, offset: toOffset(position) }
          whole = records.length
          records[whole - 1] = { ...records[whole - 1], offset: origin.offset }
        }
        records.push(...envelopes.toRecords({ op: 'r', after: row }, origin))
        if (table.request?.isIncremental) markSnapshot(this.#session, records.at(-1), 'incremental')
        else if (last === undefined && start.partial === undefined)
          markSnapshot(this.#session, records[0], isFirst ? 'first' : 'first_in_data_collection')
        last = place
        for (const value of row) bytes += value?.length ?? 0
      }
      if (rows.length < count) break
      if (records.length - whole > EQUAL_ROWS_MAX) whole = records.length - 1
      if (whole > 0) yield { records: records.slice(0, whole), position }
      records = records.slice(whole)
      count = Math.min(settings.batchSize, count * 4, Math.ceil((count * FETCH_BYTES) / bytes))
    }
    await database.query('CLOSE copied')
    return { records, position }
  }
}

function openReadable(
  session: Session,
  position: Position,
  published: PublishedTable
): Promise<OpenTable | SqlError | undefined> {
  return catchDenial(session.database, async () => {
    const table = await openTable(session, published)
    if (table !== undefined) await checkReadable(session, table, await createEnvelopes(session, position, table))
    return table
  })
}

/** Leaves the table to the incremental snapshots, which retry it without pausing the stream. */
function postpone(position: Position, { table: { id }, isUncopied }: DeniedTable): Position {
  const requests = position.requests.map((one) => (one.tableId === id ? { ...one, isChunked: true } : one))
  if (isUncopied && findReload(position, id) === undefined)
    requests.push({ tableId: id, isIncremental: false, isChunked: true, reload: 'first' })
  return { ...position, requests }
}

const continues = (table: SortedTable | undefined, { tableId, order }: PartialCopy): boolean =>
  table?.id === tableId && table.order === order

function selection(table: SortedTable, envelopes: Envelopes, { partial }: Position): string {
  const { columns, sortedBy, rowFilter, request } = table
  const wanted = selectColumns(envelopes)
  const rest = partial === undefined ? 'true' : `(${sortedBy.join()}) > (${parameters(sortedBy.length)})`
  const order = sortedBy.map((_, i) => columns.length + i + 1)
  return `SELECT ${[...wanted, ...sortedBy].join()} FROM ${sqlName(table)} WHERE (${rowFilter ?? 'true'}) AND (${request?.filter ?? 'true'}) AND ${rest} ORDER BY ${order.join()}`
}

/** A table without a key is sorted by a hash of its rows. A hidden key gets a hash that is too short to identify it. */
function sorted(table: OpenTable, request: SnapshotRequest | undefined, isKeyHidden: boolean): SortedTable {
  const { key, columns } = table
  const sortColumns = key.length > 0 ? key : columns.filter(({ isGenerated }) => !isGenerated).map(({ name }) => name)
  const hash = `hashtextextended(ROW(${quoteNames(sortColumns)})::text COLLATE "C", 0)`
  const sortedBy = isKeyHidden ? [`(${hash} & ${HIDDEN_KEY_MASK})`] : key.length > 0 ? key.map(quoteName) : [hash]
  const types = columns.filter(({ name }) => sortColumns.includes(name)).map(({ typeId }) => typeId)
  const order = [table.mark, ...sortedBy, ...types, ...(request === undefined ? [] : [REQUESTED])].join()
  return { ...table, sortColumns, sortedBy, order, request }
}
