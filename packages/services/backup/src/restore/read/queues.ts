// Finds what a point-in-time restore has to change in a queue's records, so that it has each job once (plan/jobs.ts).
// All topics of the queue are read, even if only one is restored. The recovered jobs are kept in memory.
import { SHARE_STATE_TOPIC, setAsideTopic, TRANSACTION_STATE_TOPIC } from '@odradek/base'
import {
  decodeRecords,
  decodeVersioned,
  JOB_ID_PARTITION,
  type queueNames,
  RESOLUTION_HEADER,
  TransactionLogKey,
  TransactionLogValue
} from '@odradek/protocol'
import { toRetryHeaders } from '@odradek/queue/internal'
import type { Archive } from '../../archive/archive.ts'
import { findTopic, type Manifest, mayLackTopic, savedLogs } from '../../archive/manifest.ts'
import type { Finding } from '../../findings/findings.ts'
import type { Context } from '../plan/context.ts'
import { type GroupPosition, isAcknowledged } from '../plan/groups.ts'
import { type JobForm, planJobs } from '../plan/jobs.ts'
import { wholeLog } from '../plan/roll-forward.ts'
import { Selection } from '../plan/selection.ts'
import type { Source } from '../plan/sources.ts'
import { KEEP_EVERYTHING } from '../plan/targets.ts'
import { Commits } from '../plan/transactions.ts'
import { readPendingDelays } from './delayed-records.ts'
import { readLogs } from './evidence.ts'
import { type JobContents, type SavedQueue, visitJobForms } from './job-forms.ts'
import { readPieces, scanPieces, unlessDamaged, visitUntil } from './pieces.ts'
import { replayPositions } from './positions.ts'

/** How far the clock of a client that retries failed jobs may differ from the transaction coordinator's. */
const CLOCK_SKEW_MS = 1000

interface QueueScan {
  readonly names: ReturnType<typeof queueNames>
  readonly source: Source
  readonly commits: Commits
  /** The partitions that are being restored. They receive the result. */
  readonly selections: readonly Selection[]
  readonly positions: readonly GroupPosition[]
}

export async function recoverJobs(context: Context & { archive: Archive }, scan: QueueScan): Promise<void> {
  const { archive, findings } = context
  const { topic, failedTopic, groupId, transactionalId } = scan.names
  const { manifest, asOfMs } = scan.source
  const jobs = await selectTopic(context, scan, topic)
  const failed = await selectTopic(context, scan, failedTopic)
  const hasUnsaved = ({ selections }: typeof jobs) => selections.some(({ log }) => log.unsaved !== undefined)
  if (jobs.selections.length === 0 || !(hasUnsaved(jobs) || hasUnsaved(failed))) return

  // Cleanup can stop inside a batch, whose earlier jobs are then saved too.
  for (const { log, jobs: changes } of jobs.selections)
    log.startOffset = Math.min(log.startOffset, changes.resumeOffset)

  const isOwn = (position: GroupPosition) => position.group === groupId && position.topic === topic
  const queue: SavedQueue = {
    archive,
    asOfMs,
    jobs: jobs.selections,
    failed: failed.selections,
    parked: (await selectTopic(context, scan, setAsideTopic(topic))).selections,
    positions: scan.positions.filter(isOwn),
    laterPositions: (await readLaterPositions(archive, manifest, topic)).filter(isOwn),
    manualRetries: hasUnsaved(failed) ? await readManualRetries(archive, manifest, transactionalId) : undefined
  }
  const forms = await readForms(queue)
  const { recovered, undated, superseded, held, unproven } = planJobs(forms, asOfMs)

  for (const { kind, id, attempts, origin } of superseded) {
    const headers = [{ key: RESOLUTION_HEADER, value: Buffer.from(id) }]
    if (kind === 'failed') queue.failed[0].jobs.appended.push({ key: null, value: null, headers, timestamp: asOfMs })
    else queue.jobs.at(origin.partition)?.jobs.supersededAttempts.set(id, attempts)
  }
  if (!scan.selections.includes(queue.jobs[0])) return

  for (const { kind, atTime, custom, origin } of forms) {
    const isRunning = atTime === 'pending' && (kind === 'first' || kind === 'retry')
    if (isRunning && custom?.offset !== undefined && origin.partition === JOB_ID_PARTITION) {
      queue.jobs[JOB_ID_PARTITION].jobs.running.set(custom.id, custom.offset)
    }
  }

  const toHold = new Set(held)
  const wanted = new Map([...recovered, ...undated].map((form) => [form.id, form]))
  if (wanted.size > 0) {
    await visitJobForms(queue, ({ id }, contents) => {
      const form = wanted.get(id)
      if (form !== undefined) placeJob(queue, form, copyContents(contents), { isHeld: toHold.has(form) })
      wanted.delete(id)
    })
  }

  const backup = manifest.number
  if (recovered.length > 0) findings.push({ code: 'JOBS_RECOVERED', topic, count: recovered.length })
  if (undated.length > 0) findings.push({ code: 'JOBS_UNDATED', topic, count: undated.length })
  if (failed.isIncomplete) findings.push({ code: 'JOBS_UNCHECKED', topic, failedTopic, backup })

  const count = unproven.length + (await countUnprovenSchedules(queue))
  if (count > 0) findings.push({ code: 'JOBS_MAYBE_CANCELLED', topic, count })
}

