// Moves the records that are not yet due out of a client's batch, into control records that precede the batch. The
// batch is kept even if it becomes empty, so that the producer's sequence has no gap and the producer gets an offset.
// The commands of jobs with ids are all held, each in its own control record, even those that are discarded at once.

import type { RecordBatch, RecordError, ValidatedRecords } from '@odradek/protocol'
import {
  BatchLayout,
  ErrorCode,
  formatJobRefusal,
  iterateBatches,
  MAX_RECORD_OVERHEAD,
  openRecords,
  parseJobCommand,
  RecordBatchBuilder,
  type RecordPart,
  rebuildBatch,
  recordPart
} from '@odradek/protocol'
import type { Cancelled } from './cancellations.ts'
import type { CommandEffect } from './command-effects.ts'
import { headerBytes, jobIdBytes, readDeliverAt, readHeaders } from './deliver-at.ts'
import { encodeFiller, encodeHeld, type GroupToHold } from './delivery-records.ts'
import type { HeldGroup, JobEntry } from './held-group.ts'
import type { HeldView } from './held-records.ts'
import { HELD_GROUPS_MAX } from './job-capacity.ts'
import { CommandPlan } from './job-commands.ts'

export interface HoldOptions {
  readonly now: number
  readonly leaderEpoch: number
  readonly decompressedBytesMax: number
  /** The number of further groups that the partition may store. */
  readonly groupsMax: number
  /** The number of groups that an empty partition may store. */
  readonly capacity?: number
  /** Only for the partition that has a queue's ids. Returns undefined while the leader is loading them. */
  readonly findJobs?: (() => HeldView | undefined) | undefined
  /** Whether the queue's workers have finished a record. Returns undefined while that is unknown. */
  readonly isFinished?: (offset: number) => boolean | undefined
}

export interface Held {
  readonly records: ValidatedRecords
  readonly groups: readonly HeldGroup[]
  /** Defined if the batch has commands: the earlier groups that they replace or cancel. */
  readonly discarded?: readonly HeldGroup[]
  /** By the offset that the producer gets for the command. */
  readonly effects?: ReadonlyMap<number, CommandEffect>
  readonly cancelled?: readonly Cancelled[]
  readonly calls?: CommandPlan['calls'] | undefined
  /** The new priorities of earlier jobs. */
  readonly raised?: ReadonlyMap<JobEntry, number> | undefined
}

interface Sorted {
  readonly due: RecordPart[]
  readonly early: Map<number, RecordPart[]>
  readonly commands: CommandPlan | undefined
}

const NOTHING: readonly HeldGroup[] = []
const LIMIT_REACHED = 'The partition has reached its limit of delayed records: use more partitions'
/** Keeps the response to an invalid batch small. */
const RECORD_ERRORS_MAX = 1000

export function holdEarly(checked: ValidatedRecords, options: HoldOptions): Held {
  const { now, groupsMax, capacity = HELD_GROUPS_MAX, findJobs, isFinished } = options
  const [batch] = checked.batches
  const reader = openRecords(batch, options.decompressedBytesMax)
  const bytes = reader.buffer.subarray(reader.position, reader.end)
  if (!bytes.includes(headerBytes)) return { records: checked, groups: NOTHING }

  const producerId = batch.isTransactional ? batch.producerId : -1
  const hasIds = findJobs !== undefined && bytes.includes(jobIdBytes)
  const { baseOffset } = batch
  const commands = hasIds
    ? new CommandPlan({ view: findJobs(), now, baseOffset, capacity, producerId, isFinished })
    : undefined
  const due: RecordPart[] = []
  const early = new Map<number, RecordPart[]>()
  const errors: RecordError[] = []
  for (let i = 0; i < batch.count && errors.length < RECORD_ERRORS_MAX; i++) {
    reader.next()
    const part = recordPart(batch, reader)
    const free = groupsMax - early.size - (commands?.growth ?? 0)
    const headers = commands && readHeaders(reader)
    const command = headers && parseJobCommand(headers)
    if (commands && headers && command) {
      const refusal = commands.add(command, { part, headers }, { free })
      if (refusal?.errorCode === ErrorCode.INVALID_RECORD) errors.push({ batchIndex: i, message: refusal.message })
      else if (refusal !== undefined) return { records: { ...checked, ...refusal }, groups: NOTHING }
      continue
    }

    const time = readDeliverAt(reader)
    if (time !== undefined && 'refusal' in time) {
      errors.push({ batchIndex: i, message: time.refusal })
      continue
    }
    const dueMs = time?.ms ?? now
    const group = dueMs <= now ? due : early.get(dueMs)
    if (group !== undefined) group.push(part)
    else if (free > 0) early.set(dueMs, [part])
    else errors.push({ batchIndex: i, message: LIMIT_REACHED })
  }

  if (errors.length > 0) return refused(checked, errors, { hasIds })
  if (early.size === 0 && !commands?.held.length) return { records: checked, groups: NOTHING }
  return rewrite(checked, reader.buffer, { due, early, commands }, options)
}

