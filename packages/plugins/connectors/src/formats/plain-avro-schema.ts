// Builds a plain Avro schema that has only Connect's types: no enums, defaults or metadata, and unions become records.

import { isDeepStrictEqual } from 'node:util'
import { DECIMAL, hasRecursion, type Schema } from '@odradek/connect'
import { LOGICAL, PRIMITIVES } from '../converters/avro-from-connect.ts'
import { timeType } from './time-types.ts'
import { decimalDigits, known, mapKeySchema } from './typed-values.ts'

interface Context {
  /** The fields of the records so far, by full name: Avro defines a name once, and refers to it afterwards. */
  readonly defined: Map<string, Schema['fields']>
  readonly hasTimeTypes: boolean
}

export function plainAvroSchema(schema: Schema, { hasTimeTypes = false } = {}): unknown {
  return avroType(schema, { defined: new Map(), hasTimeTypes })
}

function avroType(schema: Schema, context: Context): unknown {
  return schema.optional ? ['null', requiredType(schema, context)] : requiredType(schema, context)
}

function requiredType(schema: Schema, context: Context): unknown {
  if (schema.name === DECIMAL) return { type: 'bytes', logicalType: 'decimal', ...decimalDigits(schema) }
  if (schema.type === 'STRUCT') return recordType(schema, context)
  if (schema.type === 'ARRAY') return { type: 'array', items: avroType(known(schema.values), context) }
  if (schema.type === 'MAP') {
    if (schema.keys?.type === 'STRING') return { type: 'map', values: avroType(known(schema.values), context) }
    const fields = [
      { name: 'key', schema: mapKeySchema(schema) },
      { name: 'value', schema: known(schema.values) }
    ]
    return { type: 'array', items: recordType({ type: 'STRUCT', name: 'MapEntry', fields }, context) }
  }
  const logicalType = LOGICAL[schema.name ?? ''] ?? (context.hasTimeTypes ? timeType(schema) : undefined)
  return logicalType === undefined ? PRIMITIVES[schema.type] : { type: PRIMITIVES[schema.type], logicalType }
}

function recordType(schema: Schema, context: Context): unknown {
  const { defined } = context
  const { name: given = 'ConnectDefault', fields = [], doc } = schema
  // A name without a namespace would inherit the enclosing record's namespace.
  const wanted = (given.includes('.') ? given : `connect.${given}`).replace(/[^\w.]|(?<=^|\.)(?=\d)/g, '_')
  if (isDeepStrictEqual(defined.get(wanted), fields)) return wanted
  for (const [name, others] of defined) {
    if (others === fields && hasRecursion(schema)) return name
  }
  const name = defined.has(wanted) ? `${wanted}_${defined.size}` : wanted
  defined.set(name, fields)
  const typed = fields.map(({ name, schema }) => ({
    name: requireValid(name),
    type: avroType(schema, context),
    ...(schema.optional && { default: null })
  }))
  return { type: 'record', name, doc, fields: typed }
}

function requireValid(name: string): string {
  if (/^[A-Za-z_]\w*$/.test(name)) return name
  throw new Error(`${name} is not a valid name in Avro: rename the field, or set odradek.avro.schemas=converter`)
}
