// The behaviour that differs between the HTTP sink's connector classes.

import { DataError, JsonConverter, type SinkContext, type SinkRecord } from '@odradek/connect'
import type { HttpRequest, HttpResponse } from '@odradek/world'
import { isTemporary } from '../http-client.ts'

export type Target = Pick<HttpRequest, 'url' | 'method' | 'headers'>

export interface Item {
  readonly record: SinkRecord
  readonly body: string | Buffer
  /** Only consecutive items with equal targets share a request. */
  readonly target: Target
}

export interface Dialect {
  /** The name of the URL setting, for error messages. */
  readonly urlSetting: string
  /** Whether the task continues after the server rejects a record. */
  readonly isTolerant: boolean
  readonly hasConstantBackoff: boolean
  /** Whether the URL depends on the record, so that a 404 is the record's fault. */
  readonly hasRecordUrls?: boolean
  /** Returns undefined for a record that should be skipped. Throws for a record that cannot be sent. */
  encode(record: SinkRecord): Item | undefined
  isRetried(status: number): boolean
  /** Throws when errors are not tolerated. */
  reject(record: SinkRecord, error: Error): Promise<void>
  /** Called with the final response for each item. */
  report?(item: Item, response: HttpResponse): Promise<void>
  flush?(): Promise<void>
  close?(): Promise<void>
}

/** Aiven's connector retries after any error status, uses a constant backoff, and rejects tombstones. */
export function plainDialect(context: SinkContext, target: Target, { isAiven }: { isAiven: boolean }): Dialect {
  const { settings } = context
  const json = new JsonConverter({ 'schemas.enable': 'false', 'decimal.format': settings['decimal.format'] })
  return {
    urlSetting: 'http.url',
    isTolerant: settings['errors.tolerance']?.toLowerCase() === 'all',
    hasConstantBackoff: isAiven,
    encode(record) {
      const { valueSchema, value } = record
      if (value === null && !isAiven) return undefined
      if (value === null) throw new DataError('the record has no value: drop tombstones with the transform Filter')
      // Strings and bytes are sent unchanged, because they may already be JSON.
      if (typeof value === 'string') return { record, target, body: value }
      const body = value instanceof Uint8Array ? Buffer.from(value) : (json.fromConnect(valueSchema, value) ?? '')
      return { record, target, body }
    },
    isRetried: (status) => (isAiven ? status >= 400 : isTemporary(status)),
    reject: (record, error) => context.reject(record, error)
  }
}
