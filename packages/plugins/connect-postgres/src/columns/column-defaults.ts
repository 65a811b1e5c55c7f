// Column defaults for the schemas of Debezium's format. They are part of a serialized key, and so affect its partition.

import { type ConnectValue, DataError, DECIMAL, Decimal, isTemporal } from '@odradek/connect'
import type { Mapping } from './source-types.ts'

const FUNCTION = /^\(?[\w.]+\(.*\)|^(?:current_(?:timestamp|time|date)|localtime|localtimestamp)$/is
const NUMBER = /^-?\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i

/** The types that support defaults, each with the value that replaces the result of a function. */
const GENERATED = new Map(
  Object.entries({
    bool: 'f',
    int2: '0',
    int4: '0',
    int8: '0',
    float4: '0',
    float8: '0',
    numeric: '0.0',
    bit: '0',
    varbit: '0',
    text: '',
    varchar: '',
    bpchar: '',
    xml: '',
    json: '{}',
    jsonb: '{}',
    uuid: '00000000-0000-0000-0000-000000000000',
    date: '1970-01-01',
    time: '00:00:00',
    timestamp: '1970-01-01 00:00:00',
    timestamptz: '1970-01-01 00:00:00+00',
    interval: 'PT0S'
  })
)

/** `expression` is the catalog's text of the default. Undefined for one that needs evaluation. */
export function parseDefault(
  expression: string,
  type: { readonly name: string; readonly modifier: number; readonly isEnum: boolean },
  mapping: Mapping
): ConnectValue | undefined {
  const { name, modifier, isEnum } = type
  if (expression.startsWith('NULL::') || mapping.schema.type === 'STRUCT' || !(isEnum || GENERATED.has(name)))
    return undefined
  const literal = /'((?:[^']|'')*)'/.exec(expression)?.[1].replaceAll("''", "'")
  let text = FUNCTION.test(expression) ? GENERATED.get(name) : (literal ?? expression)
  if (text === undefined || (/^(?:int|float|numeric)/.test(name) && name !== 'interval' && !NUMBER.test(text)))
    return undefined
  if (name.startsWith('int') && name !== 'interval' && !/^-?\d+$/.test(text)) return undefined
  if (/^(?:date|time)/.test(name) && !/^\d+[-:]\d\d[-:]\d\d/.test(text)) return undefined
  if (name === 'bool') text = text === 'true' ? 't' : 'f'
  if (name === 'numeric' && modifier >= 0) text = withScale(text, (modifier - 4) & 0x7ff)
  // A date is a default for a timestamp too.
  if (name.startsWith('timestamp') && text?.includes(':') === false) text += ' 00:00:00'
  try {
    return text === undefined ? undefined : mapping.parse(text)
  } catch (error) {
    if (error instanceof DataError) return undefined
    throw error
  }
}

function withScale(text: string, scale: number): string | undefined {
  const [whole, fraction = ''] = text.split('.')
  if (/[^0]/.test(fraction.slice(scale)) || /e/i.test(text)) return undefined
  return scale === 0 ? whole : `${whole}.${fraction.padEnd(scale, '0').slice(0, scale)}`
}

/** The value of a required field whose column the log omits, as in the old row of a delete. */
export function emptyValue({ schema, empty }: Mapping): ConnectValue {
  if (empty !== undefined) return empty
  if (schema.name === DECIMAL) return new Decimal(0n, Number(schema.parameters?.scale))
  if (isTemporal(schema)) return new Date(0)
  switch (schema.type) {
    case 'STRING':
      return ''
    case 'BOOLEAN':
      return false
    case 'BYTES':
      return Buffer.alloc(0)
    case 'ARRAY':
      return []
    case 'MAP':
      return {}
    default:
      return 0
  }
}
