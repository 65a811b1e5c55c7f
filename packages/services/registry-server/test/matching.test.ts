// The fixture has the texts that Confluent's registry 8.3.1 stored for our requests, without and with `normalize`, and
// the GUIDs that release 0.8 gave to the same requests.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import type { SchemaRequest } from '../src/bodies.ts'
import { type Content, computeGuid, SCHEMA_TYPES, schemaKey } from '../src/records.ts'
import { lookUp, register } from '../src/registration.ts'
import { createSchemaCaches, Schemas } from '../src/schemas.ts'
import { State } from '../src/state.ts'
import fixture from './fixtures/stored-texts.json' with { type: 'json' }
import { int, record } from './support.ts'

const caches = createSchemaCaches()
await Promise.all(SCHEMA_TYPES.map((type) => caches.jobs.load(type)))

/** A subject whose versions have the ids 101, 102 and so on. */
function open(stored: readonly Content[], { matchConfluent = false, normalize = false } = {}) {
  const state = new State({ defaultLevel: 'NONE', matchConfluent })
  const rows = [
    ...Object.entries(fixture.referenced).map(([subject, each], at) => ({ ...each, subject, version: 1, id: at + 1 })),
    ...stored.map((each, at) => ({ ...each, subject: 's', version: at + 1, id: at + 101 }))
  ]
  for (const [offset, value] of rows.entries()) state.replay({ key: schemaKey(value), value }, offset)
  const candidate = (request: SchemaRequest) => {
    // Descriptors come from Python, which counts the entries of maps.
    const foldsMaps = normalize && request.schema.includes('{')
    return { state, schemas: new Schemas(partial({}), caches), subject: 's', request, normalize, foldsMaps }
  }
  const lookUpId = (request: SchemaRequest) => lookUp(candidate(request), { deleted: false })?.id
  const add = (request: SchemaRequest) => register(candidate(request)).response
  return { add, ids: (request: SchemaRequest) => ({ lookup: lookUpId(request), registration: add(request).id }) }
}

const both = (id: number) => ({ lookup: id, registration: id })
const proto = (body: string, head = '') => ({
  schemaType: 'PROTOBUF',
  schema: `syntax = "proto3";\n${head}\nmessage M {\n  ${body}\n}\n`
})

const recordings = fixture.recordings.flatMap(({ name, request, texts, ownGuids }) =>
  texts.flatMap((text, at) => {
    const label = at === 0 ? name : `${name}, normalized`
    return text === null ? [] : { name, label, request, text, normalize: at === 1, ownGuid: ownGuids?.[at] }
  })
)
const recording = (label: string) => recordings.find((each) => each.label === label) ?? assert.fail(label)

const INVALID = /duplicate number|JSON (empty enum|empty anyOf|unused definition|negative|ref sibling)/

test("with match.confluent, a request finds the text that Confluent's registry stored for it", () => {
  for (const { label, request, text, normalize } of recordings) {
    const subject = open([{ ...request, schema: text }], { matchConfluent: true, normalize })
    assert.deepEqual(subject.ids(request), both(101), label)
  }
})

test("with match.confluent, the stored text is Confluent's, unless that would change the schema's meaning", () => {
  const different = recordings.filter(
    ({ name, request, text, normalize }) =>
      !INVALID.test(name) && open([], { matchConfluent: true, normalize }).add(request).schema !== text
  )
  const losses = [
    ['PROTOBUF layout, normalized', 'PROTOBUF negative first, normalized'], // the default of an enum
    ['PROTOBUF repeated import', 'PROTOBUF repeated import, normalized'], // a weak import
    ['AVRO numbers, normalized', 'AVRO second branch defaults, normalized', 'AVRO odd properties, normalized'],
    ['', 'descriptor '].flatMap((kind) =>
      ['numbers', 'fractions'].map((x) => `PROTOBUF ${kind}proto2 ${x}, normalized`)
    ),
    ['group', 'groups'].flatMap((name) => [`PROTOBUF descriptor ${name}`, `PROTOBUF descriptor ${name}, normalized`]),
    // the indexes of nested messages
    ['maps', 'json names', 'with all json names', 'valid layout'].map(
      (name) => `PROTOBUF descriptor ${name}, normalized`
    )
  ]
  const layouts = [
    ['AVRO defaults', 'AVRO properties'].flatMap((name) => [name, `${name}, normalized`]), // keys that are integers
    ['PROTOBUF option numbers', 'PROTOBUF descriptor valid meta'] // an empty list, and the order within a map's entry
  ]
  assert.deepEqual(different.map(({ label }) => label).sort(), [...losses, ...layouts].flat().sort())
})

test('by default, a valid file is stored as in 0.8, and match.confluent still finds it', () => {
  for (const { name, label, request, normalize, ownGuid } of recordings) {
    const add = () => open([], { normalize }).add(request)
    if (INVALID.test(name)) {
      assert.throws(add, { errorCode: 42201 }, label)
      continue
    }
    const stored = add()
    if (ownGuid !== undefined) assert.equal(computeGuid(stored), ownGuid, label)
    assert.deepEqual(open([stored], { matchConfluent: true, normalize }).ids(request), both(101), label)
  }
})

