// Rejects the commands of jobs with ids if the queue's topic has no delayed delivery, as after it was deleted and
// auto-created. Such a topic would store them as ordinary jobs, which run immediately (docs/internals/queue.md).
import {
  ErrorCode,
  findQueueCandidate,
  JOB_GUARD,
  JOB_ID_PARTITION,
  openRecords,
  type RecordError,
  type ValidatedRecords
} from '@odradek/protocol'
import { decompressedBytesMax } from '@odradek/storage'
import type { Partition } from '../../replica/partition.ts'
import { findDeliverAt, readHeaders } from '../delivery/deliver-at.ts'

const guardBytes = Buffer.from(JOB_GUARD)
/** Clients recognize the refusal by the guard. */
const MESSAGE = `The record is ${JOB_GUARD}, which needs odradek.deliver.at.enable=true on the topic`
/** Keeps the response small. */
const RECORD_ERRORS_MAX = 1000

/** Returns the check for an append, or undefined if the partition needs none. */
export function findCommandCheck({ topic, partition, log }: Partition) {
  if (partition !== JOB_ID_PARTITION || log.config.deliversAtTime) return undefined
  if (findQueueCandidate(topic)?.topic !== topic) return undefined
  return (checked: ValidatedRecords) => rejectCommands(checked, decompressedBytesMax(log.config))
}

function rejectCommands(checked: ValidatedRecords, bytesMax: number): ValidatedRecords {
  const [batch] = checked.batches
  const reader = openRecords(batch, bytesMax)
  if (!reader.buffer.subarray(reader.position, reader.end).includes(guardBytes)) return checked

  const recordErrors: RecordError[] = []
  for (let batchIndex = 0; batchIndex < batch.count && recordErrors.length < RECORD_ERRORS_MAX; batchIndex++) {
    reader.next()
    const isCommand = findDeliverAt(readHeaders(reader))?.value?.equals(guardBytes)
    if (isCommand) recordErrors.push({ batchIndex, message: MESSAGE })
  }
  if (recordErrors.length === 0) return checked

  const message = 'Another record of the batch was rejected'
  return { ...checked, errorCode: ErrorCode.INVALID_RECORD, message, recordErrors }
}
