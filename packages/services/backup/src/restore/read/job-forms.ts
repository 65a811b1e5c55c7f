// Reads every form in which the backups around a time hold the jobs of a queue (plan/jobs.ts).

import {
  classifyFailedRecord,
  decodeRecords,
  ExtensionValue,
  FailedJobIndex,
  isKeptRetryName,
  type KafkaRecord,
  parseFailedJob,
  parseJobCommand,
  type RecordBatch,
  readEntryNames,
  readJobId,
  withoutJobCommand
} from '@odradek/protocol'
import {
  callerHeaders,
  countRetries,
  type JobOrigin,
  jobId,
  LINEAGE_REPORT_HEADER,
  parseLineage,
  readLineage,
  readRetryState
} from '@odradek/queue/internal'
import type { Archive } from '../../archive/archive.ts'
import { type GroupPosition, isAcknowledged } from '../plan/groups.ts'
import type { CustomId, JobForm } from '../plan/jobs.ts'
import { ANY_SIZE, Selection } from '../plan/selection.ts'
import { Commits } from '../plan/transactions.ts'
import { readPendingDelays } from './delayed-records.ts'
import { hashHeld, readDelivered, readHeldBatch } from './held-layout.ts'
import { readParkedJobs } from './parked-jobs.ts'
import { readPieces } from './pieces.ts'

export interface SavedQueue {
  readonly archive: Archive
  readonly asOfMs: number
  readonly jobs: readonly Selection[]
  readonly failed: readonly Selection[]
  readonly parked: readonly Selection[]
  /** The workers' progress at the requested time, and at the later backup. */
  readonly positions: readonly GroupPosition[]
  readonly laterPositions: readonly GroupPosition[]
  /** Set if failed jobs that no backup has may have been retried by hand: by which producers, and when. */
  readonly manualRetries?: { readonly producerIds?: ReadonlySet<number>; includes(timeMs: number): boolean }
}

export type JobContents = Pick<KafkaRecord, 'key' | 'value' | 'headers'>
type Visit = (form: JobForm, contents: JobContents) => void
type Add = (
  form: Pick<JobForm, 'kind' | 'origin' | 'atTime' | 'isOpen'> & Partial<JobForm> & { record?: Omit<CustomId, 'id'> },
  record: JobContents
) => void

export async function visitJobForms(queue: SavedQueue, visit: Visit): Promise<void> {
  const add: Add = (form, { key, value, headers: all }) => {
    const retry = readRetryState(all)
    const { partition, offset, timestamp } = retry ?? form.origin
    const origin = { partition, offset, timestamp }
    const headers = callerHeaders(all)
    const lineage = form.kind === 'failed' ? form.lineage : readLineage({ ...form.origin, headers: all })
    // A worker cannot distinguish a new job from one that an older client retried by hand.
    const mayBeOlder = form.kind !== 'delayed' && (!lineage || queue.manualRetries?.includes(lineage.addedMs) === true)
    const attempts = countRetries(retry)
    const customId = readJobId(headers)
    const custom = customId === undefined ? undefined : { id: customId, ...form.record }
    const { record: _, ...given } = form
    visit({ id: jobId(origin), mayBeOlder, ...given, origin, lineage, attempts, custom }, { key, value, headers })
  }

  for (const selection of queue.jobs) await visitJobs(queue, selection, add)
  for (const selection of queue.parked) await visitParked(queue, selection, add)
  await visitFailed(queue, add)
}

/** Identifies a record inside a HELD record. */
export function heldJobId(groupHash: string, { offset, headers }: KafkaRecord): string {
  const retry = readRetryState(headers)
  return retry === undefined ? `${groupHash}-${offset}` : jobId(retry)
}

/** Visits the committed records and the delivery control records, including those after the requested time. */
async function visitRecords(
  archive: Archive,
  selection: Selection,
  visit: (record: KafkaRecord, batch: RecordBatch, last: KafkaRecord) => void
) {
  const { log } = selection
  const committed = new Selection(log, new Commits(Infinity))
  for (const piece of log.pieces) {
    if (log.unsaved?.endOffset === piece.startOffset) committed.interrupt(log.unsaved.startOffset)
    for await (const batches of archive.borrow(piece)) {
      for (const batch of batches) committed.add(batch)
    }
  }
  Selection.settle([committed])

  for await (const batches of readPieces(archive, log.pieces)) {
    for (const batch of batches.filter((each) => each.baseOffset < committed.keptBelow(each))) {
      const records = decodeRecords(batch, ANY_SIZE)
      for (const record of records) visit(record, batch, records[records.length - 1])
    }
  }
}

const stateAtTime = ({ isKept, isPending }: { isKept: boolean; isPending: boolean }): JobForm['atTime'] =>
  !isKept ? 'absent' : isPending ? 'pending' : 'settled'