async function countUnprovenSchedules({ archive, jobs, asOfMs }: SavedQueue): Promise<number> {
  const selection = jobs[JOB_ID_PARTITION]
  if (selection.log.unsaved === undefined) return 0

  const { ids } = await readPendingDelays(readPieces(archive, selection.log.pieces), selection, asOfMs)
  return [...ids.values()].filter(({ rule, evidence }) => rule !== undefined && evidence === 'unproven').length
}

async function selectTopic(context: Context & { archive: Archive }, scan: QueueScan, name: string) {
  const { archive } = context
  const { source, commits } = scan
  const topic = findTopic(source.manifest, name)
  if (topic === undefined) return { selections: [], isIncomplete: mayLackTopic(source.manifest.leftOut, name) }

  const restored = scan.selections.filter(({ log }) => log.topic === name)
  if (restored.length > 0) return { selections: restored, isIncomplete: false }

  const target = { source: { ...source, topic }, original: KEEP_EVERYTHING, effective: KEEP_EVERYTHING }
  const selections = (await readLogs(archive, context, target)).map((log) => new Selection(log, commits))
  const findings: Finding[] = []
  for (const visitor of selections)
    visitor.log.pieces = await scanPieces(archive, visitor.log.pieces, { visitor, findings })
  Selection.settle(selections)
  return { selections, isIncomplete: findings.length > 0 || selections.some(({ log }) => log.endsEarly) }
}

/** `retryFailed` uses the queue's transactional id. Compaction keeps the last state of that id. */
async function readManualRetries(
  archive: Archive,
  manifest: Manifest,
  id: string
): Promise<SavedQueue['manualRetries']> {
  const topic = findTopic(manifest, TRANSACTION_STATE_TOPIC)
  if (topic === undefined)
    return mayLackTopic(manifest.leftOut, TRANSACTION_STATE_TOPIC) ? { includes: () => true } : undefined

  const wanted = TransactionLogKey.encode({ transactionalId: id }, 0)
  const producerIds = new Set<number>()
  const periods: { startMs: number; endMs: number }[] = []
  for (const log of savedLogs(topic)) {
    await visitUntil(archive, log, (batch) => {
      for (const { key, value } of decodeRecords(batch)) {
        if (value === null || !key?.subarray(2).equals(wanted)) continue
        const state = decodeVersioned(TransactionLogValue, value).value
        const { transactionStartTimestampMs: startMs, transactionLastUpdateTimestampMs: endMs } = state
        const isCompacted = producerIds.size === 0 && state.producerEpoch > 0
        if (isCompacted || startMs >= 0) periods.push({ startMs: isCompacted ? -Infinity : startMs, endMs })
        producerIds.add(state.producerId)
      }
      return false
    })
  }
  const includes = (timeMs: number) =>
    periods.some(({ startMs, endMs }) => startMs - CLOCK_SKEW_MS <= timeMs && timeMs <= endMs + CLOCK_SKEW_MS)
  return { producerIds, includes }
}

