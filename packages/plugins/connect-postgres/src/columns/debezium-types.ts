// The types whose schemas or values in Debezium's format differ from those of source-types.ts.

import { type ConnectValue, DataError, Decimal, decimalSchema, integer, type Schema } from '@odradek/connect'
import {
  DEBEZIUM_INFINITE_DATES,
  formatTimeUs,
  INFINITE_MICROSECONDS,
  parseTimeUs,
  placeholderUuid,
  toIso,
  withoutZeros
} from '@odradek/connectors/shared'
import { stringsInHashOrder } from '@odradek/java'
import { GEOMETRIC } from './geometry.ts'
import {
  arrayMapping,
  builtInMapping,
  type Mapping,
  type Modes,
  named,
  namedText,
  TEXT,
  VARIABLE_DECIMAL
} from './source-types.ts'

const DAY_US = 86_400_000_000
/** Debezium counts 30.4375 days for a month. */
const MONTH_US = 2_629_800_000_000n
const LENGTH_MAX = 2 ** 31 - 1

const AS_TEXT = new Set(
  'text varchar bpchar char name citext isbn inet cidr macaddr macaddr8 int4range int8range numrange daterange tsrange tstzrange'.split(
    ' '
  )
)
const AS_IN_OWN_FORMAT = new Set([
  'bool',
  'int2',
  'int4',
  'int8',
  'oid',
  'float4',
  'float8',
  'json',
  'jsonb',
  'uuid',
  'xml',
  'bytea',
  'time'
])
const WITHOUT_ARRAYS = new Set(['money', 'name', 'interval', 'varbit', 'xml', 'point'])

export interface BaseType {
  readonly name: string
  readonly modifier: number
  /** The values of an enum. */
  readonly labels: readonly string[] | null
  /** The digits after the point in the server's text of money. */
  readonly moneyDigits: number
}

/** Undefined for a type that Debezium omits. */
export function debeziumMapping(type: BaseType, modes: Modes): Mapping | undefined {
  const { name, modifier, labels } = type
  if (labels !== null)
    return { ...TEXT, schema: { ...named('STRING', 'data.Enum'), parameters: { allowed: labels.join() } } }
  if (AS_TEXT.has(name)) return TEXT
  if (AS_IN_OWN_FORMAT.has(name)) return builtInMapping(name, modifier, modes)
  if (Object.hasOwn(GEOMETRIC, name)) return GEOMETRIC[name]
  switch (name) {
    case 'numeric':
      return numericMapping(modifier, modes)
    case 'money':
      return moneyMapping(type.moneyDigits, modes)
    case 'date':
    case 'timestamp':
      return withInfinities(builtInMapping(name, modifier, modes))
    case 'timestamptz': {
      const digits = modifier < 0 ? 6 : modifier
      const parse = (text: string) =>
        toIso(text).replace(/\.\d+/, (fraction) => (digits === 0 ? '' : fraction.slice(0, digits + 1)))
      return { ...namedText('time.ZonedTimestamp'), parse, empty: '1970-01-01T00:00:00Z' }
    }
    case 'timetz':
      return { ...namedText('time.ZonedTime'), parse: utcTime, empty: '00:00:00Z' }
    case 'interval':
      return intervalMapping(modes)
    case 'bit':
    case 'varbit':
      return bitsMapping(modifier < 0 ? LENGTH_MAX : modifier)
    case 'hstore':
      return hstoreMapping(modes)
    case 'ltree':
      return namedText('data.Ltree')
    case 'tsvector':
      return namedText('data.Tsvector')
    case 'vector':
      return vectorMapping('Double', { schema: { type: 'FLOAT64' }, parse: Number })
    case 'halfvec':
      return vectorMapping('Float', builtInMapping('float4', -1, modes))
  }
  if (!modes.hasUnknownTypes) return undefined
  const bytes = builtInMapping('bytea', -1, modes)
  return { ...bytes, parse: (text) => bytes.parse(`\\x${Buffer.from(text).toString('hex')}`) }
}

export function debeziumArrayMapping(type: BaseType & { delimiter: string }, modes: Modes): Mapping | undefined {
  const element = WITHOUT_ARRAYS.has(type.name) ? undefined : debeziumMapping(type, modes)
  if (element === undefined) return undefined
  const array = arrayMapping(element, type.delimiter)
  const schema = type.labels === null ? array.schema : { ...array.schema, values: element.schema }
  return { ...array, schema, placeholder: arrayPlaceholder(type.name, element.schema) }
}

function arrayPlaceholder(name: string, { type }: Schema): Mapping['placeholder'] {
  if (name === 'int4' || name === 'int8') return (text) => [...new Int8Array(Buffer.from(text))]
  if (name === 'uuid') return (text) => [placeholderUuid(text)]
  if (name === 'bytea' && type === 'BYTES') return (text) => [Buffer.from(text)]
  return ['text', 'varchar', 'bpchar', 'json', 'jsonb'].includes(name) ? (text) => [text] : undefined
}

