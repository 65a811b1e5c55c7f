// The rules in which the classes of the HTTP sink differ.

import { DataError, JsonConverter, type SinkContext, type SinkRecord } from '@odradek/connect'
import type { HttpRequest, HttpResponse } from '@odradek/world'
import { isTemporary } from '../http-client.ts'

export type Target = Pick<HttpRequest, 'url' | 'method' | 'headers'>

export interface Item {
  readonly record: SinkRecord
  readonly body: string | Buffer
  /** Only neighbours with equal targets share a request. */
  readonly target: Target
}

export interface Dialect {
  /** The setting that error messages name. */
  readonly urlSetting: string
  /** Whether the task goes on after a record that the server refuses. */
  readonly isTolerant: boolean
  readonly hasConstantBackoff: boolean
  /** Whether the address comes from the record, so that a 404 is its fault. */
  readonly hasRecordUrls?: boolean
  /** Undefined for a record that is not sent. Throws for one that cannot be sent. */
  encode(record: SinkRecord): Item | undefined
  isRetried(status: number): boolean
  /** Throws when errors are not tolerated. */
  reject(record: SinkRecord, error: Error): Promise<void>
  /** Called with the last response to each item. */
  report?(item: Item, response: HttpResponse): Promise<void>
  flush?(): Promise<void>
  close?(): Promise<void>
}

/** Aiven's connector repeats a request after any error status, always after the same wait, and refuses tombstones. */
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
      // Text and bytes are sent unchanged, because they may already be JSON.
      if (typeof value === 'string') return { record, target, body: value }
      const body = value instanceof Uint8Array ? Buffer.from(value) : (json.fromConnect(valueSchema, value) ?? '')
      return { record, target, body }
    },
    isRetried: (status) => (isAiven ? status >= 400 : isTemporary(status)),
    reject: (record, error) => context.reject(record, error)
  }
}
