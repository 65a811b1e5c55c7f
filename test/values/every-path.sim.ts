// Sends generated values through every path, with and without a schema. Each value arrives as the manual's table says,
// or is refused before anything is written.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect, isDeepStrictEqual } from 'node:util'
import { createPrng } from '@odradek/base'
import { json, type Serde, string, topic } from '@odradek/client'
import { type Connector, type GivenRecord, Plugins, writeTo } from '@odradek/connect'
import { fileSink } from '@odradek/connectors'
import { listSchedules } from '@odradek/operations/queues'
import { Kafka } from '@odradek/queue'
import { avro, jsonSchema, protobuf, SchemaRegistry } from '@odradek/schema-registry'
import { StreamsBuilder, TopologyTestDriver } from '@odradek/streams'
import { testSeeds } from '@odradek/testkit'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import type { World } from '@odradek/world'
import { MessageWriter } from '../../packages/libraries/outbox/src/messages.ts'
import { Tables } from '../../packages/libraries/outbox/src/tables.ts'
import { openSink } from '../../packages/plugins/connectors/test/sinks.ts'
import { taskConverters } from '../../packages/services/connect/src/worker/converters.ts'
import { Instance } from '../../packages/services/rest-server/test/instance.ts'
import { deriveAvro, deriveJsonSchema, deriveProtobuf } from './registry-schemas.ts'
import { createSamples, REFUSED, type Sample } from './samples.ts'

/** Resolves to what arrives, or to REFUSED. */
type Path = (value: unknown, serde: Serde<unknown>) => Promise<unknown>

const TOPIC = 'values'
const NESTED_COUNT = 8
const settings = {
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
  'share.coordinator.state.topic.num.partitions': '1'
}

function asRefusal(error: unknown): typeof REFUSED {
  const { code, cause } = Object(error)
  if (![code, cause?.code].includes('SERIALIZATION_FAILED') && code !== 'RESULT_NOT_STORED') throw error
  return REFUSED
}

/** The types and contents of a value, because `deepEqual` sees nothing inside Temporal's objects. */
function describe(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Map || value instanceof Set || Array.isArray(value)) {
    return [value.constructor.name, ...Array.from(value as Iterable<unknown>, describe)]
  }
  // Bytes may arrive as a Buffer, which is a Uint8Array.
  if (value instanceof Uint8Array) return ['bytes', ...value]

  const fields = value instanceof Error ? { ...value, message: value.message, cause: value.cause } : value
  if (fields.constructor !== Object) return inspect(value) + String(value)
  return [
    value.constructor.name,
    Object.fromEntries(Object.entries(fields).map(([name, part]) => [name, describe(part)]))
  ]
}

