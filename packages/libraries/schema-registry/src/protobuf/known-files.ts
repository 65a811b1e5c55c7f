// The files that are built into Confluent's registry. Its serializers omit them from a schema's references.
import protobufjs from 'protobufjs'
import apiFile from 'protobufjs/google/protobuf/api.json' with { type: 'json' }
import descriptorFile from 'protobufjs/google/protobuf/descriptor.json' with { type: 'json' }
import contextFile from 'protobufjs/google/protobuf/source_context.json' with { type: 'json' }
import typeFile from 'protobufjs/google/protobuf/type.json' with { type: 'json' }

/** Fields are numbered in their order, from 1. */
const fields = (list: string): string =>
  list
    .split(', ')
    .map((field, index) => `${field} = ${index + 1};`)
    .join(' ')
const message = (name: string, list: string): string => `message ${name} { ${fields(list)} }`
const enumeration = (name: string, values: string): string =>
  `enum ${name} { ${values
    .split(' ')
    .map((value, index) => `${value} = ${index};`)
    .join(' ')} }`
const imports = (name: string): string => `import "google/protobuf/${name}.proto";`

const GOOGLE_TYPES: Readonly<Record<string, string>> = {
  calendar_period: enumeration(
    'CalendarPeriod',
    'CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR'
  ),
  color: imports('wrappers') + message('Color', 'float red, float green, float blue, google.protobuf.FloatValue alpha'),
  date: message('Date', 'int32 year, int32 month, int32 day'),
  datetime: `${imports('duration')} message DateTime {
    ${fields('int32 year, int32 month, int32 day, int32 hours, int32 minutes, int32 seconds, int32 nanos')}
    oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }
  } ${message('TimeZone', 'string id, string version')}`,
  dayofweek: enumeration(
    'DayOfWeek',
    'DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY'
  ),
  decimal: message('Decimal', 'string value'),
  expr: message('Expr', 'string expression, string title, string description, string location'),
  fraction: message('Fraction', 'int64 numerator, int64 denominator'),
  interval:
    imports('timestamp') +
    message('Interval', 'google.protobuf.Timestamp start_time, google.protobuf.Timestamp end_time'),
  latlng: message('LatLng', 'double latitude, double longitude'),
  localized_text: message('LocalizedText', 'string text, string language_code'),
  money: message('Money', 'string currency_code, int64 units, int32 nanos'),
  month: enumeration(
    'Month',
    'MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER'
  ),
  phone_number: `message PhoneNumber {
    ${message('ShortCode', 'string region_code, string number')}
    oneof kind { ${fields('string e164_number, ShortCode short_code')} }
    string extension = 3;
  }`,
  postal_address: message(
    'PostalAddress',
    'int32 revision, string region_code, string language_code, string postal_code, string sorting_code, ' +
      'string administrative_area, string locality, string sublocality, repeated string address_lines, ' +
      'repeated string recipients, string organization'
  ),
  quaternion: message('Quaternion', 'double x, double y, double z, double w'),
  timeofday: message('TimeOfDay', 'int32 hours, int32 minutes, int32 seconds, int32 nanos')
}

const snakeCase = (name: string): string => name.replace(/\B[A-Z]/g, '_$&').toLowerCase()
const META_OPTIONS = ['File', 'Message', 'Field', 'Enum', 'EnumValue'].map(
  (kind) => `extend google.protobuf.${kind}Options { Meta ${snakeCase(kind)}_meta = 1088; }`
)

const TEXTS = new Map([
  ...Object.entries(GOOGLE_TYPES).map(
    ([name, text]) => [`google/type/${name}.proto`, `package google.type; ${text}`] as const
  ),
  [
    'confluent/meta.proto',
    `package confluent; ${META_OPTIONS.join(' ')}
    ${message('Meta', 'string doc, map<string,string> params, repeated string tags, repeated Rule rules')}
    ${message('Rule', 'string name, string doc, string expr, string sql')}`
  ],
  [
    'confluent/type/decimal.proto',
    `package confluent.type; ${message('Decimal', 'bytes value, uint32 precision, int32 scale')}`
  ],
  ['confluent/type/variant.proto', `package confluent.type; ${message('Variant', 'bytes metadata, bytes value')}`]
])
/** protobufjs has these in separate files. */
const SEPARATE = new Map(
  Object.entries({ api: apiFile, descriptor: descriptorFile, source_context: contextFile, type: typeFile }).map(
    ([name, file]) => [`google/protobuf/${name}.proto`, file as protobufjs.INamespace]
  )
)

export const knownFileNames = (): string[] => [
  ...Object.keys(protobufjs.common).filter((name) => name.endsWith('.proto')),
  // api.proto includes the types of type.proto, so it comes last.
  ...[...SEPARATE.keys()].reverse(),
  ...TEXTS.keys()
]

/** The text of a file that is not part of Protobuf itself. */
export function knownText(name: string): string | undefined {
  const text = TEXTS.get(name)
  return text === undefined ? undefined : `syntax = "proto3"; ${text}`
}

type Types = Record<string, protobufjs.AnyNestedObject>

function wellKnownTypes(name: string): Types | undefined {
  if (!name.startsWith('google/protobuf/')) return undefined
  const file = SEPARATE.get(name) ?? protobufjs.common.get(name)
  const { nested: types } =
    ((file?.nested?.google as protobufjs.INamespace | undefined)?.nested?.protobuf as protobufjs.INamespace) ?? {}
  // The file of protobufjs lacks an import of this one.
  return name.endsWith('/api.proto') ? { ...types, ...wellKnownTypes('google/protobuf/type.proto') } : types
}

/** .proto source with the names, numbers and types in a file of `google/protobuf`. */
export function wellKnownOutline(name: string): string | undefined {
  const outline = (types: Types = {}): string[] =>
    Object.entries(types).flatMap(([own, json]) => {
      const { values, fields = {}, nested } = json as Partial<protobufjs.IType & protobufjs.IEnum>
      if (values) return [`enum ${own} {`, ...Object.entries(values).map(([key, id]) => `${key} = ${id};`), '}']
      const lines = Object.entries(fields).map(([key, field]) => {
        const type =
          'keyType' in field ? `map<${field.keyType}, ${field.type}>` : `${field.rule ?? 'optional'} ${field.type}`
        return `${type} ${snakeCase(key)} = ${field.id};`
      })
      return [`message ${own} {`, ...lines, ...outline(nested), '}']
    })
  const types = wellKnownTypes(name)
  return types && `package google.protobuf; ${outline(types).join(' ')}`
}

/** Adds a file of `google/protobuf`; false when there is none of this name. */
export function addWellKnown(root: protobufjs.Root, name: string): boolean {
  const types = wellKnownTypes(name)
  if (types === undefined) return false
  // The separate files include their imports.
  const scope = root.define('google.protobuf')
  scope.addJSON(Object.fromEntries(Object.entries(types).filter(([type]) => scope.get(type) === null)))
  return true
}