function rewrite(checked: ValidatedRecords, source: Buffer, sorted: Sorted, options: HoldOptions): Held {
  const { now, leaderEpoch } = options
  const { due, early, commands } = sorted
  const [batch] = checked.batches
  const { baseOffset } = batch
  const producerId = batch.isTransactional ? batch.producerId : -1
  const times = [...early.keys()].sort((a, b) => a - b)
  const { held = [], discarded = new Set<HeldGroup>(), cancelled: cancelledJobs = [] } = commands ?? {}
  const originOffset = baseOffset + times.length + held.length + Math.min(1, discarded.size)

  const groups: HeldGroup[] = times.map((dueMs, at) => ({ offset: baseOffset + at, dueMs, originOffset, producerId }))
  const toHold: GroupToHold[] = times.map((dueMs) => ({
    dueMs,
    producerId,
    records: batchFrom(source, early.get(dueMs) ?? [], batch)
  }))
  const earlier = [...discarded].filter(({ offset }) => offset >= 0).concat(cancelledJobs)
  const discardedOffsets = earlier.map(({ offset }) => offset)
  for (const { entry, part, raises, cancelled } of held) {
    const { dueMs, id, rule, earlierRun } = entry
    const priority = commands?.raised.get(entry) ?? entry.priority
    const offset = baseOffset + toHold.length
    toHold.push({
      dueMs,
      producerId,
      id,
      rule,
      priority,
      earlierRun,
      raises,
      cancelled,
      records: batchFrom(source, [part], batch)
    })
    if (discarded.has(entry)) discardedOffsets.push(offset)
    else groups.push({ offset, dueMs, originOffset, producerId, id, rule, priority, earlierRun })
  }

  const rest = rebuildBatch(batch, source, due, { baseOffset: originOffset })
  const [{ crc, nextOffset }] = iterateBatches(rest)
  const parts = [encodeHeld({ baseOffset, leaderEpoch, now }, crc, toHold, discardedOffsets), rest]
  const endsWithRecord = due.at(-1)?.offsetDelta === batch.lastOffsetDelta
  if (!endsWithRecord) parts.push(encodeFiller({ baseOffset: nextOffset, leaderEpoch, now }))

  const records = Buffer.concat(parts)
  const batches = iterateBatches(records)
  return {
    records: { ...checked, records, batches, lastOffset: batches[batches.length - 1].lastOffset },
    groups,
    effects: locateEffects(held, { firstOffset: baseOffset + times.length, originOffset }),
    ...(held.length > 0 && {
      discarded: earlier,
      raised: commands?.raised,
      calls: commands?.calls,
      cancelled: held.flatMap(({ cancelled }) => cancelled ?? [])
    })
  }
}

/** A job that was kept may be from the same batch, and then has no offset in the plan. */
function locateEffects(
  held: CommandPlan['held'],
  { firstOffset, originOffset }: { readonly firstOffset: number; readonly originOffset: number }
): Map<number, CommandEffect> {
  const effects = new Map<number, CommandEffect>()
  let offsets: Map<HeldGroup, number> | undefined
  for (const { part, effect } of held) {
    if (effect === undefined) continue

    let { kept } = effect
    if (kept !== undefined && kept.offset < 0) {
      offsets ??= new Map(held.map(({ entry }, at) => [entry, firstOffset + at]))
      kept = { ...kept, offset: offsets.get(kept) ?? -1, originOffset }
    }
    effects.set(originOffset + part.offsetDelta, kept === undefined ? effect : { kept })
  }
  return effects
}

/** The batch's message is the error of the records that have none of their own. */
function refused(
  checked: ValidatedRecords,
  recordErrors: readonly RecordError[],
  { hasIds }: { hasIds: boolean }
): Held {
  const message = hasIds
    ? formatJobRefusal('neighbour', 'Another job of the batch was rejected')
    : recordErrors[0].message
  return { records: { ...checked, errorCode: ErrorCode.INVALID_RECORD, message, recordErrors }, groups: NOTHING }
}

function batchFrom(source: Buffer, parts: readonly RecordPart[], { compression }: RecordBatch): Buffer {
  const bytes = parts.reduce((sum, { tailStart, tailEnd }) => sum + MAX_RECORD_OVERHEAD + tailEnd - tailStart, 0)
  const builder = new RecordBatchBuilder({ compression }, BatchLayout.records + bytes)
  parts.forEach(({ timestamp, tailStart, tailEnd }, index) => {
    builder.appendTail(timestamp, index, source, tailStart, tailEnd)
  })
  return builder.close()
}
