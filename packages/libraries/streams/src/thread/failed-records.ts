// Handles records that cannot be read, processed or written: the decision, and the record for the dead letter topic
// (KIP-1034).

import type { OdradekError } from '@odradek/base'
import { ignoreRejection, isThenable, processingFailed } from '../errors.ts'
import type { FailedRecord, OutgoingRecord, RawRecord } from '../processor/record.ts'
import type { ReadOptions } from '../runtime/options.ts'

const ADVICE = 'To skip such records, set onRecordFailure or errorsDeadLetterQueueTopicName'
const PROCESSOR_ADVICE = `If a store cannot read its existing values, restore its previous serde. Otherwise the record may be at fault. ${ADVICE}`

/** Throws when the application must stop. Returns the dead letter, if there is one. */
export function decideOnFailure(
  { settings, onRecordFailure }: Pick<ReadOptions, 'settings' | 'onRecordFailure'>,
  error: OdradekError,
  failed: FailedRecord
): OutgoingRecord | undefined {
  const topic = settings['errors.dead.letter.queue.topic.name']
  const decision = onRecordFailure?.(error, failed) ?? (topic === '' ? 'fail' : 'deadLetter')
  if (decision === 'deadLetter' && topic === '')
    throw processingFailed(
      `${error.message}. onRecordFailure chose a dead letter: set errorsDeadLetterQueueTopicName`,
      error.cause
    )
  if (isThenable(decision)) {
    ignoreRejection(decision)
    throw processingFailed(`${error.message}. onRecordFailure cannot be async: return the decision itself`, error.cause)
  }
  const advice = failed.node === undefined ? ADVICE : PROCESSOR_ADVICE
  if (decision !== 'continue' && decision !== 'deadLetter')
    throw onRecordFailure === undefined ? processingFailed(`${error.message}. ${advice}`, error.cause) : error
  return decision === 'deadLetter' ? deadLetter(topic, error, failed.record) : undefined
}

export function handlesFailures({
  settings,
  onRecordFailure
}: Pick<ReadOptions, 'settings' | 'onRecordFailure'>): boolean {
  return onRecordFailure !== undefined || settings['errors.dead.letter.queue.topic.name'] !== ''
}

function deadLetter(topic: string, error: OdradekError, record: RawRecord | undefined): OutgoingRecord {
  const cause = error.cause instanceof Error ? error.cause : error
  const said = {
    exception: cause.name,
    stacktrace: cause.stack ?? '',
    message: cause.message,
    ...(record && { topic: record.topic, partition: String(record.partition), offset: String(record.offset) })
  }
  const headers = Object.entries(said).map(([name, text]) => ({
    key: `__streams.errors.${name}`,
    value: Buffer.from(text)
  }))
  const { key = null, value = null, timestamp = -1 } = record ?? {}
  return {
    topic,
    key,
    value,
    timestamp: timestamp < 0 ? null : timestamp,
    headers: [...(record?.headers ?? []), ...headers]
  }
}
