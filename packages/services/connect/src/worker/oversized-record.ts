// Adds the origin of a source record, and the fix, to the error for a record that is too large to send.

import { KafkaError } from '@odradek/client'
import type { SourceRecord } from '../connector.ts'
import { javaText } from '../data/java-text.ts'
import { type ConnectValue, isObject } from '../data/value.ts'
import type { Outgoing } from './source-records.ts'

const MIB = 1024 * 1024
/** Smaller records share one send callback, because a callback per record would slow them down. */
const TRACKED_LENGTH_MIN = 512
/** Room for the framing of the record and its batch. */
const OVERHEAD_BYTES = 64 * 1024
const DEFAULT_BUFFER_BYTES = 32 * MIB
const QUOTED_LENGTH_MAX = 300

export function mayBeOversized({ key, value, headers }: Outgoing): boolean {
  return headers !== undefined || (key?.length ?? 0) + (value?.length ?? 0) >= TRACKED_LENGTH_MIN
}

/** Returns undefined for any other error. `canSkip` is whether `errors.tolerance` applies to the task's sends. */
export function explainOversized(
  error: Error | null,
  { record, outgoing, canSkip }: { record: SourceRecord; outgoing: Outgoing; canSkip: boolean }
): KafkaError | undefined {
  if (!(error instanceof KafkaError) || !['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE'].includes(error.code))
    return undefined

  const { topic, key, value, headers = [] } = outgoing
  const parts = [key, value, ...headers.flatMap((header) => [header.key, header.value])]
  const bytes = parts.reduce((sum, part) => sum + Buffer.byteLength(part ?? ''), 0)
  const limit = Math.ceil((bytes + OVERHEAD_BYTES) / MIB) * MIB
  const buffer = limit > DEFAULT_BUFFER_BYTES ? ` and producer.override.buffer.memory=${limit}` : ''
  const segment = error.code === 'RECORD_LIST_TOO_LARGE' ? ` and segment.bytes=${limit}` : ''
  const origin = describeOrigin(record)
  const message =
    `A record of ${bytes} bytes from ${origin} is too large for the topic ${topic}. ` +
    `To send it, set at least max.message.bytes=${limit}${segment} on the topic, ` +
    `and producer.override.max.request.size=${limit}${buffer} on the connector, then restart the task.` +
    (canSkip ? ' To skip such records, set errors.tolerance=all and errors.log.enable=true.' : '')
  const details = { topic, origin, bytes }
  return new KafkaError(error.errorCode, { message, cause: error, reason: 'SOURCE_RECORD_TOO_LARGE', details })
}

/** The source partition of a change event is a whole database, so its table comes from the envelope. */
function describeOrigin({ partition, offset, key = null, value }: SourceRecord): string {
  const source = isObject(value) ? value.source : null
  const origin =
    isObject(source) && typeof source.table === 'string'
      ? `the table ${[source.schema, source.table].filter(Boolean).join('.')}`
      : `${quote(partition)} at the offset ${quote(offset)}`
  return key === null ? origin : `${origin} with the key ${quote(key)}`
}

function quote(value: ConnectValue): string {
  const text = javaText(null, value)
  return text.length > QUOTED_LENGTH_MAX ? `${text.slice(0, QUOTED_LENGTH_MAX)}…` : text
}