test("by default, a request finds Confluent's text if only the layout differs", () => {
  for (const label of ['entries, normalized', 'descriptor field options', 'valid layout, normalized']) {
    const { request, text, normalize } = recording(`PROTOBUF ${label}`)
    assert.deepEqual(open([{ ...request, schema: text }], { normalize }).ids(request), both(101), label)
  }
})

test('by default, the first custom option of a descriptor creates a version, which lookups then prefer', () => {
  const { request, text } = recording('PROTOBUF descriptor valid own option')
  const without = { ...request, schema: text }
  assert.deepEqual(open([without]).ids(request), { lookup: 101, registration: 102 })
  const added = { ...open([without]).add(request), metadata: { properties: { owner: 'shop' } } }
  assert.match(added.schema, /\(a\.b\.tag\) = "x"/)
  assert.deepEqual(open([without, added]).ids(request), both(102))
})

test('among equivalent versions, a request gets the one with its own text', () => {
  const spellings = ['reserved 9, 10;', 'reserved 9;\n  reserved 10;'].map((body) => proto(body))
  const subject = open(spellings, { matchConfluent: true })
  for (const [at, { schema }] of spellings.entries())
    assert.deepEqual(subject.ids({ schemaType: 'PROTOBUF', schema: schema.replaceAll('\n', ' ') }), both(101 + at))
})

test('among equivalent versions, a request without its own text gets the latest', () => {
  const [first, second, third] = ['xyz', 'yzx', 'zxy'].map((order) => ({
    schema: record([int('a', Object.fromEntries([...order].map((name) => [name, 1])))])
  }))
  assert.deepEqual(open([first, second], { matchConfluent: true }).ids(third), both(102))
})

test('with match.confluent, the order of Avro properties and aliases does not matter', () => {
  const [first, second] = [
    { x: 1, y: { a: 1, b: 2 }, aliases: ['p', 'q'] },
    { y: { b: 2, a: 1 }, x: 1, aliases: ['q', 'p', 'p'] }
  ].map((more) => ({ schema: record([int('a', more)]) }))
  assert.deepEqual(open([first], { matchConfluent: true }).ids(second), both(101))
  assert.deepEqual(open([first]).ids(second), { lookup: undefined, registration: 102 })
})

test('with match.confluent, a normalized registration does not reuse a version in another order', () => {
  const request = { schemaType: 'JSON', schema: '{"type":"string","maxLength":1}' }
  assert.deepEqual(open([request], { normalize: true }).ids(request), both(101))
  const matching = open([request], { normalize: true, matchConfluent: true })
  assert.deepEqual(matching.ids(request), { lookup: 101, registration: 102 })
})

test('with match.confluent, a request may omit unneeded references, or repeat one if it is normalized', () => {
  const reference = { name: 'opts.proto', subject: 'opts.proto', version: 1 }
  const bare = proto('int32 a = 1;', '\nimport "opts.proto";\n')
  const linked = { ...bare, references: [reference] }
  assert.deepEqual(open([linked]).ids(bare), { lookup: 101, registration: 102 })
  assert.deepEqual(open([linked], { matchConfluent: true }).ids(bare), both(101))
  assert.deepEqual(open([bare, linked], { matchConfluent: true }).ids(bare), both(101))
  const repeated = { ...bare, references: [reference, reference] }
  assert.deepEqual(open([linked], { matchConfluent: true, normalize: true }).ids(repeated), both(101))
})

test('a definition may not be repeated with other content or inside itself, and a used type must exist', () => {
  const inner = (...fields: object[]) => ({ type: 'record', name: 'I', fields })
  const pair = (a: unknown, b: unknown) => ({
    schema: record([
      { name: 'a', type: a },
      { name: 'b', type: b }
    ])
  })
  const chain = Array.from({ length: 300 }, (_, at) =>
    JSON.parse(record([{ name: 'a', type: `T${at + 1}` }], `T${at}`))
  )
  for (const [request, message] of [
    [pair(inner(int('a')), inner(int('b'))), /I is defined twice/],
    [pair(inner(int('a')), inner(int('a', { default: 1 }))), /I is defined twice/],
    [pair(inner(), { ...inner(), owner: 'x' }), /I is defined twice/],
    [{ schema: JSON.stringify(inner({ name: 'i', type: inner() })) }, /I is defined twice/],
    [pair('J', inner()), /J is not defined/],
    [{ schema: JSON.stringify(chain) }, /nested deeper/],
    [proto('m.Money a = 1;', 'import "money.proto";'), /money.proto, which is not among its references/],
    [proto('google.type.Nothing a = 1;'), /Nothing is not defined/]
  ] as const)
    assert.throws(() => open([]).add(request), { errorCode: 42201, message })
})
