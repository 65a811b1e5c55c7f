import type { Stored } from './records.ts'

export interface NotStored {
  /** After `unknown`, sending the record again may store it twice. */
  readonly stored: 'no' | 'unknown'
  readonly code: string
  readonly message: string
}

export interface Failure {
  readonly status: number
  readonly code: string
  readonly message: string
  readonly records?: readonly (Stored | NotStored)[] | undefined
  readonly sendId?: string | undefined
  readonly retryAfterMs?: number | undefined
}

export class KafkaHttpError extends Error {
  override readonly name = 'KafkaHttpError'
  /** 0 if no response has arrived. */
  readonly status: number
  /** `NO_RESPONSE` if the service itself has not responded. */
  readonly code: string
  /** After a send: the outcome of each record. */
  readonly records: readonly (Stored | NotStored)[] | undefined
  /** After a send: pass it as `id` to retry the same records. */
  readonly sendId: string | undefined
  /** The delay that the response's `Retry-After` header asks for. */
  readonly retryAfterMs: number | undefined

  constructor({ status, code, message, records, sendId, retryAfterMs }: Failure, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.status = status
    this.code = code
    this.records = records
    this.sendId = sendId
    this.retryAfterMs = retryAfterMs
  }

  /** Whether the cause may be temporary. */
  get retriable(): boolean {
    return this.status === 0 || this.status === 408 || this.status === 429 || this.status >= 500
  }
}

export const noResponse = (message: string, cause?: unknown): KafkaHttpError =>
  new KafkaHttpError({ status: 0, code: 'NO_RESPONSE', message }, cause)