function openPaths(cluster: SimulatedCluster): Record<string, Path> {
  const { world } = cluster.machine('application')
  const kafka = new Kafka({ brokers: cluster.brokers, world })
  const producer = kafka.producer()
  const service = new Instance(cluster)
  const consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
  consumer.assign([{ topic: TOPIC, partition: 0 }])
  const readStored = async (): Promise<Buffer> => {
    const records = [...(await consumer.poll(10_000))]
    assert.equal(records.length, 1, 'a refused value is not written')
    return records[0].rawValue as Buffer
  }
  const write = async (value: unknown, serde: Serde<unknown>): Promise<Buffer> => {
    await producer.send(topic(TOPIC, { value: serde }), { value })
    return await readStored()
  }
  // One queue serves all values, so its serde passes each call on to that of the current value.
  let current = json()
  let returned: unknown
  let received: unknown
  const value: Serde<unknown> = {
    serialize: (given, name) => current.serialize(given, name),
    deserialize: (bytes, name) => current.deserialize(bytes, name)
  }
  const jobs = kafka.queue('jobs', { partitions: 1, value, results: {} })
  void jobs.work((job) => {
    received = job.value
  })
  const tasks = kafka.queue('tasks', { partitions: 1, results: { value } })
  void tasks.work(async (job, { progress }) => {
    if (job.value === 'result') return returned
    progress(returned)
    await cluster.sleep(500)
  })

  return {
    record: async (value, serde) => serde.deserialize(await write(value, serde), TOPIC),

    async job(value, serde) {
      current = serde
      await jobs.result(await jobs.submit(value))
      return received
    },

    async result(value, serde) {
      current = serde
      returned = value
      const ticket = await tasks.submit('result')
      const result = await tasks.result(ticket).catch(asRefusal)
      assert.equal((await tasks.status(ticket)).state, 'completed')
      return result
    },

    async progress(value) {
      returned = value
      let seen: unknown = REFUSED
      await tasks.result(await tasks.submit('progress'), { onProgress: (progress) => (seen = progress) })
      return seen
    },

    /** What the console and the commands show of a job. */
    async schedule(value, serde) {
      current = serde
      await jobs.schedule('daily', value, { everyMs: 86_400_000 })
      const clients = { admin: cluster.admin, openQueue: (name: string) => kafka.queue(name) }
      const [shown] = await listSchedules(clients, { queue: 'jobs', signal: new AbortController().signal })
      return serde.deserialize(Buffer.from(String(shown.value?.text)), TOPIC)
    },

    /** The relay sends the bytes of the row unchanged. */
    async outbox(value, serde) {
      let row: unknown[] = []
      const query = async (_: unknown, values: unknown[]) => {
        row = values
        return { rows: [{ id: '1', added: '1' }] }
      }
      const database = { pool: {} as never, world, tables: new Tables({}, world, 'public') }
      const writer = new MessageWriter(database, { producer: {}, interceptorClasses: [], notify: false })
      await writer.send({ query }, topic(TOPIC, { value: serde }), { value })
      return serde.deserialize(Buffer.from(row[7] as Uint8Array), TOPIC)
    },

    async 'HTTP service'(value, serde) {
      const body = `{"valueJson":${await write(value, serde)}}`
      assert.equal((await service.ask(`/api/topics/${TOPIC}/records`, { body })).status, 200)
      return serde.deserialize(await readStored(), TOPIC)
    },

    ...Object.fromEntries(
      Object.entries(SINKS).map(([name, deliver]): [string, Path] => [
        name,
        async (value, serde) => serde.deserialize(Buffer.from(await deliver(world, await write(value, serde))), TOPIC)
      ])
    )
  }
}

/** Returns a record as a worker with the JSON converter gives it to this sink. */
async function convert(world: World, connector: Connector, bytes: Buffer): Promise<GivenRecord> {
  const worker = {
    'key.converter': 'StringConverter',
    'value.converter': 'JsonConverter',
    'value.converter.schemas.enable': 'false'
  }
  const { converter } = taskConverters({ world, worker, plugins: new Plugins() }, {}, connector).value
  const { schema, value } = await converter.toConnect(bytes, TOPIC)
  return { valueSchema: schema, value }
}

/** Each returns the text that its sink delivers. */
const SINKS: Record<string, (world: World, bytes: Buffer) => Promise<string>> = {
  async 'HTTP sink'(world, bytes) {
    const run = await openSink('HttpSink', { 'http.url': 'http://127.0.0.1:1/' }, () => ({ status: 200 }), { world })
    await run.write([await convert(world, run.connector, bytes)])
    return run.bodies()[0]
  },

  async 'file sink'(world, bytes) {
    const lines: string[] = []
    const sink = fileSink(world, '1', { read: () => assert.fail(), write: async (line) => void lines.push(line) })
    await writeTo(sink, {}, [await convert(world, sink, bytes)])
    return lines[0].trimEnd()
  }
}

/** Creates the value inside a topology, and returns it from a store, or from behind a repartition topic. */
function throughState(value: unknown, serde: Serde<unknown> | undefined, part: 'store' | 'repartition'): unknown {
  const builder = new StreamsBuilder()
  const input = topic('input', { key: string(), value: string() })
  const values = builder.stream(input).mapValues(() => value)
  const seen: unknown[] = []
  if (part === 'store') values.toTable({ store: 'kept', value: serde })
  else values.repartition({ value: serde }).foreach((_, arrived) => void seen.push(arrived))

  using driver = new TopologyTestDriver(builder.build())
  try {
    driver.createInputTopic(input).pipeInput('key', '')
    return part === 'store' ? driver.getKeyValueStore('kept').get('key') : seen[0]
  } catch (error) {
    return asRefusal(error)
  }
}

