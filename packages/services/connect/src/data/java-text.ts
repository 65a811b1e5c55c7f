// Formats a value like Java's toString, such as `Struct{id=1}`. Bytes are written as base64, because Java would print
// the array's address.

import { javaStringHash } from '@odradek/base'
import { inHashOrder } from '@odradek/java'
import { markAt } from './floats.ts'
import type { Schema } from './schema.ts'
import { formatValue } from './text.ts'
import { type ConnectValue, isObject } from './value.ts'

export function javaText(schema: Schema | null, value: ConnectValue): string {
  if (value instanceof Date) {
    const [weekday, day, month, year, time] = value.toUTCString().split(/,? /)
    return `${weekday} ${month} ${day} ${time} UTC ${Number(year)}`
  }
  if (Array.isArray(value))
    return `[${value.map((item, at) => javaText(schema?.values ?? markAt(value, at, item), item)).join(', ')}]`
  if (!isObject(value)) return formatValue(schema, value)
  if (schema?.type !== 'STRUCT') {
    const names = inHashOrder(Object.keys(value), javaStringHash)
    const itemText = (name: string): string => javaText(schema?.values ?? markAt(value, name, value[name]), value[name])
    return `{${names.map((name) => `${name}=${itemText(name)}`).join(', ')}}`
  }
  const fields = (schema.fields ?? []).filter(({ name }) => Object.hasOwn(value, name) && value[name] !== null)
  return `Struct{${fields.map((field) => `${field.name}=${javaText(field.schema, value[field.name])}`).join()}}`
}
