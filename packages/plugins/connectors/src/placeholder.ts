// Recognizes the placeholder for a large value that an update did not change. Debezium spells it in the type of its
// column.

import { hash } from 'node:crypto'
import { type ConnectValue, isObject, ownField, setting } from '@odradek/connect'

export const PLACEHOLDER = {
  ...setting.string('__debezium_unavailable_value'),
  doc: 'The placeholder for a large (TOAST) value that an update did not change.'
}

/** Marks a record whose placeholder the source could not resolve, because a later change has removed the row's key. */
export const SUPERSEDED_HEADER = 'odradek.superseded'

export function placeholderTest(placeholder: string): (value: ConnectValue) => boolean {
  const bytes = Buffer.from(placeholder)
  const numbers = new Int8Array(bytes)
  const uuid = placeholderUuid(placeholder)
  // JSON without a schema has bytes in base64, and binary.handling.mode has more forms.
  const base64 = bytes.toString('base64')
  const texts = [placeholder, base64, base64.replaceAll('+', '-').replaceAll('/', '_'), bytes.toString('hex')]
  const isPlaceholder = (value: ConnectValue): boolean => {
    if (typeof value === 'string') return texts.includes(value)
    if (value instanceof Uint8Array) return bytes.equals(value)
    if (!Array.isArray(value)) return isObject(value) && ownField(value, placeholder) === placeholder
    if (value.length === 1 && (value[0] === uuid || isPlaceholder(value[0]))) return true
    return value.length === numbers.length && value.every((item, i) => item === numbers[i])
  }
  return isPlaceholder
}

/** A UUID of version 3. */
export function placeholderUuid(placeholder: string): string {
  const bytes = hash('md5', placeholder, 'buffer')
  bytes[6] = (bytes[6] & 0x0f) | 0x30
  bytes[8] = (bytes[8] & 0x3f) | 0x80
  return formatUuid(bytes)
}

export const formatUuid = (bytes: Buffer): string =>
  bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
