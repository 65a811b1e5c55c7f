// Interleaves snapshot chunks with the stream. In Debezium: read-only incremental snapshots.
//
// A published row has its value at the stream's position, because:
// - a chunk is used only if its transaction saw every change of the table that the stream has delivered;
// - it is held until the stream passes a watermark that was read afterwards, and patched with every change until then.
//   Repeating a change that the chunk has seen is harmless, because all later changes follow it.
//
// One chunk is in memory at a time. Tables take turns, and a table that is locked or unreadable is skipped.

import { type SourceRecord, sleep } from '@odradek/connect'
import { capturedTables } from '../catalog.ts'
import { ContentionError, SqlError } from '../database.ts'
import { markSnapshot } from '../envelopes.ts'
import type { Message, Relation } from '../pgoutput.ts'
import { type Batch, endingAt, type Position, type SnapshotRequest, toOffset } from '../position.ts'
import type { Origin } from '../record-source.ts'
import type { Session } from '../session.ts'
import { Drift, decideChange } from '../tables/shape.ts'
import { listTables, qualifiedName, type Registry } from '../tables/state.ts'
import {
  completeGeneration,
  completesWithTruncate,
  findRepeat,
  findState,
  toShape,
  withCarrier,
  withPublished
} from '../tables/transitions.ts'
import { needsEmptyHeader, omitsTruncate } from '../topics.ts'
import { describeLock, EarlierWriters, reportWait, WAIT_REPORT_MS } from './blockers.ts'
import { type Chunk, patchChunk, readChunk } from './chunk.ts'
import { isDenied } from './unreadable.ts'
import { readWatermark } from './watermark.ts'

const RETRY_MS = 250
const VISIBILITY_WAITS_MS = [0, 20, 200]
const TRANSACTIONS_MAX = 100_000
const PERMISSION = 'permission to read the table'

interface Progress {
  readonly writers: EarlierWriters
  /** The transactions whose changes were delivered since the last chunk was read. */
  readonly delivered: Set<number>
  /** When the first of the failed attempts to read the next chunk ended. */
  blockedSinceMs?: number | undefined
  dueMs: number
}

interface Window {
  readonly request: SnapshotRequest
  readonly chunk: Chunk
  readonly lsn: bigint
  /** The restrictions with which the chunk was read. */
  readonly restricted: Registry['restricted'] | undefined
  /** Whether the chunk was read after a migration that the stream had not reached. Earlier changes do not fit it. */
  readonly isAhead: boolean
  hasChanges: boolean
}

export class IncrementalSnapshots {
  /** Set when a chunk shows a shape that the table's state lacks. */
  needsPoll: boolean = false
  readonly #session: Session
  readonly #progress = new Map<number, Progress>()
  readonly #relations = new Map<number, Relation>()
  #window: Window | undefined
  #transactionId = 0

  constructor(session: Session) {
    this.#session = session
  }

  /** Takes every message of the stream. */
  observe(message: Message): void {
    if (message.kind === 'begin') this.#transactionId = message.id
    if (message.kind === 'relation') this.#relations.set(message.relation.id, message.relation)
    if (message.kind !== 'row' && message.kind !== 'truncate') return

    for (const id of message.kind === 'row' ? [message.tableId] : message.tableIds) {
      const delivered = this.#progress.get(id)?.delivered.add(this.#transactionId)
      if (delivered?.size === TRANSACTIONS_MAX) this.#progress.delete(id)

      const window = this.#window
      if (window?.request.tableId !== id) continue
      const relation = this.#relations.get(id)
      window.hasChanges = true
      if (message.kind !== 'row' || relation === undefined || !patchChunk(window.chunk, relation, message))
        this.#window = undefined
    }
  }

  /** Whether `step` has work that needs no further message. */
  isDue(position: Position): boolean {
    return this.#window === undefined ? this.#findNext(position) !== undefined : position.lsn >= this.#window.lsn
  }

