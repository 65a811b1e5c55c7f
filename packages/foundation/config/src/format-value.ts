// Value to text for Kafka's nine setting types.
import { doubleToString } from '@odradek/java'
import type { ConfigType, ConfigValue } from './definition.ts'
import { LONG_MAX } from './definition.ts'

/** Java's ConfigDef.convertToString. null stays null. */
export function formatValue(type: ConfigType, value: ConfigValue): string | null {
  if (value === null) return null
  if (type === 'DOUBLE') return doubleToString(value as number)
  if (type === 'LONG' && value === LONG_MAX) return '9223372036854775807'
  if (typeof value === 'number') return Number.isInteger(value) ? BigInt(value).toString() : String(value)
  if (Array.isArray(value)) return value.join(',')
  return String(value)
}
