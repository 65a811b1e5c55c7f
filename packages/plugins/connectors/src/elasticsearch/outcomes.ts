// Classifies the result of a bulk operation. Only the errors listed here are blamed on the record.

import type { Operation } from './operations.ts'

export interface ServerError {
  readonly type?: string
  readonly reason?: string
  readonly caused_by?: ServerError
}

export interface BulkItem {
  readonly _index?: string
  readonly status: number
  readonly error?: ServerError
}

export type Outcome = 'stored' | 'conflict' | 'malformed' | 'field limit' | 'missing index' | 'wait' | 'fatal'

const CONFLICT = 409
const TOO_MANY_REQUESTS = 429
/** The server cannot read the JSON of an upsert, for example because it is nested too deeply. */
export const UNPARSABLE = 'x_content_parse_exception'
const DOCUMENT_ERRORS = new Set([
  'mapper_parsing_exception',
  'document_parsing_exception',
  'strict_dynamic_mapping_exception',
  'action_request_validation_exception',
  'illegal_argument_exception',
  UNPARSABLE
])
/** These errors persist until an operator reopens the index or frees up space. */
const INDEX_ERRORS = new Set(['cluster_block_exception', 'index_closed_exception', 'validation_exception'])
/**
 * Index-level problems that the server reports with the types in DOCUMENT_ERRORS, even for valid documents. Only the
 * start of a reason counts, because the rest may quote the document's names and values.
 */
const INDEX_REASONS =
  /^(number of documents in the (index|shard)|(validation failed: 1: this action would add [^,]*, but )?this cluster currently has|no write index|pipeline with id|only write ops with an op_type of create|(alias|index) \[[^\]]*\] (has more than one ind|is read.only))/i
/** The index refuses only the documents that add fields, and one document alone can exceed the limit. */
const FIELD_LIMIT_REASON = /^limit of total fields/i
/** A time-series index computes its ids, so it refuses every document that has one, and every upsert. */
const TIME_SERIES_REASONS =
  /^(_id must be unset or set to|\[?update\]? is not supported because the destination index)/i

const listCauses = (error: ServerError | undefined): ServerError[] =>
  error === undefined ? [] : [error, ...listCauses(error.caused_by)]

// Foreign text: Elasticsearch uses one error type for several causes.
const hasReason = (error: ServerError | undefined, pattern: RegExp): boolean =>
  listCauses(error).some(({ reason }) => pattern.test(reason ?? ''))

export const refusesIds = ({ error }: BulkItem): boolean => hasReason(error, TIME_SERIES_REASONS)

/** An ingest pipeline has rejected the document. A `fail` processor reports that with the status 500. */
function isPipelineRejection(error: ServerError | undefined): boolean {
  // Foreign text: a script that does not compile has the same error type, and fails for every document.
  return listCauses(error).some(
    ({ type, reason }) =>
      type === 'fail_processor_exception' || (type === 'script_exception' && reason !== 'compile error')
  )
}

export function classify({ action }: Pick<Operation, 'action'>, { status, error }: BulkItem): Outcome {
  if (status === CONFLICT) return action === 'update' ? 'wait' : 'conflict'
  if (status === TOO_MANY_REQUESTS) return 'wait'
  if (isPipelineRejection(error)) return 'malformed'
  if (status >= 500) return 'wait'
  // A deletion that finds no document has the status 404, and no error.
  if (error === undefined) return status < 300 || action === 'delete' ? 'stored' : 'fatal'
  const type = error.type ?? ''
  if (type === 'index_not_found_exception') return action === 'delete' ? 'stored' : 'missing index'
  if (INDEX_ERRORS.has(type) || hasReason(error, INDEX_REASONS)) return 'wait'
  if (hasReason(error, FIELD_LIMIT_REASON)) return 'field limit'
  if (hasReason(error, TIME_SERIES_REASONS)) return 'fatal'
  return DOCUMENT_ERRORS.has(type) ? 'malformed' : 'fatal'
}

export function describeError(error: ServerError | undefined): string {
  const cause = error?.caused_by === undefined ? '' : `; ${describeError(error.caused_by)}`
  return `${error?.type}: ${error?.reason}${cause}`
}

/** Parses the stored document's version from a conflict message. */
export function parseCurrentVersion({ error }: BulkItem): number | undefined {
  // Foreign text: Elasticsearch reports the current version only in its message.
  const digits = /current version \[(\d+)\] is higher[^[]*\[\d+\]$/.exec(error?.reason ?? '')?.[1]
  return Number.isSafeInteger(Number(digits)) ? Number(digits) : undefined
}
