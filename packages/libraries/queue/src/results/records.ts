// The formats of tickets and of the results topic, and what the records of a ticket say about its job
// (docs/internals/queue.md).
import {
  type KafkaRecord,
  RESULT_KIND_HEADER,
  type RecordHeader,
  readResultKind,
  readTicketText
} from '@odradek/protocol'

/** The length of `t1.TOKEN.`. */
const OFFSET_START = 26
const DIGIT_ZERO = 0x30
const TICKET = /^t1\.[\w-]{22}\.(0|[1-9]\d{0,14})$/

export interface Ticket {
  readonly text: string
  /** The offset of the ticket's first record in the results topic. */
  readonly offset: number
}

export type RecordKind =
  'submitted' | 'added' | 'active' | 'waiting' | 'completed' | 'completed-null' | 'completed-unstored' | 'failed'

/** Where `submit` has written a job. */
export interface Placement {
  readonly topicId: string | undefined
  readonly partition: number
  readonly offset: number
  readonly id: string | undefined
}

export interface JobError {
  readonly name: string
  readonly message: string
}

export type Ending =
  /** `problem` is set if the result could not be stored. */
  | { readonly state: 'completed'; readonly value: Buffer | null | undefined; readonly problem?: string }
  | { readonly state: 'failed'; readonly error: JobError }
  | { readonly state: 'removed' | 'expired' | 'unknown' }

interface Failure {
  readonly offset: number
  readonly error: JobError
  /** The job's record that has failed. Workers of 0.11 omit it. */
  readonly record: { readonly partition: number; readonly offset: number } | undefined
}

/** Records may arrive twice and out of order, because a lookup and the long poll read concurrently. */
export interface Facts {
  /** True if any record or job is known to carry the ticket. */
  readonly isGenuine: boolean
  readonly placement?: Placement | undefined
  /** The last report of a worker. `progress` is JSON. */
  readonly report?: { readonly offset: number; readonly isActive: boolean; readonly progress: string | undefined }
  /** The last failure. It is not final, because `retryFailed` keeps the ticket. */
  readonly failure?: Failure | undefined
  /** The first result. */
  readonly outcome?: { readonly offset: number; readonly ending: Ending } | undefined
}

/** True if no worker has reported on the job since its last failure. */
export function hasFailedLast({ failure, report }: Facts): boolean {
  return failure !== undefined && failure.offset === report?.offset
}

export function parseTicket(text: unknown): Ticket | undefined {
  const match = typeof text === 'string' ? TICKET.exec(text) : null
  return match === null ? undefined : { text: match[0], offset: Number(match[1]) }
}

export function readTicket(headers: readonly RecordHeader[]): Ticket | undefined {
  return parseTicket(readTicketText(headers))
}

/** The offset in a record's key. Undefined for the key of a ticket's first record. */
export function readTicketOffset(bytes: Buffer, keyStart: number, keyLength: number): number | undefined {
  if (keyLength <= OFFSET_START) return undefined

  let offset = 0
  for (let at = OFFSET_START; at < keyLength; at++) offset = 10 * offset + bytes[keyStart + at] - DIGIT_ZERO
  return offset
}

export function toResultRecord(key: string, kind: RecordKind, value: Uint8Array | string | null = null) {
  return { partition: 0, key, value, headers: { [RESULT_KIND_HEADER]: kind } }
}

export function addRecord(
  facts: Facts,
  { offset, value, headers }: Pick<KafkaRecord, 'offset' | 'value' | 'headers'>
): Facts {
  const kind = readResultKind(headers)
  const known = { ...facts, isGenuine: true }
  const withOutcome = (ending: Ending): Facts =>
    offset < (facts.outcome?.offset ?? Infinity) ? { ...known, outcome: { offset, ending } } : known

  switch (kind) {
    case 'added':
      return { ...known, placement: parseObject(value) as Placement | undefined }
    case 'active':
    case 'waiting':
      if (offset <= (facts.report?.offset ?? -1)) return known
      return { ...known, report: { offset, isActive: kind === 'active', progress: value?.toString() } }
    case 'completed':
      return withOutcome({ state: 'completed', value: value ?? undefined })
    case 'completed-null':
      return withOutcome({ state: 'completed', value: null })
    case 'completed-unstored':
      return withOutcome({ state: 'completed', value: undefined, problem: String(value) })
    case 'failed': {
      if (offset <= (facts.failure?.offset ?? -1)) return known

      const { name = 'Error', message = '', ...at } = parseObject(value) ?? {}
      const record = typeof at.offset === 'number' ? { partition: Number(at.partition), offset: at.offset } : undefined
      const failure = { offset, error: { name: String(name), message: String(message) }, record }
      if (offset <= (facts.report?.offset ?? -1)) return { ...known, failure }
      return { ...known, failure, report: { offset, isActive: false, progress: undefined } }
    }
    default:
      return known
  }
}

function parseObject(value: Buffer | null): Record<string, unknown> | undefined {
  try {
    return JSON.parse(String(value)) ?? undefined
  } catch {
    return undefined
  }
}