  /** Publishes the chunk whose watermark has passed, or reads the next one. Call it between transactions. */
  async *step(position: Position): AsyncGenerator<Batch, Position> {
    const window = this.#window
    if (window === undefined) return yield* this.#read(position)

    this.#window = undefined
    if (!position.requests.includes(window.request) || position.registry?.restricted !== window.restricted)
      return position
    const hasMisfits = window.isAhead && window.hasChanges
    if (!hasMisfits && this.#fitsState(position, window.chunk)) return yield* this.#publish(position, window)

    this.needsPoll = true
    this.#track(window.request.tableId).dueMs = this.#session.world.clock.monotonicMs() + RETRY_MS
    return position
  }

  #findNext({ requests }: Position): SnapshotRequest | undefined {
    if (requests.length === 0) return undefined
    const { world, unreadable } = this.#session
    const nowMs = world.clock.monotonicMs()
    return requests.find(
      ({ tableId, isChunked }) =>
        isChunked && !unreadable.isWaiting(tableId) && (this.#progress.get(tableId)?.dueMs ?? nowMs) <= nowMs
    )
  }

  #track(tableId: number): Progress {
    return this.#progress.getOrInsertComputed(tableId, () => ({
      writers: new EarlierWriters(this.#session.database, tableId),
      delivered: new Set(),
      dueMs: this.#session.world.clock.monotonicMs()
    }))
  }

  async *#read(position: Position): AsyncGenerator<Batch, Position> {
    const session = this.#session
    const request = this.#findNext(position)
    if (request === undefined) return position

    const progress = this.#track(request.tableId)
    let blocker: string | undefined
    try {
      blocker = await progress.writers.find()
      for (const waitMs of blocker === undefined ? VISIBILITY_WAITS_MS : []) {
        if (waitMs > 0) await sleep(session.world, waitMs, session.signal)
        const chunk = await readChunk(session, position, request)
        if (chunk !== 'gone') session.unreadable.onRead(request.tableId)
        if (chunk === 'keyless' && !request.carries)
          return this.#replace(position, request, { ...request, isChunked: false, waitsFor: undefined })
        if (typeof chunk === 'string') return this.#replace(position, request, undefined)
        const unseen = progress.delivered.values().find((id) => !chunk.isVisible(id))
        if (unseen !== undefined) {
          blocker = `transaction ${unseen}, whose commit is not visible yet (check the synchronous standbys)`
          continue
        }

        progress.delivered.clear()
        progress.blockedSinceMs = undefined
        if (request.waitsFor !== undefined) return this.#replace(position, request, { ...request, waitsFor: undefined })
        this.#window = {
          request,
          chunk,
          lsn: await readWatermark(session),
          restricted: position.registry?.restricted,
          isAhead: !this.#fitsState(position, chunk),
          hasChanges: false
        }
        return position
      }
    } catch (error) {
      // An invalid filter would fail again after each restart. A source that only streams needs no SELECT privilege.
      if (error instanceof SqlError && (request.filter !== undefined || request.carries === 'shape')) {
        session.context.log(
          `the snapshot of the table with OID ${request.tableId} is cancelled: ${error.message}`,
          'WARN'
        )
        return this.#replace(position, request, undefined)
      }
      if (isDenied(error)) return yield* this.#pause(position, request, error)
      if (!(error instanceof ContentionError)) throw error
    }

    const nowMs = session.world.clock.monotonicMs()
    progress.dueMs = nowMs + RETRY_MS
    progress.blockedSinceMs ??= nowMs
    if (nowMs - progress.blockedSinceMs < WAIT_REPORT_MS) return position

    blocker ??= await describeLock(session.database, request.tableId)
    const reported = reportWait(session, position, request, blocker)
    if (reported !== position) yield { records: [], position: reported, isBarrier: true }
    return reported
  }

  async *#pause(start: Position, request: SnapshotRequest, error: SqlError): AsyncGenerator<Batch, Position> {
    const table = (await capturedTables(this.#session)).find(({ id }) => id === request.tableId)
    if (table === undefined) return this.#replace(start, request, undefined)

    this.#session.unreadable.onDenied(table, error)
    if (request.waitsFor === PERMISSION) return start
    const position = this.#replace(start, request, { ...request, waitsFor: PERMISSION })
    yield { records: [], position, isBarrier: true }
    return position
  }

  #fitsState(position: Position, { table, facts }: Chunk): boolean {
    const state = findState(position, table)
    // A renamed table has no state under its new name until the next poll.
    if (state === undefined)
      return !listTables(position.registry).some(([, { shape, isGone }]) => shape.id === table.id && !isGone)
    if (facts === undefined || (state.owed !== Drift.NONE && state.generation !== undefined)) return false
    return decideChange({ from: state.shape, to: toShape(this.#session.settings, position, facts) }).kind === 'nothing'
  }

  /** The updated request goes to the end of the queue. */
  #replace(position: Position, request: SnapshotRequest, next: SnapshotRequest | undefined): Position {
    const others = position.requests.filter((other) => other !== request)
    if (next === undefined) this.#progress.delete(request.tableId)
    return { ...position, requests: next === undefined ? others : [...others, next] }
  }

  async *#publish(start: Position, { request, chunk, hasChanges }: Window): AsyncGenerator<Batch, Position> {
    const { context, settings } = this.#session
    const { table, envelopes, rows, isFirst, next } = chunk
    const state = findState(start, table)
    envelopes.setState(state)
    envelopes.setRepeat(findRepeat(state, request))
    if (request.truncates && !request.hasTruncated) {
      if (await omitsTruncate(this.#session, table))
        return this.#replace(start, request, { ...request, truncates: false })

      // The truncate also removes rows that the stream has just delivered, so the chunk is read again.
      const position = this.#replace(start, request, { ...request, hasTruncated: true })
      yield { records: envelopes.toTruncate(request, this.#origin(position)), position, isBarrier: true }
      return position
    }
    if (request.carries && rows.size === 0 && hasChanges) return start
    if (isFirst && !request.carries) context.log(`the snapshot of ${qualifiedName(table)} begins`)

    let position = this.#replace(start, request, next && { ...request, cursor: next })
    let records = this.#toRecords(start, request, chunk)
    const needsTruncate = request.carries === 'completion' && rows.size === 0 && !settings.skipped.has('t')
    if (needsTruncate && !(await omitsTruncate(this.#session, table))) {
      envelopes.setRepeat(undefined)
      records = envelopes.toTruncate(request, this.#origin(start))
    }
    if (next === undefined && request.reload !== undefined) position = withPublished(settings, position, table)
    if (next === undefined && request.reload !== undefined && state?.generation?.isComplete === false) {
      // A sink without a stored generation stages only if it sees a loading record.
      const isOnlyRecord = isFirst && records.length === 1 && !request.truncates && request.reload !== 'first'
      const lastKey = [...rows.keys()].at(-2)
      const cursor = lastKey && chunk.bounds ? { ...chunk.bounds, last: JSON.parse(lastKey) } : request.cursor
      const beforeLast = this.#replace(start, request, { ...request, cursor })
      yield { records: isOnlyRecord ? records : records.slice(0, -1), position: beforeLast, isBarrier: true }
      const isEmpty = isFirst && rows.size === 0
      position = completeGeneration(position, table, isEmpty && (await needsEmptyHeader(this.#session, table, request)))
      envelopes.setState(findState(position, table))
      if (isOnlyRecord) envelopes.setRepeat({ publishedIn: state.generation.id, replacesTable: false })
      records = records.slice(-1).map((record) => ({ ...record, headers: envelopes.headers }))
      const needsCarrier = !isFirst || hasChanges || completesWithTruncate(settings, state, request)
      if (records.length === 0 && needsCarrier) position = withCarrier(position, table.id, 'completion')
    }

    // `odradek resnapshot` waits for the stored offset of the first chunk.
    yield { records: endingAt(records, position), position, isBarrier: isFirst && request.reload === 'manual' }
    if (next === undefined && !request.carries) context.log(`the snapshot of ${qualifiedName(table)} is complete`)
    return position
  }

  #origin(position: Position): Origin {
    const timeUs = this.#session.world.clock.now() * 1000
    return { lsn: position.lsn, timeUs, transactionId: null, offset: toOffset(position) }
  }

  #toRecords(position: Position, request: SnapshotRequest, { envelopes, rows, isFirst, next }: Chunk): SourceRecord[] {
    const origin = this.#origin(position)
    const records = [...rows.values()].flatMap((after) => envelopes.toRecords({ op: 'r', after }, origin))
    if (request.isIncremental) {
      for (const record of records) markSnapshot(this.#session, record, 'incremental')
    } else {
      if (isFirst) markSnapshot(this.#session, records[0], 'first')
      if (next === undefined) markSnapshot(this.#session, records.at(-1), 'last')
    }
    return records
  }
}
