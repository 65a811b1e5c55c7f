// Shapes as JSON, with a JSON Schema or without any.
import type { Datum, RecordFormat, Scalar, Shape } from './shapes.ts'
import { BOOLEANS, numbers } from './wire.ts'

const strings = (...texts: string[]): Scalar['values'] => texts.map((text) => [JSON.stringify(text), `text ${text}`])
const INTEGERS = numbers('0', '10', '1067', '9007199254740993', '-9223372036854775808')
const STRINGS = strings('', 'paid', '01067', '+4930123', '12E3', 'TRUE', 'NaN', '2024-01-02', 'Žluť 🧵')

const SCALARS: Readonly<Record<string, Scalar & { readonly schema: object }>> = {
  boolean: { schema: { type: 'boolean' }, values: BOOLEANS },
  integer: { schema: { type: 'integer' }, values: INTEGERS, changes: ['number'] },
  number: { schema: { type: 'number' }, values: numbers('2.5', '0.1', '10', '12345678.90', '1e300') },
  string: { schema: { type: 'string' }, values: STRINGS },
  state: {
    schema: { type: 'string', enum: ['NEW', 'PAID'] },
    values: strings('NEW', 'PAID'),
    changes: ['longerState', 'string']
  },
  longerState: { schema: { type: 'string', enum: ['LOST', 'NEW', 'PAID'] }, values: strings('LOST', 'PAID') },
  anything: { schema: {}, values: ['json {"a":[1,"01067"]}', 'json "01067"', 'json 2.5'] }
}

function schemaOf(shape: Shape): object {
  if (shape.kind === 'scalar') return SCALARS[shape.type].schema
  if (shape.kind === 'list') return { type: 'array', items: schemaOf(shape.item) }
  if (shape.kind === 'choice') return { oneOf: shape.fields.map((field) => schemaOf(field.shape)) }

  const properties = Object.fromEntries(shape.fields.map((field) => [field.name, schemaOf(field.shape)]))
  return { type: 'object', properties, additionalProperties: false }
}

/** With `hasNulls` a field without a value is written as null, and otherwise left out. */
function textOf(datum: Datum, hasNulls: boolean): string {
  if (datum === null || datum.kind === 'scalar') return datum?.given ?? 'null'
  if (datum.kind === 'list') return `[${datum.items.map((item) => textOf(item, hasNulls))}]`
  if (datum.kind === 'choice') return textOf(datum.members[0].datum, hasNulls)

  const members = datum.members.filter((member) => hasNulls || member.datum !== null)
  return `{${members.map((member) => `"${member.field.name}":${textOf(member.datum, hasNulls)}`)}}`
}

export const jsonSchema: RecordFormat = {
  name: 'JSON Schema',
  converter: 'JsonSchemaConverter',
  counter: 'integer',
  scalars: SCALARS,
  freeForm: ['anything'],
  branches: ['string', 'integer', 'boolean'],
  hasEmptyBranches: false,
  hasRenames: false,
  hasUnions: true,
  isNullable: () => true,
  registry: { schemaType: 'JSON', schema: (fields) => JSON.stringify(schemaOf({ kind: 'record', fields })) },
  encode: (datum) => Buffer.from(textOf(datum, false))
}

const PLAIN_SCALARS: Readonly<Record<string, Scalar>> = {
  ...Object.fromEntries(['boolean', 'integer', 'number', 'string'].map((type) => [type, SCALARS[type]])),
  manyDigits: { values: numbers('18446744073709551617', '12345678901234567.89', '1.000000000000000001', '2.5') }
}
const PLAIN = Object.keys(PLAIN_SCALARS)

/** Nothing keeps a field from taking any other type. */
export const plainJson: RecordFormat = {
  ...jsonSchema,
  name: 'plain JSON',
  converter: 'JsonConverter',
  scalars: Object.fromEntries(PLAIN.map((type) => [type, { ...PLAIN_SCALARS[type], changes: PLAIN }])),
  freeForm: [],
  registry: undefined,
  encode: (datum) => Buffer.from(textOf(datum, true))
}
