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

export type Outcome = 'stored' | 'conflict' | 'malformed' | 'missing index' | 'wait' | 'fatal'

const CONFLICT = 409
const TOO_MANY_REQUESTS = 429
const DOCUMENT_ERRORS = new Set([
  'mapper_parsing_exception',
  'document_parsing_exception',
  'strict_dynamic_mapping_exception',
  'action_request_validation_exception',
  'illegal_argument_exception'
])
/** These errors persist until an operator reopens the index or frees up space. */
const INDEX_ERRORS = new Set(['cluster_block_exception', 'index_closed_exception', 'validation_exception'])
/** Index-level problems that the server reports with the types in DOCUMENT_ERRORS, even for valid documents. */
const INDEX_REASONS =
  /limit of total fields|number of documents in the (index|shard)|shards open|no write index|pipeline with id|op_type of create|more than one index|fielddata|is read.only/i

export function classify({ action }: Pick<Operation, 'action'>, { status, error }: BulkItem): Outcome {
  if (status === CONFLICT) return action === 'update' ? 'wait' : 'conflict'
  if (status === TOO_MANY_REQUESTS || status >= 500) return 'wait'
  // A deletion that finds no document has the status 404, and no error.
  if (error === undefined) return status < 300 || action === 'delete' ? 'stored' : 'fatal'
  const type = error.type ?? ''
  if (type === 'index_not_found_exception') return action === 'delete' ? 'stored' : 'missing index'
  // Foreign text: Elasticsearch uses one error type for several causes.
  if (INDEX_ERRORS.has(type) || INDEX_REASONS.test(withoutValues(describeError(error)))) return 'wait'
  return DOCUMENT_ERRORS.has(type) ? 'malformed' : 'fatal'
}

export function describeError(error: ServerError | undefined): string {
  const cause = error?.caused_by === undefined ? '' : `; ${describeError(error.caused_by)}`
  return `${error?.type}: ${error?.reason}${cause}`
}

/** Strips quoted document values, which must not make a bad record look like an index-level problem. */
function withoutValues(reason: string): string {
  // Foreign text: Elasticsearch quotes the document's values.
  return reason.replace(/(Preview of field's value|For input string).*/s, '')
}

/** Parses the stored document's version from a conflict message. */
export function parseCurrentVersion({ error }: BulkItem): number | undefined {
  // Foreign text: Elasticsearch reports the current version only in its message.
  const digits = /current version \[(\d+)\] is higher[^[]*\[\d+\]$/.exec(error?.reason ?? '')?.[1]
  return Number.isSafeInteger(Number(digits)) ? Number(digits) : undefined
}
