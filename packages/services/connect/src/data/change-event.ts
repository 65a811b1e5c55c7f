// Recognizes Debezium's envelope, with or without a schema.

import { type ConnectObject, type ConnectValue, isObject } from './value.ts'

export type ChangeEvent = ConnectObject & { readonly op: string; readonly source: ConnectObject }

export function isChangeEvent(value: ConnectValue): value is ChangeEvent {
  return (
    isObject(value) && typeof value.op === 'string' && isObject(value.source) && ('after' in value || 'before' in value)
  )
}