async function visitJobs(queue: SavedQueue, selection: Selection, add: Add): Promise<void> {
  const { archive, asOfMs, manualRetries } = queue
  const { partition, pieces, unsaved, later = selection.log } = selection.log
  const position = queue.positions.find((each) => each.partition === partition)
  const laterPosition = queue.laterPositions.find((each) => each.partition === partition)
  const { pending, ids } = await readPendingDelays(readPieces(archive, pieces), selection, asOfMs)
  const everything = { log: selection.log, keptBelow: () => Infinity }
  const { pending: open } = await readPendingDelays(readPieces(archive, pieces), everything, Infinity)
  /** What the commands of the current control batch discarded, which its last record lists. */
  let discarded = new Set<number>()

  await visitRecords(archive, selection, (record, batch, last) => {
    const { offset, timestamp, key, value, headers } = record
    const isKept = offset < selection.keptBelow(batch)
    const saved = { offset, writtenMs: timestamp, isEarly: offset < (unsaved?.startOffset ?? 0) }
    if (batch.isControl && offset === batch.baseOffset) discarded = new Set(readDelivered(last))

    if (!batch.isControl) {
      const atTime = stateAtTime({ isKept, isPending: !isAcknowledged(position, offset) })
      const isOpen = offset >= later.startOffset && !isAcknowledged(laterPosition, offset)
      const form = { origin: { partition, offset, timestamp }, atTime, isOpen, record: saved }
      const lineage = readLineage({ ...form.origin, headers })
      const wasRetried = manualRetries && (manualRetries.producerIds?.has(batch.producerId) ?? batch.isTransactional)
      if (readRetryState(headers)) add({ ...form, kind: 'retry' }, record)
      else if (lineage === undefined) add({ ...form, kind: 'first', mayBeOlder: unsaved !== undefined }, record)
      else if (lineage.manualRetries > 0) add({ ...form, kind: 'first' }, record)
      else add({ ...form, kind: 'first', mayBeOlder: wasRetried === true }, record)
    } else if (value !== null && key?.readInt16BE(2) === ExtensionValue.HELD_RECORDS) {
      const groupHash = hashHeld(value)
      const isKeptRetry = isKeptRetryName(readEntryNames(record.headers).at(0))
      const form = {
        atTime: pending.has(offset) ? 'pending' : stateAtTime({ isKept, isPending: false }),
        isOpen: offset >= later.startOffset && open.has(offset),
        record: { ...saved, isKeptRetry, isUnproven: ids.get(offset)?.evidence === 'unproven' }
      }
      for (const held of readHeldJobs(record, value, { isDiscarded: discarded.has(offset) })) {
        const origin = { partition, offset, timestamp: held.timestamp }
        const kind = readRetryState(held.headers) ? 'backoff' : 'delayed'
        add({ ...form, kind, id: heldJobId(groupHash, held), origin }, held)
      }
    }
  })
}

/** Omits schedules, cancellations, and new jobs that were discarded at once. */
function readHeldJobs(record: KafkaRecord, value: Buffer, { isDiscarded }: { isDiscarded: boolean }): KafkaRecord[] {
  const records = decodeRecords(readHeldBatch(value), ANY_SIZE)
  if (readEntryNames(record.headers).length === 0) return records

  const command = parseJobCommand(records[0].headers)
  if (command === 'invalid' || command?.action === 'schedule' || command?.action === 'cancel') return []

  const job = { ...records[0], headers: [...withoutJobCommand(records[0].headers)] }
  const isNew = !readRetryState(job.headers) && !readLineage({ ...job, partition: 0 })?.manualRetries
  return isDiscarded && isNew ? [] : [job]
}

async function visitParked({ archive, jobs }: SavedQueue, selection: Selection, add: Add): Promise<void> {
  const { pieces } = selection.log
  const isKept = ({ offset }: KafkaRecord, batch: RecordBatch) => offset < selection.keptBelow(batch)
  const pending = await readParkedJobs(readPieces(archive, pieces), isKept)
  const open = await readParkedJobs(readPieces(archive, pieces), () => true)
  const { topic: group, topicId } = jobs[0].log

  await visitRecords(archive, selection, (record) => {
    const origin = pending.get(record.offset) ?? open.get(record.offset)
    if (origin?.topicId !== topicId || !String(record.key).startsWith(`${group}/`)) return

    const [, { value: key }, ...headers] = record.headers
    const atTime = pending.has(record.offset) ? 'pending' : 'absent'
    add(
      { kind: 'parked', origin, atTime, isOpen: open.has(record.offset) },
      { key, value: origin.hasValue ? record.value : null, headers }
    )
  })
}

async function visitFailed({ archive, failed }: SavedQueue, add: Add): Promise<void> {
  const indexes = { atTime: new FailedJobIndex(), later: new FailedJobIndex() }
  for (const selection of failed) {
    const { partition, later = selection.log } = selection.log
    await visitRecords(archive, selection, (record, batch) => {
      if (record.offset < selection.keptBelow(batch)) indexes.atTime.add({ ...record, partition })
      if (record.offset >= later.startOffset) indexes.later.add({ ...record, partition })
    })
  }
  const [pending, open] = [indexes.atTime, indexes.later].map(
    (index) => new Set(index.listFailed().map(({ id }) => id))
  )

  for (const selection of failed) {
    await visitRecords(archive, selection, (record, batch) => {
      const letter = { ...record, partition: selection.log.partition }
      if (classifyFailedRecord(letter) !== 'letter') return

      const { id, timestamp, headers, readReport } = parseFailedJob(letter)
      const [partition, offset] = ['partition', 'offset'].map((name) =>
        Number(readReport(`dlq.original.${name}`) ?? -1)
      )
      const origin: JobOrigin = { partition, offset, timestamp }
      const atTime = stateAtTime({ isKept: record.offset < selection.keptBelow(batch), isPending: pending.has(id) })
      const lineage = parseLineage(readReport(LINEAGE_REPORT_HEADER), timestamp)
      add({ kind: 'failed', id, origin, lineage, atTime, isOpen: open.has(id) }, { ...record, headers })
    })
  }
}
