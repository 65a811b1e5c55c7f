// Shapes as Protobuf 3. Each field of a record is written, also with the value zero.
import assert from 'node:assert/strict'
import type { Field, Member, RecordFormat, Scalar, Shape } from './shapes.ts'
import { BOOLEANS, BYTES, DOUBLES, FLOATS, float, INTS, LONGS, numbers, TEXTS, varint, zigzag } from './wire.ts'

interface ProtobufScalar extends Scalar {
  readonly wireType: number
  readonly write: (given: string) => Buffer
}

const SIZED = 2
const sized = (bytes: Buffer): Buffer => Buffer.concat([varint(BigInt(bytes.length)), bytes])
const whole = { wireType: 0, write: (given: string) => varint(BigInt(given)) }
const signed = { wireType: 0, write: (given: string) => zigzag(BigInt(given)) }
const hex = { wireType: SIZED, write: (given: string) => sized(Buffer.from(given, 'hex')) }

const SCALARS: Readonly<Record<string, ProtobufScalar>> = {
  bool: { wireType: 0, write: (given) => Buffer.of(Number(given === 'true')), values: BOOLEANS, changes: ['int32'] },
  int32: { ...whole, values: INTS, changes: ['int64', 'uint32', 'State', 'bool'] },
  int64: { ...whole, values: LONGS, changes: ['int32', 'uint64'] },
  uint32: { ...whole, values: numbers('0', '4294967295'), changes: ['uint64', 'int32'] },
  uint64: { ...whole, values: numbers('7', '9223372036854775807', '18446744073709551614'), changes: ['int64'] },
  sint32: { ...signed, values: INTS, changes: ['sint64'] },
  sint64: { ...signed, values: LONGS },
  float: { wireType: 5, write: (given) => float(given, 4), values: FLOATS },
  double: { wireType: 1, write: (given) => float(given, 8), values: DOUBLES },
  string: { wireType: SIZED, write: (given) => sized(Buffer.from(given)), values: TEXTS, changes: ['bytes'] },
  bytes: { ...hex, values: BYTES, changes: ['string'] },
  State: {
    ...whole,
    values: [
      ['0', 'text NEW'],
      ['1', 'text PAID']
    ],
    changes: ['int32']
  },
  'google.protobuf.Timestamp': {
    ...hex,
    values: [
      ['080110c0843d', 'timestamp 1001000'],
      ['', 'timestamp 0']
    ]
  },
  'google.protobuf.Struct': {
    ...hex,
    values: [
      ['0a0c0a016112071a053031303637', 'json {"a":"01067"}'],
      ['', 'json {}']
    ]
  }
}

function message(name: string, fields: readonly Field[]): string {
  const nested: string[] = []
  const typeOf = (shape: Shape, field: Field): string => {
    if (shape.kind === 'scalar') return shape.type
    if (shape.kind === 'list') return `repeated ${typeOf(shape.item, field)}`
    nested.push(message(`F${field.number}`, shape.fields))
    return `F${field.number}`
  }
  const declare = (field: Field): string =>
    field.shape.kind === 'choice'
      ? `oneof ${field.name} { ${field.shape.fields.map(declare).join(' ')} }`
      : `${typeOf(field.shape, field)} ${field.name} = ${field.number};`
  return `message ${name} { ${[...fields.map(declare), ...nested].join(' ')} }`
}

function schema(fields: readonly Field[]): string {
  const row = message('Row', fields)
  const imports = ['Timestamp', 'Struct']
    .filter((name) => row.includes(name))
    .map((name) => `import "google/protobuf/${name.toLowerCase()}.proto";`)
  return ['syntax = "proto3";', ...imports, row, 'enum State { NEW = 0; PAID = 1; }'].join(' ')
}

function encodeField({ field, datum }: Member): Buffer[] {
  if (datum === null) return []
  const tag = (wireType: number): Buffer => varint(BigInt(field.number * 8 + wireType))
  if (datum.kind === 'scalar') return [tag(SCALARS[datum.type].wireType), SCALARS[datum.type].write(datum.given)]
  if (datum.kind === 'list') return datum.items.flatMap((item) => encodeField({ field, datum: item }))

  const members = datum.members.flatMap(encodeField)
  return datum.kind === 'choice' ? members : [tag(SIZED), sized(Buffer.concat(members))]
}

export const protobuf: RecordFormat = {
  name: 'Protobuf',
  converter: 'ProtobufConverter',
  counter: 'int32',
  scalars: SCALARS,
  freeForm: ['google.protobuf.Struct'],
  branches: ['string', 'int64', 'bool'],
  hasEmptyBranches: true,
  hasRenames: true,
  hasNumbers: true,
  hasUnions: false,
  isNullable: ({ kind }) => kind === 'record' || kind === 'choice',
  registry: { schemaType: 'PROTOBUF', schema },
  encode(datum) {
    assert.ok(datum?.kind === 'record')
    // The zero chooses the first message of the schema.
    return Buffer.concat([Buffer.of(0), ...datum.members.flatMap(encodeField)])
  }
}
