// What is printed can be sent again. The libraries write seeded values of seeded schemas, and the bytes must come back.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import { testSeeds } from '@odradek/testkit'
import avsc from 'avsc'
import protobufjs from 'protobufjs'
import type { SchemaType } from '../src/index.ts'
import { jsonMapping } from '../src/json-records.ts'
import { encodeFile, ProtobufModel } from '../src/protobuf/index.ts'

/** Texts that look like values of other types, and like names of branches. */
const TEXTS = ['', 'A', 'NaN', '1250', 'BOI=', '2024-08-13', 'string', 'long', 'map', 'ž"\n🧵']
const FLOATS = [0, -0, 1, 0.5, 2 ** 70, Number.NaN, -Infinity]

const whole = (random: Prng, bits: number) =>
  BigInt.asIntN(random.pick([bits, random.between(1, bits)]), random.bytes(8).readBigInt64BE())
const some = <T>(random: Prng, make: (at: number) => T): T[] =>
  Array.from({ length: random.below(4) }, (_, at) => make(at))

function assertRoundTrips(schemaType: SchemaType, schema: string, write: () => Buffer, seed: number): void {
  const forms = (['logical', 'java'] as const).map((form) => jsonMapping({ schemaType, schema, imports: [] }, { form }))
  for (let round = 0; round < 8; round++) {
    const { print, encode } = forms[round < 6 ? 0 : 1]
    const bytes = write()
    const text = print(bytes)
    assert.deepEqual(Buffer.concat(encode(text)), bytes, `seed ${seed}: ${text} of ${schema}`)
  }
}

type Sample = { readonly type: unknown; readonly branch: string; value(): unknown }

function avroSample(random: Prng, depth: number): Sample {
  const name = `N${random.uint32()}`
  const inner = () => avroSample(random, depth - 1)
  const sample = (type: string, value: () => unknown, more: object = {}): Sample => ({
    type: { type, ...more },
    branch: 'name' in more ? name : type,
    value
  })
  const logical = (...names: string[]) => ({
    logicalType: random.pick([undefined, ...names]),
    precision: 40,
    scale: random.below(5)
  })
  const leaves = [
    () => sample('null', () => null),
    () => sample('boolean', () => random.chance(0.5)),
    () => sample('int', () => Number(whole(random, 32)), logical('date', 'time-millis')),
    () =>
      sample(
        'long',
        () => whole(random, 64),
        logical('time-micros', 'timestamp-millis', 'timestamp-nanos', 'local-timestamp-micros')
      ),
    () => sample(random.pick(['float', 'double']), () => random.pick(FLOATS)),
    () => sample('string', () => random.pick(TEXTS)),
    () => sample('enum', () => random.pick(['A', 'NaN']), { name, symbols: ['A', 'NaN'] }),
    () =>
      sample('bytes', () => Buffer.of(random.between(1, 254), ...random.bytes(random.below(10))), logical('decimal')),
    () => sample('fixed', () => random.bytes(16), { name, size: 16, ...logical('decimal', 'uuid') })
  ]
  if (depth === 0 || random.chance(0.3)) return random.pick(leaves)()
  const [item, ...others] = [inner(), ...some(random, inner)]
  const fields = others.map(({ type }, at) => ({ name: ['string', 'long', 'c'][at], type }))
  const branches = [
    ...new Map([random.pick(leaves)(), item, ...others].map((each) => [each.branch, each])).values()
  ].filter(({ branch }) => branch !== '')
  const wrap = ({ branch, value }: Sample) => (branch === 'null' ? null : { [branch]: value() })
  const union = { type: branches.map(({ type }) => type), branch: '', value: () => wrap(random.pick(branches)) }
  return random.pick([
    union,
    union,
    sample('array', () => some(random, item.value), { items: item.type }),
    sample('map', () => Object.fromEntries(some(random, () => [random.pick(TEXTS), item.value()])), {
      values: item.type
    }),
    sample('record', () => Object.fromEntries(fields.map(({ name }, at) => [name, others[at].value()])), {
      name,
      fields
    })
  ])
}