/** The manifest has only start offsets, which omit the jobs that were finished out of order. */
async function readLaterPositions(archive: Archive, manifest: Manifest, topic: string): Promise<GroupPosition[]> {
  const states = findTopic(manifest, SHARE_STATE_TOPIC)
  const topics = manifest.topics.filter(({ name }) => name === topic)
  const replayed: GroupPosition[] = []
  for (const log of states === undefined ? [] : savedLogs(states)) {
    const selection = new Selection(wholeLog(log), new Commits(Infinity))
    replayed.push(...((await unlessDamaged(replayPositions(archive, selection, topics))) ?? []))
  }
  return [...replayed, ...manifest.sharePositions]
}

/** Omits the jobs that have only their first record, so that a backlog needs no memory. */
async function readForms(queue: SavedQueue): Promise<JobForm[]> {
  const isOrdinary = ({ id, kind, lineage, mayBeOlder, custom }: JobForm) =>
    kind === 'first' && custom === undefined && (lineage?.id ?? id) === id && !mayBeOlder
  const forms: JobForm[] = []
  await visitJobForms(queue, (form) => {
    if (!isOrdinary(form)) forms.push(form)
  })
  if (forms.length === 0) return forms

  const related = new Set(forms.flatMap(({ id, lineage }) => [id, lineage?.id ?? id]))
  await visitJobForms({ ...queue, failed: [], parked: [] }, (form) => {
    if (isOrdinary(form) && related.has(form.id)) forms.push(form)
  })
  return forms
}

/** A decoded record would keep its whole chunk in memory. */
function copyContents({ key, value, headers }: JobContents): JobContents {
  const copy = (bytes: Buffer | null) => bytes && Buffer.from(bytes)
  return { key: copy(key), value: copy(value), headers: headers.map((each) => ({ ...each, value: copy(each.value) })) }
}

/** A job that was waiting returns to its own offset, and one that had been attempted becomes a retry. Both keep their id. */
function placeJob(
  { jobs, positions, asOfMs }: SavedQueue,
  { origin, custom }: JobForm,
  contents: JobContents,
  { isHeld }: { isHeld: boolean }
): void {
  const { partition, offset, timestamp } = origin
  const { log, counts, jobs: changes } = jobs[partition] ?? jobs[0]
  const { startOffset = 0, endOffset = 0 } = log.unsaved ?? {}
  const isFree = startOffset <= offset && offset < endOffset && !changes.inserted.has(offset)
  const position = positions.find((each) => each.partition === log.partition)
  counts.records++

  // The backups do not show how many attempts it had used by then.
  const retryHeaders = toRetryHeaders({ ...origin, attempts: 1, crashes: 0, dueMs: Math.floor(asOfMs) })
  const asRetry = { ...contents, headers: [...contents.headers, ...retryHeaders], timestamp: asOfMs }
  const asNew = { ...contents, timestamp: asOfMs }

  if (custom !== undefined && log.partition === JOB_ID_PARTITION && log.unsaved !== undefined) {
    const hadRun = timestamp <= asOfMs && (!isHeld || isAcknowledged(position, offset))
    changes.withIds.push({ id: custom.id, record: hadRun ? asRetry : asNew, ...(isHeld && { dueMs: timestamp }) })
  } else if (timestamp > asOfMs) {
    changes.appended.push(asNew)
  } else if (isFree && offset < changes.resumeOffset && !isAcknowledged(position, offset)) {
    changes.inserted.set(offset, { ...contents, timestamp })
    log.startOffset = Math.min(log.startOffset, offset)
  } else {
    changes.appended.push(asRetry)
  }
}