/** Returns a function that writes and reads a value with a serde of a registry that has only this schema. */
async function openRegistrySerde(
  create: typeof avro,
  type: unknown,
  options = {}
): Promise<(value: unknown) => unknown> {
  const schema = create === protobuf ? String(type) : JSON.stringify(type)
  const schemaType = create === avro ? 'AVRO' : create === protobuf ? 'PROTOBUF' : 'JSON'
  const stored = { subject: `${TOPIC}-value`, version: 1, id: 1, schemaType, schema }
  const registry = new SchemaRegistry({ url: 'http://localhost', fetch: async () => Response.json(stored) })
  const serde = await create({ registry, topic: TOPIC, schema, preloadVersions: 0, ...options })
  return (value) => {
    let bytes: Buffer
    try {
      bytes = Buffer.from(serde.serialize(value, TOPIC) as Uint8Array)
    } catch (error) {
      return asRefusal(error)
    }
    return serde.deserialize(bytes, TOPIC)
  }
}

function assertArrival(arrived: unknown, expected: unknown, path: string, { value }: Sample): void {
  const show = (part: unknown) => inspect(part, { depth: null })
  const message = `${path}: ${show(value)} has arrived as ${show(arrived)}, not as ${show(expected)}`
  assert.ok(isDeepStrictEqual(describe(arrived), describe(expected)), message)
}

for (const seed of testSeeds(1)) {
  const samples = createSamples(createPrng(seed), NESTED_COUNT)

  test(`a value arrives as the table says on every path of records, or is refused (seed ${seed})`, () =>
    withCluster({ topics: { [TOPIC]: 1 }, settings }, async (cluster) => {
      for (const [name, path] of Object.entries(openPaths(cluster))) {
        for (const sample of samples) {
          assertArrival(await path(sample.value, json()).catch(asRefusal), sample.plain, name, sample)
          if (name === 'progress') continue

          const arrived = await path(sample.value, json(sample.schema)).catch(asRefusal)
          assertArrival(arrived, sample.typed, `${name} with a schema`, sample)
        }
      }
    }))

  test(`a value arrives through the registry's serdes as their table says, or is refused (seed ${seed})`, async () => {
    const withoutSchema = await openRegistrySerde(jsonSchema, {})
    for (const sample of samples) {
      const { value } = sample
      assertArrival(withoutSchema(value), sample.plain, 'an open JSON Schema', sample)
      for (const [create, { type, arrives }, options] of [
        [avro, deriveAvro(value), { longs: 'bigint' }],
        [protobuf, deriveProtobuf(value)],
        [jsonSchema, deriveJsonSchema(value, withoutSchema)]
      ] as const)
        assertArrival((await openRegistrySerde(create, type, options))(value), arrives, create.name, sample)
    }
  })

  test(`a value comes back from state as the table says, or is refused (seed ${seed})`, () => {
    for (const part of ['store', 'repartition'] as const) {
      for (const sample of samples) {
        assertArrival(throughState(sample.value, undefined, part), sample.state, part, sample)

        const arrived = throughState(sample.value, json(sample.schema), part)
        // With a schema, an instance is stored only if the schema restores the whole value from its JSON.
        if (arrived === REFUSED && sample.hasInstance) continue
        assertArrival(arrived, sample.typedState, `${part} with a schema`, sample)
      }
    }
  })

  test(`a key keeps its bytes when it is read and written again (seed ${seed})`, () => {
    for (const { value, schema } of samples) {
      for (const serde of [json(), json(schema)]) {
        let key: unknown
        try {
          key = serde.serialize(value, TOPIC)
        } catch (error) {
          asRefusal(error)
          continue
        }
        assert.equal(serde.serialize(serde.deserialize(Buffer.from(String(key)), TOPIC), TOPIC), key)
      }
    }
  })
}

test('a sink delivers every digit of a number that another language has written', () =>
  withCluster({}, async (cluster) => {
    const numbers =
      '[123456789012345678901234,-9223372036854775809,0.12345678901234567,1234567890.12345678901234567890]'
    const [{ world }, text] = [cluster.machine('worker'), `{"n":${numbers}}`]
    for (const deliver of Object.values(SINKS)) assert.equal(await deliver(world, Buffer.from(text)), text)
  }))
