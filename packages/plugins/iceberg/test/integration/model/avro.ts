// Shapes as Avro. Each field is a union with null, and has null as its default.
import assert from 'node:assert/strict'
import type { Datum, Field, RecordFormat, Scalar, Shape } from './shapes.ts'
import { BOOLEANS, BYTES, DOUBLES, FLOATS, float, INTS, LONGS, TEXTS, zigzag } from './wire.ts'

interface AvroScalar extends Scalar {
  /** Gets a name that no other type has. */
  readonly schema?: (name: string) => object
  readonly write: (given: string) => Buffer
}

const long = (given: string | number): Buffer => zigzag(BigInt(given))
const sized = (bytes: Buffer): Buffer => Buffer.concat([long(bytes.length), bytes])
const text = (given: string): Buffer => sized(Buffer.from(given))
const hex = (given: string): Buffer => sized(Buffer.from(given, 'hex'))

function logical(type: string, logicalType: string, values: Scalar['values'], changes?: string[]): AvroScalar {
  return { schema: () => ({ type, logicalType }), write: long, values, changes }
}

function decimal(precision: number, scale: number, values: Scalar['values'], changes?: string[]): AvroScalar {
  return { schema: () => ({ type: 'bytes', logicalType: 'decimal', precision, scale }), write: hex, values, changes }
}

function enumeration(symbols: string[], changes?: string[]): AvroScalar {
  const values = symbols.map((symbol, i) => [String(i), `text ${symbol}`] as const)
  return { schema: (name) => ({ type: 'enum', name, symbols }), write: long, values, changes }
}

const SCALARS: Readonly<Record<string, AvroScalar>> = {
  boolean: { write: (given) => Buffer.of(Number(given === 'true')), values: BOOLEANS },
  int: { write: long, values: INTS, changes: ['long', 'float', 'double', 'date'] },
  long: { write: long, values: LONGS, changes: ['float', 'double', 'timestampMs'] },
  float: { write: (given) => float(given, 4), values: FLOATS, changes: ['double'] },
  double: { write: (given) => float(given, 8), values: DOUBLES },
  string: { write: text, values: TEXTS, changes: ['bytes', 'uuid'] },
  bytes: { write: hex, values: BYTES, changes: ['string', 'price'] },
  uuid: {
    schema: () => ({ type: 'string', logicalType: 'uuid' }),
    write: text,
    values: ['text 123e4567-e89b-12d3-a456-426614174000'],
    changes: ['string']
  },
  state: enumeration(['NEW', 'PAID'], ['longerState']),
  longerState: enumeration(['LOST', 'NEW', 'PAID']),
  price: decimal(
    10,
    2,
    [
      ['03de', 'number 9.9'],
      ['ff', 'number -0.01']
    ],
    ['finerPrice', 'bytes']
  ),
  finerPrice: decimal(14, 4, [['63d3', 'number 2.5555']]),
  date: logical('int', 'date', ['date 19782', 'date -1'], ['int', 'timestampMs']),
  timeMs: logical('int', 'time-millis', [['36000001', 'time 36000001000']], ['timeUs']),
  timeUs: logical('long', 'time-micros', ['time 86399999999']),
  timestampMs: logical(
    'long',
    'timestamp-millis',
    [
      ['1709200800123', 'timestamp 1709200800123000'],
      ['-1', 'timestamp -1000']
    ],
    ['timestampUs', 'long']
  ),
  timestampUs: logical('long', 'timestamp-micros', ['timestamp 1709200800123456', 'timestamp -1'], ['timestampMs'])
}

const branchesOf = (field: Field): readonly Field[] => (field.shape.kind === 'choice' ? field.shape.fields : [field])

function typeOf(shape: Shape, name: string): unknown {
  if (shape.kind === 'scalar') return SCALARS[shape.type].schema?.(name) ?? shape.type
  if (shape.kind === 'list') return { type: 'array', items: typeOf(shape.item, name) }

  const fields = shape.fields.map((field) => ({
    name: field.name,
    aliases: field.names.filter((former) => former !== field.name),
    type: ['null', ...branchesOf(field).map((branch) => typeOf(branch.shape, `F${branch.number}`))],
    default: null
  }))
  return { type: 'record', name, fields }
}

function encode(datum: Datum): Buffer {
  assert.ok(datum !== null)
  if (datum.kind === 'scalar') return SCALARS[datum.type].write(datum.given)
  if (datum.kind === 'list') {
    const block = datum.items.length === 0 ? [] : [long(datum.items.length), ...datum.items.map(encode)]
    return Buffer.concat([...block, long(0)])
  }

  const members = datum.members.flatMap(({ field, datum: value }) => {
    if (value === null) return [long(0)]
    const chosen = value.kind === 'choice' ? value.members[0] : { field, datum: value }
    return [long(1 + branchesOf(field).indexOf(chosen.field)), encode(chosen.datum)]
  })
  return Buffer.concat(members)
}

export const avro: RecordFormat = {
  name: 'Avro',
  converter: 'AvroConverter',
  counter: 'int',
  scalars: SCALARS,
  freeForm: [],
  branches: ['string', 'long', 'boolean'],
  hasEmptyBranches: true,
  hasRenames: true,
  hasUnions: true,
  isNullable: () => true,
  registry: { schemaType: 'AVRO', schema: (fields) => JSON.stringify(typeOf({ kind: 'record', fields }, 'Row')) },
  encode
}
