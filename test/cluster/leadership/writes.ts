// The requests that a broker confirms after a wait. Each is sent once, so no later request can hide its loss.
import assert from 'node:assert/strict'
import type { Kafka } from '@odradek/client'
import type { World } from '@odradek/world'
import { attempt, readAll } from '../loads/clients.ts'

export interface Writer {
  readonly kafka: Kafka
  readonly world: World
  /** The name of the writer's topic, and of its group or transactional id. */
  readonly name: string
  createTopic(partitions: number, configs?: Record<string, string>): Promise<void>
}

export interface Write {
  /** What another client does once the new leaders have taken over. */
  compete?(kafka: Kafka): Promise<void>
  /** Resolves to true if the cluster has confirmed the request. */
  send(): Promise<boolean>
  /** Fails unless the request has taken effect. */
  check(kafka: Kafka): Promise<void>
}

const PARTITIONS = [0, 1, 2]
const DAY_MS = 86_400_000

const succeeds = async (work: PromiseLike<unknown>) => (await attempt(work.then(() => true))) === true
const readValues = async (kafka: Kafka, topic: string, partitions: number) =>
  (await readAll(kafka, topic, partitions)).map(({ value }) => value)

async function prepareOffsetCommit({ kafka, name, createTopic }: Writer): Promise<Write> {
  await createTopic(1)
  const at = (offset: number) => [{ topic: name, partition: 0, offset }]
  const consumer = kafka.consumer({ groupId: name, enableAutoCommit: false })
  await consumer.commitSync(at(1))
  return {
    send: () => succeeds(consumer.commitSync(at(42))),
    async check(reader) {
      const groups = await reader.admin().listConsumerGroupOffsets([name])
      assert.equal(groups.get(name)?.offsets.get(`${name}-0`)?.offset, 42, 'G2: a confirmed offset commit is lost')
    }
  }
}

async function prepareTransactionCommit({ kafka, name, createTopic }: Writer): Promise<Write> {
  await createTopic(1)
  const producer = kafka.producer({ transactionalId: name })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send(name, { value: 'paid' })
  // A successor completes a committed transaction, and aborts an open one.
  const fence = (other: Kafka) => other.producer({ transactionalId: name }).initTransactions()
  return {
    compete: fence,
    send: () => succeeds(producer.commitTransaction()),
    async check(reader) {
      await fence(reader)
      assert.deepEqual(await readValues(reader, name, 1), ['paid'], 'T1: a confirmed transaction is aborted')
    }
  }
}

async function prepareShareAcknowledgement({ kafka, name, createTopic }: Writer): Promise<Write> {
  await createTopic(1)
  const ops = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
  await kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name, ops }])
  await kafka.producer().send(name, { value: 'job' })
  const consumer = kafka.shareConsumer({ groupId: name, shareAcknowledgementMode: 'explicit' })
  consumer.subscribe([name])
  const [record] = (await consumer.poll({ timeoutMs: 30_000 })).toArray()
  return {
    async send() {
      consumer.acknowledge(record, 'accept')
      const errors = await attempt(consumer.commitSync())
      return errors?.has(`${name}-0`) === true && errors.get(`${name}-0`) === undefined
    },
    async check(reader) {
      const groups = await reader.admin().listShareGroupOffsets([name])
      assert.equal(groups.get(name)?.get(`${name}-0`)?.lag, 0, 'G3: a confirmed acknowledgement is lost')
    }
  }
}

/** The delayed record of the first partition has to move, which makes the other partitions wait. */
async function prepareDeletion({ kafka, world, name, createTopic }: Writer): Promise<Write> {
  await createTopic(PARTITIONS.length, { 'odradek.deliver.at.enable': 'true' })
  const producer = kafka.producer()
  const headers = { deliverAt: String(world.clock.now() + DAY_MS) }
  await producer.send(name, { partition: 0, value: 'later', headers })
  await producer.sendBatch(
    name,
    PARTITIONS.map((partition) => ({ partition, value: 'old' }))
  )
  const admin = kafka.admin()
  const ends = await admin.listOffsets(PARTITIONS.map((partition) => ({ topic: name, partition, spec: 'latest' })))
  const wanted = Array.from(ends.values(), ({ partition, offset }) => ({
    topic: name,
    partition,
    beforeOffset: offset
  }))
  return {
    send: () => succeeds(admin.deleteRecords(wanted)),
    async check(reader) {
      assert.deepEqual(await readValues(reader, name, PARTITIONS.length), [], 'D3: a confirmed deletion left records')
    }
  }
}

/** One request for several partitions, whose appends may pause. */
async function prepareProduce({ kafka, name, createTopic }: Writer): Promise<Write> {
  await createTopic(PARTITIONS.length)
  const producer = kafka.producer()
  const send = (value: string) =>
    producer.sendBatch(
      name,
      PARTITIONS.map((partition) => ({ partition, value }))
    )
  await send('first')
  return {
    send: () => succeeds(send('second')),
    async check(reader) {
      const values = (await readValues(reader, name, PARTITIONS.length)).filter((value) => value === 'second')
      assert.equal(values.length, PARTITIONS.length, 'D1, P1: a confirmed record is lost or repeated')
    }
  }
}

export const writes = {
  offset: prepareOffsetCommit,
  transaction: prepareTransactionCommit,
  share: prepareShareAcknowledgement,
  deletion: prepareDeletion,
  produce: prepareProduce
}
export type WriteKind = keyof typeof writes