test('an Avro record that is printed and sent again has the same bytes', () => {
  const long = avsc.types.LongType.__with({
    toBuffer: (value: bigint) => Buffer.from(BigInt64Array.of(value).buffer),
    isValid: () => true,
    fromBuffer: assert.fail,
    fromJSON: assert.fail,
    toJSON: assert.fail,
    compare: assert.fail
  })
  const typeHook = (schema: unknown) => ((schema as { type: string }).type === 'long' ? long : undefined)
  for (const seed of testSeeds(200)) {
    const { type, value } = avroSample(createPrng(seed), 2)
    const schema = JSON.stringify({ type: 'array', items: type })
    const writer = avsc.Type.forSchema(JSON.parse(schema), { wrapUnions: true, typeHook })
    assertRoundTrips('AVRO', schema, () => writer.toBuffer([value()]), seed)
  }
})

const protobufValues = (random: Prng): Record<string, () => unknown> => ({
  bool: () => random.chance(0.5),
  sint32: () => Number(whole(random, 32)),
  int64: () => String(whole(random, 64)),
  fixed64: () => String(BigInt.asUintN(64, whole(random, 64))),
  string: () => random.pick(TEXTS),
  double: () => random.pick(FLOATS),
  bytes: () => random.bytes(random.below(4)),
  E: () => random.below(3),
  M: () => ({}),
  'google.protobuf.Timestamp': () => ({ seconds: String(whole(random, 40)), nanos: random.below(1e9) }),
  'google.protobuf.Duration': () => ({ seconds: String(whole(random, 20)), nanos: random.below(1e9) }),
  'google.protobuf.Int64Value': () => ({ value: String(whole(random, 64)) }),
  'google.protobuf.Any': () => ({ type_url: 't/Unknown', value: random.bytes(2) }),
  'google.protobuf.Value': () =>
    random.pick([{ nullValue: 0 }, { numberValue: 2 ** 60 }, { structValue: { fields: { a: { stringValue: '' } } } }])
})

test('a Protobuf record that is printed and sent again has the same bytes, by its text and by its descriptor', () => {
  const imports = ['timestamp', 'duration', 'wrappers', 'any', 'struct'].map((name) => `google/protobuf/${name}.proto`)
  for (const seed of testSeeds(10)) {
    const random = createPrng(seed)
    const values = protobufValues(random)
    const fields = Object.entries(values).map(([type, value], at) => {
      const tail = `f_${at} = ${at + 1};`
      const key = random.pick(Object.keys(values).slice(0, 5))
      return random.pick<[string, () => unknown]>([
        [`${type} ${tail}`, value],
        [`optional ${type} ${tail}`, value],
        [`oneof o${at} { ${type} ${tail} }`, value],
        [`repeated ${type} ${tail}`, () => some(random, value)],
        [`map<${key}, ${type}> ${tail}`, () => ({ [String(values[key]())]: value() })]
      ])
    })
    const schema = `syntax = "proto3"; ${imports.map((name) => `import "${name}";`).join('')}
      message M { ${fields.map(([text]) => text).join(' ')} } enum E { A = 0; B = 1; }`
    const { root } = protobufjs.parse(schema)
    for (const name of imports) root.addJSON(protobufjs.common.get(name)?.nested ?? {})
    const type = root.resolveAll().lookupType('M')
    const message = () =>
      Object.fromEntries(fields.flatMap(([, value], at) => (random.chance(0.7) ? [[`f_${at}`, value()]] : [])))
    const write = () => Buffer.concat([Buffer.of(0), type.encode(type.fromObject(message())).finish()])
    const model = new ProtobufModel({ schema, imports: [] })
    assertRoundTrips('PROTOBUF', seed % 2 === 0 ? schema : encodeFile(model.file, model), write, seed)
  }
})