function numericMapping(modifier: number, modes: Modes): Mapping {
  const own = builtInMapping('numeric', modifier, modes)
  if (modes.decimal === 'string') {
    const special: Record<string, string> = {
      NaN: 'NAN',
      Infinity: 'POSITIVE_INFINITY',
      '-Infinity': 'NEGATIVE_INFINITY'
    }
    const scale = modifier < 0 ? 0 : Math.max(0, ((modifier - 4) << 21) >> 21)
    return { ...own, parse: (text) => special[text] ?? text, empty: scale === 0 ? '0' : `0.${'0'.repeat(scale)}` }
  }
  if (own.schema.name !== VARIABLE_DECIMAL) return own
  const schema = { ...own.schema, doc: 'Variable scaled decimal' }
  return { schema, parse: (text) => own.parse(withoutZeros(text)), empty: own.parse('0') }
}

/** The string contains the currency symbols and separators of the server's locale. */
function moneyMapping(digits: number, { decimal, moneyScale }: Modes): Mapping {
  const amount = (text: string): Decimal => {
    const divisor = 10n ** BigInt(digits)
    const rounded = (BigInt(text.replace(/\D/g, '')) * 10n ** BigInt(moneyScale) + divisor / 2n) / divisor
    return new Decimal(/[-(]/.test(text) ? -rounded : rounded, moneyScale)
  }
  if (decimal === 'precise') return { schema: decimalSchema(moneyScale), parse: amount }
  if (decimal === 'double') return { schema: { type: 'FLOAT64' }, parse: (text) => amount(text).toNumber() }
  return { ...TEXT, parse: (text) => amount(text).toString(), empty: amount('0').toString() }
}

function withInfinities(own: Mapping): Mapping {
  const counts = {
    'io.debezium.time.MicroTimestamp': INFINITE_MICROSECONDS,
    'io.debezium.time.Date': DEBEZIUM_INFINITE_DATES
  }[String(own.schema.name)]
  if (counts === undefined) return own
  return { ...own, parse: (text) => (counts.has(text) ? integer(counts.get(text) ?? 0n) : own.parse(text)) }
}

function utcTime(text: string): string {
  const [time, sign, zone] = text.split(/([+-])/)
  const offsetUs = parseTimeUs(`${zone}:0:0`) * (sign === '-' ? -1 : 1)
  const us = offsetUs === 0 ? parseTimeUs(time) : (parseTimeUs(time) - offsetUs + DAY_US) % DAY_US
  return `${withoutZeros(formatTimeUs(BigInt(us)))}Z`
}

function intervalMapping({ interval }: Modes): Mapping {
  const parts = (text: string): string[] =>
    (/^P(?:(.*?)Y)?(?:([^T]*?)M)?(?:(.*?)D)?T?(?:(.*?)H)?(?:(.*?)M)?(?:(.*?)S)?$/.exec(text) ?? invalid(text))
      .slice(1)
      .map((part) => part ?? '0')
  if (interval === 'string') {
    const parse = (text: string): string => {
      const [years, months, days, hours, minutes, seconds] = parts(text)
      return `P${years}Y${months}M${days}DT${hours}H${minutes}M${seconds}S`
    }
    return { ...namedText('time.Interval'), parse, empty: parse('PT0S') }
  }
  const unitsUs = [12n * MONTH_US, MONTH_US, BigInt(DAY_US), 3_600_000_000n, 60_000_000n]
  const parse = (text: string): ConnectValue => {
    const counts = parts(text)
    const secondsUs = BigInt(Math.round(Number(counts[5]) * 1e6))
    const us = unitsUs.reduce((sum, unit, i) => sum + unit * BigInt(counts[i]), secondsUs)
    return BigInt.asIntN(64, us) === us ? integer(us) : invalid(text)
  }
  return { schema: named('INT64', 'time.MicroDuration'), parse }
}

function invalid(interval: string): never {
  throw new DataError(`the interval ${interval} is out of range: set record.format=odradek`)
}

/** The last bit is the lowest bit of the first byte, and leading zeros are omitted. */
function bitsMapping(length: number): Mapping {
  if (length === 1) return { schema: { type: 'BOOLEAN' }, parse: (text) => text === '1' }
  const parse = (text: string): Buffer => {
    const hex = text.includes('1') ? BigInt(`0b${text}`).toString(16) : ''
    return Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex').reverse()
  }
  return { schema: { ...named('BYTES', 'data.Bits'), parameters: { length: String(length) } }, parse }
}

function hstoreMapping({ hstore }: Modes): Mapping {
  const unquote = (text: string): string => text.replace(/\\(.)/gs, '$1')
  const entries = (text: string): [string, string | null][] => {
    const pairs = text.matchAll(/"((?:[^"\\]|\\.)*)"=>(?:NULL|"((?:[^"\\]|\\.)*)")/gs)
    const values = new Map(pairs.map(([, key, value]) => [unquote(key), value === undefined ? null : unquote(value)]))
    return stringsInHashOrder([...values.keys()]).map((key) => [key, values.get(key) ?? null])
  }
  if (hstore === 'json') {
    const parse = (text: string) =>
      `{${entries(text).map((entry) => entry.map((part) => JSON.stringify(part)).join(':'))}}`
    return { ...namedText('data.Json'), parse, empty: '{}' }
  }
  return {
    schema: { type: 'MAP', keys: { type: 'STRING' }, values: { type: 'STRING', optional: true } },
    parse: (text) => Object.fromEntries(entries(text)),
    placeholder: (text) => ({ [text]: text })
  }
}

function vectorMapping(kind: string, element: Mapping): Mapping {
  return {
    schema: { ...named('ARRAY', `data.${kind}Vector`), values: element.schema },
    parse: (text) => text.slice(1, -1).split(',').map(element.parse)
  }
}
