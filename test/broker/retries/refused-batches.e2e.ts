// Real producers pipeline their batches through a slow link, and each partition refuses one of them with a retriable
// error. Each client sends 0 to 9 to each of 12 partitions, and reports how many records failed.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { Kafka } from '@odradek/client'
import { ErrorCode, RecordBatch } from '@odradek/protocol'
import type { AppendResult } from '@odradek/storage'
import { partial } from '@odradek/testkit/partial'
import { FaultProxy } from '@odradek/testkit/proxy'
import { Kafka as KafkaJs, logLevel, Partitioners } from 'kafkajs'
import type { Partition } from '../../../packages/node/broker/src/replica/partition.ts'
import { createTopic, fetchOne, startBroker, valuesOf } from '../../../packages/node/broker/test/support/test-broker.ts'
import { runProcess } from '../../support/java-tools.ts'
import { builtGo, compiledJava, pythonWithClients, quickJava, toolchain } from '../../support/toolchains.ts'

const TOPIC = 'orders'
const PARTITIONS = [...Array(12).keys()]
const VALUES = [...'0123456789']
const ERRORS = [ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.KAFKA_STORAGE_ERROR]

type Mode = 'idempotence' | 'transactions'
/** Resolves to the number of records that failed. */
type Load = (servers: string, mode: Mode) => Promise<number>

/** The partitions differ in the error, in whether the log knows the producer by then, and in how often they refuse. */
function refuseBatches(partition: Partition, counts: { refused: number; sequenceErrors: number }): void {
  const index = partition.partition
  const errorCode = ERRORS[index % 3]
  let acceptedFirst = index % 2
  let refusals = index < 6 ? 1 : 2

  partition.clientLog = {
    append(records, options) {
      if (acceptedFirst-- <= 0 && refusals-- > 0) {
        counts.refused++
        return partial<AppendResult>({ errorCode, recordErrors: [], logStartOffset: 0 })
      }
      assert.ok(new RecordBatch(records, 0).hasProducerId)
      const result = partition.append(records, options)
      if (result.errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER) counts.sequenceErrors++
      return result
    }
  }
}

function program(t: TestContext, tool: string, find: () => string[]): Load | undefined {
  const command = toolchain(t, tool, find)
  if (command === undefined) return undefined
  return async (servers, mode) => {
    const { exitCode, stdout, stderr } = await runProcess(command[0], [...command.slice(1), servers, TOPIC, mode])
    assert.equal(exitCode, 0, stderr)
    return Number.parseInt(stdout, 10)
  }
}

async function sendValues(send: (value: string) => Promise<unknown>): Promise<number> {
  let failed = 0
  const sent: Promise<unknown>[] = []
  for (const value of VALUES) {
    sent.push(send(value).catch(() => failed++))
    await setTimeout(15)
  }
  await Promise.all(sent)
  return failed
}

const ownLoad: Load = async (brokers, mode) => {
  const isTransactional = mode === 'transactions'
  const settings = { lingerMs: 0, requestTimeoutMs: 4000, deliveryTimeoutMs: 5000 }
  await using producer = new Kafka({ brokers }).producer({
    ...settings,
    ...(isTransactional && { transactionalId: TOPIC })
  })
  if (isTransactional) await producer.initTransactions()

  let failed = 0
  for (const partition of PARTITIONS) {
    if (isTransactional) producer.beginTransaction()
    failed += await sendValues((value) => producer.send(TOPIC, { partition, value }))
    if (isTransactional) await producer.commitTransaction()
  }
  return failed
}

/** KafkaJS keeps the order of its records only if each call is awaited, so it never pipelines a partition's batches. */
const kafkaJsLoad: Load = async (servers, mode) => {
  const isTransactional = mode === 'transactions'
  const producer = new KafkaJs({ brokers: [servers], logLevel: logLevel.NOTHING }).producer({
    idempotent: true,
    createPartitioner: Partitioners.DefaultPartitioner,
    retry: { initialRetryTime: 20 },
    ...(isTransactional && { transactionalId: TOPIC })
  })
  await producer.connect()
  try {
    const transaction = isTransactional ? await producer.transaction() : undefined
    for (const value of VALUES) {
      const messages = PARTITIONS.map((partition) => ({ partition, value }))
      await (transaction ?? producer).send({ topic: TOPIC, messages })
    }
    await transaction?.commit()
    return 0
  } finally {
    await producer.disconnect()
  }
}

const CLIENTS: Record<string, (t: TestContext) => Load | undefined> = {
  librdkafka: (t) =>
    program(t, 'Python', () => [
      pythonWithClients(),
      join(import.meta.dirname, '../../support/python/confluent_pipelined.py')
    ]),
  Java: (t) => program(t, 'Java', () => ['java', ...quickJava(), '-cp', compiledJava('Pipelined'), 'Pipelined']),
  'franz-go': (t) => program(t, 'Go', () => [builtGo('pipelined'), 'franz']),
  Sarama: (t) => program(t, 'Go', () => [builtGo('pipelined'), 'sarama']),
  KafkaJS: () => kafkaJsLoad,
  Odradek: () => ownLoad
}

for (const [name, findLoad] of Object.entries(CLIENTS)) {
  for (const mode of ['idempotence', 'transactions'] as const) {
    test(`${name} with ${mode} stores every record once and in order after a refusal`, {
      timeout: 400_000
    }, async (t) => {
      const load = findLoad(t)
      if (load === undefined) return
      await using broker = await startBroker({ overrides: { 'transaction.state.log.num.partitions': '1' } })
      const client = await broker.connect()
      await createTopic(client, TOPIC, { partitions: PARTITIONS.length })
      const counts = { refused: 0, sequenceErrors: 0 }
      for (const index of PARTITIONS) refuseBatches(broker.server.replicas.get(TOPIC, index) ?? assert.fail(), counts)
      await using proxy = await FaultProxy.start({
        world: broker.world,
        broker: { host: '127.0.0.1', port: broker.port }
      })
      proxy.down.lateMs = 40

      const failed = await load(proxy.bootstrapServers, mode)

      const stored: string[] = []
      for (const partition of PARTITIONS) {
        const { records } = await fetchOne(client, TOPIC, 0, { partition })
        // Transaction markers have no digit as their value.
        stored.push(
          valuesOf(records)
            .filter((value) => VALUES.includes(value))
            .join('')
        )
      }
      t.diagnostic(JSON.stringify({ ...counts, failed, stored: stored.filter((one) => one !== VALUES.join('')) }))
      assert.deepEqual(stored, Array(PARTITIONS.length).fill(VALUES.join('')))
      assert.deepEqual({ failed, sequenceErrors: counts.sequenceErrors }, { failed: 0, sequenceErrors: 0 })
      assert.ok(counts.refused >= PARTITIONS.length, `only ${counts.refused} batches were refused`)
    })
  }
}
