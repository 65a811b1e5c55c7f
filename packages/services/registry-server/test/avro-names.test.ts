import assert from 'node:assert/strict'
import { test } from 'node:test'
import { avro, SchemaRegistry } from '@odradek/schema-registry'
import { parse } from '../src/formats/avro.ts'

const record = (name: string, ...fields: object[]) => ({ type: 'record', name, fields })
const validate = (schema: object) => parse(JSON.stringify(schema), []).validate()

function createSerde(schema: object) {
  const stored = { id: 1, version: 1, subject: 's-value', schema: JSON.stringify(schema) }
  const respond = async (url: unknown, init?: RequestInit) =>
    Response.json(init?.method === 'GET' && /versions(\?|$)/.test(String(url)) ? [1] : stored)
  const registry = new SchemaRegistry({ url: 'http://localhost', fetch: respond })
  return avro<Record<string, unknown>>({ registry, topic: 's', schema: stored.schema })
}

test("the registry accepts exactly the names that Java's Avro accepts", () => {
  const uses = (name: string) => [
    record(name),
    record(`${name}.R`),
    record('R', { name, type: 'int' }),
    { type: 'enum', name: 'E', symbols: [name], default: name }
  ]
  for (const schema of ['이름', 'größe', '_٣', '_0x61'].flatMap(uses)) validate(schema)
  for (const schema of ['a-b', '1a', '٣a', 'größe!', 'e\u0301', '𠮷'].flatMap(uses))
    assert.throws(() => validate(schema), /invalid/, JSON.stringify(schema))
})

test('records with such names are encoded and decoded, also in the branches of a union', async () => {
  const color = { type: 'enum', name: 'Färbung', symbols: ['rot', 'grün'] }
  const branches = [record('사람', { name: '이름', type: 'string' }), record('회사', { name: 'größe', type: color })]
  const schema = record('가게.주문', { name: '고객', type: { type: 'array', items: branches } })
  validate(schema)

  const serde = await createSerde(schema)
  const value = { 고객: [{ '가게.사람': { 이름: 'a' } }, { '가게.회사': { größe: 'grün' } }] }
  const bytes = Buffer.from(serde.serialize(value, 's') ?? '')
  assert.deepEqual([...bytes.subarray(5)], [4, 0, 2, 97, 2, 2, 0])
  await serde.load(bytes)
  assert.deepEqual(serde.deserialize(bytes, 's'), value)
})

test('a union branch is rejected under a key that is not its name', async () => {
  const branches = ['Größe', 'Farbe'].map((name) => record(`shop.${name}`, { name: 'n', type: 'int' }))
  const serde = await createSerde(record('Item', { name: 'detail', type: branches }))
  assert.ok(serde.serialize({ detail: { 'shop.Größe': { n: 1 } } }, 's'))
  assert.throws(() => serde.serialize({ detail: { 'shop.Gr__e': { n: 1 } } }, 's'), /does not fit.*Gr__e/)
})
