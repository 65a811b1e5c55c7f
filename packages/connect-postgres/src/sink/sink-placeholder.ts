// Recognizes the placeholder for a large value that an update did not change. Debezium spells it in the type of its
// column.

import { type ConnectValue, isObject, ownField } from '@odradek/connect'
import { placeholderUuid } from '../columns/debezium-types.ts'

/** Marks an insert whose placeholder the source could not resolve, because a later change has removed the row's key. */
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
