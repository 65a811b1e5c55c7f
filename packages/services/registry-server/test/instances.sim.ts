// Three instances register at once while they and the brokers pause and fail. The model is a table of what was
// confirmed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Kafka } from '@odradek/client'
import { testSeeds } from '@odradek/testkit'
import { type SimulatedKafka, simulateKafka } from 'odradek'
// A module cannot be loaded in virtual time.
import '../src/formats/avro.ts'
import { Registry, type RegistryOptions } from '../src/index.ts'
import { call, int, record } from './support.ts'

interface Row {
  subject: string
  version: number
  id: number
  schema: string
}

function openInstance({ kafka: connect, now, sleep }: SimulatedKafka, below: (limit: number) => number): Registry {
  const kafka = connect()
  const pause = () => sleep(below(8) === 0 ? below(6000) : 0)
  const openProducer = kafka.producer.bind(kafka)
  kafka.producer = (options) => {
    const producer = openProducer(options)
    // A producer keeps the order of its calls.
    let paused: Promise<unknown> = Promise.resolve()
    for (const name of ['send', 'commitTransaction']) {
      const method = Reflect.get(producer, name).bind(producer)
      Reflect.set(producer, name, (...args: unknown[]) => {
        paused = Promise.all([paused, pause()])
        return paused.then(() => method(...args))
      })
    }
    return producer
  }
  const world = {
    clock: { monotonicMs: now },
    timers: { schedule: (ms: number, then: () => void) => void sleep(Math.ceil(ms)).then(then) },
    random: { bytes: () => Buffer.of(below(256)) },
    logger: { log: (_: string, __: string, message: string) => assert.fail(message) }
  }
  return new Registry({ kafka, world: world as unknown as RegistryOptions['world'] })
}

/** Reads as Confluent's registry does: also aborted records, and an id stays with its first schema. */
async function readUncommitted(kafka: Kafka): Promise<{ rows: Row[]; count: number }> {
  const partition = { topic: '_schemas', partition: 0 }
  await using consumer = kafka.consumer()
  consumer.assign([partition])
  consumer.seek(partition, 0)
  const [end] = (await consumer.endOffsets([partition])).values()
  const rows = new Map<string, Row>()
  let count = 0
  while ((await consumer.position(partition)) < end)
    for (const { key, value } of await consumer.poll(100)) {
      count++
      const row: Row | null = JSON.parse(String(value))
      if (row === null) rows.delete(String(key))
      else if (![...rows.values()].some(({ id, schema }) => id === row.id && schema !== row.schema))
        rows.set(String(key), row)
    }
  return { rows: [...rows.values()], count }
}

const lines = (rows: Row[]) =>
  rows.map(({ subject, version, id, schema }) => `${subject} ${version} ${id} ${schema}`).sort()

test('instances never give an id or a version to two schemas', async () => {
  let aborted = 0
  for (const seed of testSeeds(3))
    await simulateKafka({ seeds: [seed], faults: ['kill', 'pause', 'partition', 'reset'] }, async (cluster) => {
      let chance = cluster.seed * 7919
      const below = (limit: number) => {
        chance = (chance * 48271) % 2147483647
        return chance % limit
      }
      const instances = [0, 1, 2].map(() => openInstance(cluster, below))
      const confirmed: Row[] = []
      const register = async (instance: Registry, subject: string, name: string) => {
        const schema = record([int(name, { default: 0 })])
        const { id, version } = await call(instance, `POST /subjects/${subject}/versions`, { schema })
        if (id === undefined) return false
        confirmed.push({ subject, version, id, schema })
        const seen = await call(instances[below(3)], `GET /subjects/${subject}/versions/${version}`)
        if (seen.error_code !== 50001) assert.equal(seen.id, id, 'another instance reads a confirmed write')
        return true
      }
      await Promise.all(
        instances.map(async (instance) => {
          for (let round = 0; round < 10; round++) await register(instance, `s${below(3)}`, `f${below(15)}`)
        })
      )
      // A last commit repairs the aborted records before it.
      for (let round = 0; !(await register(instances[0], 'last', `g${round}`)); round++) assert.ok(round < 10)
      const stored: Row[] = await call(openInstance(cluster, below), 'GET /schemas')
      assert.ok(confirmed.length >= 15, `only ${confirmed.length} writes were confirmed`)
      assert.deepEqual(
        lines(confirmed).filter((line) => !lines(stored).includes(line)),
        []
      )
      for (const a of stored) for (const b of stored) assert.equal(a.id === b.id, a.schema === b.schema)
      const { rows, count } = await readUncommitted(cluster.kafka())
      assert.deepEqual(lines(rows), lines(stored))
      aborted += count - stored.length
      await Promise.all(instances.map((instance) => instance.close()))
    })
  if (process.env.SEEDS === undefined) assert.ok(aborted > 0, 'no write was aborted')
})
