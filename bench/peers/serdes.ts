// The worker of the serdes' rows: it converts orders to bytes and back. `load.topic` names the format.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type Order, pickOrder } from './orders.ts'
import { load, loadModule, serve } from './worker.ts'

interface Codec {
  write(value: Order): unknown
  read(bytes: Buffer): unknown
}

interface PeerRegistry {
  encode(id: number, value: Order): Promise<Buffer>
  decode(bytes: Buffer): Promise<unknown>
}

const ROUND_MS = 100
const { topic = '', registryUrl: url = '', party } = load

const record = (name: string, fields: object) => ({
  type: 'record',
  name,
  namespace: 'shop',
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, type }))
})
const AVRO = record('Order', {
  id: 'string',
  customer: 'string',
  createdAt: 'long',
  status: 'string',
  cents: 'int',
  email: ['null', 'string'],
  address: record('Address', { street: 'string', city: 'string', zip: 'string', country: 'string' }),
  items: { type: 'array', items: record('Item', { sku: 'string', name: 'string', quantity: 'int', cents: 'int' }) }
})

const PROTOBUF = `syntax = "proto3"; package shop;
message Order {
  string id = 1; string customer = 2; int64 createdAt = 3; string status = 4; int32 cents = 5; string email = 6;
  Address address = 7; repeated Item items = 8;
}
message Address { string street = 1; string city = 2; string zip = 3; string country = 4; }
message Item { string sku = 1; string name = 2; int32 quantity = 3; int32 cents = 4; }`

function describeJson(value: unknown): object {
  if (Array.isArray(value)) return { type: 'array', items: describeJson(value[0]) }
  if (typeof value !== 'object' || value === null) return { type: typeof value === 'number' ? 'integer' : 'string' }
  const properties = Object.fromEntries(Object.entries(value).map(([name, each]) => [name, describeJson(each)]))
  return { type: 'object', properties, required: Object.keys(value) }
}

const SCHEMAS: Record<string, { schemaType: string; schema: string }> = {
  avro: { schemaType: 'AVRO', schema: JSON.stringify(AVRO) },
  protobuf: { schemaType: 'PROTOBUF', schema: PROTOBUF },
  jsonSchema: { schemaType: 'JSON', schema: JSON.stringify(describeJson(pickOrder(0))) }
}

async function openPeer(): Promise<Codec> {
  if (topic === 'json') {
    return { write: (value) => Buffer.from(JSON.stringify(value)), read: (bytes) => JSON.parse(bytes.toString()) }
  }
  type Library = { SchemaRegistry: new (options: object) => PeerRegistry }
  const library = loadModule<Library>('@kafkajs/confluent-schema-registry', load.peerFolder)
  const registry = new library.SchemaRegistry({ host: url })
  const response = await fetch(`${url}/subjects/peer/versions`, {
    method: 'POST',
    body: JSON.stringify(SCHEMAS[topic])
  })
  const { id } = (await response.json()) as { id: number }
  return { write: (value) => registry.encode(id, value), read: (bytes) => registry.decode(bytes) }
}

async function openOdradek(folder: string): Promise<Codec> {
  type Library = typeof import('@odradek/schema-registry')
  const library = loadModule<Library>('@odradek/schema-registry', join(folder, '../schema-registry'))
  const serde =
    topic === 'json'
      ? loadModule<typeof import('odradek')>('odradek').json<Order>()
      : await library[topic as 'avro']<Order>({
          registry: new library.SchemaRegistry({ url }),
          topic,
          schema: SCHEMAS[topic].schema
        })
  await serde.prepareWriting?.()
  return {
    write(value) {
      const written = serde.serialize(value, topic)
      return typeof written === 'string' ? Buffer.from(written) : written
    },
    read: (bytes) => serde.deserialize(bytes, topic)
  }
}

const codec = await (party.package === undefined ? openPeer() : openOdradek(party.package))
let values = Array.from({ length: 1024 }, (_, index) => pickOrder(index))
let encoded: Buffer[] = []
if (topic === 'json') {
  // Each party writes what it has read: Odradek the exact integer, and plain JSON the nearest double.
  const addUser = (order: Order, index: number) =>
    `${JSON.stringify(order).slice(0, -1)},"user":${2n ** 60n + BigInt(index)}}`
  encoded = values.map((order, index) => Buffer.from(addUser(order, index)))
  values = encoded.map((bytes) => codec.read(bytes) as Order)
  if (party.package !== undefined) assert.equal(`${Buffer.from(codec.write(values[5]) as Buffer)}`, `${encoded[5]}`)
} else {
  for (const value of values) encoded.push(Buffer.from((await codec.write(value)) as Buffer))
}
assert.equal(((await codec.read(encoded[5])) as Order).items[0].sku, pickOrder(5).items[0].sku)

await serve(async function* (name) {
  yield
  let count = 0
  for (const endMs = performance.now() + ROUND_MS; performance.now() < endMs; count += values.length) {
    for (let index = 0; index < values.length; index++) {
      const result = name === 'write' ? codec.write(values[index]) : codec.read(encoded[index])
      if (result instanceof Promise) await result
    }
  }
  yield { count }
})
