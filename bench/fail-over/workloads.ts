// The clients of the link-down benchmark. A workload performs numbered operations on its own topic, with its own client.
import { spawn } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { Kafka, string, topic as typedTopic } from 'odradek'
import { KafkaStreams, StreamsBuilder } from 'odradek/streams'
import { builtGo, pythonWithClients } from '../../test/support/toolchains.ts'
import { javaCommand } from './nodes.ts'

interface Setup {
  readonly brokers: string
  readonly topic: string
  readonly folder: string
  /** Reports an error that belongs to no single operation. */
  onError(error: unknown): void
}

/** Resolves when the operation is complete, to the offset of its record if the client reports one. */
type Operation = (number: number) => Promise<number | undefined>

export interface Workload {
  readonly name: string
  readonly intervalMs: number
  /** An operation starts only after the previous one has ended. */
  readonly isSerial?: boolean
  /** How often the topic must contain each acknowledged number. */
  readonly stores?: 'exactly once' | 'at least once'
  start(setup: Setup): Operation | Promise<Operation>
}

const TEXT = { key: string(), value: string() }
const toRecord = (number: number) => ({ partition: number % 3, key: String(number), value: String(number) })
const connect = ({ brokers }: Setup) => new Kafka({ brokers, logger: {} })

function startProducer(setup: Setup): Operation {
  const producer = connect(setup).producer()
  return async (number) => (await producer.send(setup.topic, toRecord(number))).offset
}

function startTransactions(setup: Setup): Operation {
  const producer = connect(setup).producer({ transactionalId: setup.topic })
  return async (number) => (await producer.transaction((open) => open.send(setup.topic, toRecord(number)))).offset
}

/** Extends an operation until `arrivals` emits its number. */
function untilArrival(send: Operation, arrivals: EventEmitter): Operation {
  return async (number) => (await Promise.all([send(number), once(arrivals, String(number))]))[0]
}

/** An operation ends when the group has consumed its record and committed the offset. */
function startGroup(setup: Setup, groupProtocol: 'classic' | 'consumer'): Operation {
  const arrivals = new EventEmitter().setMaxListeners(0)
  const consumer = connect(setup).consumer({
    groupId: setup.topic,
    groupProtocol,
    autoOffsetReset: 'earliest',
    enableAutoCommit: false
  })
  consumer.subscribe([setup.topic])

  async function consume(): Promise<void> {
    const uncommitted: string[] = []
    for (;;) {
      for (const { value } of await consumer.poll(1000)) uncommitted.push(String(value))
      if (uncommitted.length === 0) continue
      await consumer.commitSync().then(() => {
        for (const value of uncommitted.splice(0)) arrivals.emit(value)
      }, setup.onError)
    }
  }
  consume().catch(setup.onError)
  return untilArrival(startProducer(setup), arrivals)
}

function startWorker(setup: Setup): Operation {
  const arrivals = new EventEmitter().setMaxListeners(0)
  const queue = connect(setup).queue<number>(`${setup.topic}-jobs`)
  queue.work(async ({ value }) => void arrivals.emit(String(value)), { concurrency: 10 }).catch(setup.onError)
  return untilArrival(async (number) => void (await queue.add(number, { key: String(number) })), arrivals)
}

/** An operation ends when its record has passed through a repartition topic. */
async function startStreams(setup: Setup): Promise<Operation> {
  const { brokers, topic, folder } = setup
  const arrivals = new EventEmitter().setMaxListeners(0)
  const builder = new StreamsBuilder()
  builder
    .stream(typedTopic(topic, TEXT))
    .repartition()
    .foreach((_, value) => void arrivals.emit(value))
  await new KafkaStreams(builder.build(), {
    applicationId: topic,
    brokers,
    logger: {},
    stateDir: join(folder, topic)
  }).start()
  return untilArrival(startProducer(setup), arrivals)
}

/** An operation needs every leader, the group coordinator and the controller. */
function startAdmin(setup: Setup): Operation {
  const { topic } = setup
  const admin = connect(setup).admin()
  return async (number) => {
    const ops = [{ name: 'retention.ms', value: String(3_600_000 + number) }]
    await Promise.all([
      admin.listOffsets([0, 1, 2].map((partition) => ({ topic, partition, spec: 'latest' }))),
      admin.listConsumerGroupOffsets([topic]),
      admin.incrementalAlterConfigs([{ type: 'TOPIC', name: topic, ops }])
    ])
    return undefined
  }
}

/** The program exits at the end of its input, and so with this process. */
function foreignProducer(name: string, [program, ...args]: readonly string[], settings: string[] = []): Workload {
  function start({ brokers, topic, onError }: Setup): Operation {
    const child = spawn(program, [...args, brokers, topic, ...settings], { stdio: ['pipe', 'pipe', 'ignore'] })
    child.on('exit', (code) => onError(`exit code ${code}`))
    child.stdin.on('error', onError)
    const results = new EventEmitter().setMaxListeners(0)
    createInterface(child.stdout).on('line', (line) => results.emit(line.split(' ')[0], line.replace(/^\d+ /, '')))

    return async (number) => {
      child.stdin.write(`${number}\n`)
      const [result] = await once(results, String(number))
      if (Number.isNaN(Number(result))) throw new Error(result)
      return Number(result)
    }
  }
  return { name, intervalMs: 50, stores: 'exactly once', start }
}

/** Downloads and builds the other clients, which needs the network. */
export function prepareClients(): Record<'java' | 'librdkafka' | 'franz', string[]> {
  return {
    java: [...javaCommand(), join(import.meta.dirname, 'Numbers.java')],
    librdkafka: [pythonWithClients(), join(import.meta.dirname, 'produce_numbers.py')],
    franz: [builtGo('numbers')]
  }
}

/** The recommended settings are those of docs/client/connect.md. */
export function listWorkloads({ java, librdkafka, franz }: ReturnType<typeof prepareClients>): Workload[] {
  const stores = 'exactly once'
  const javaSettings = ['request.timeout.ms=5000', 'socket.connection.setup.timeout.ms=3000']
  return [
    { name: 'producer', intervalMs: 100, stores, start: startProducer },
    { name: 'transactions', intervalMs: 200, stores, isSerial: true, start: startTransactions },
    { name: 'classic group', intervalMs: 100, stores, start: (setup) => startGroup(setup, 'classic') },
    { name: 'consumer-protocol group', intervalMs: 100, stores, start: (setup) => startGroup(setup, 'consumer') },
    { name: 'queue worker', intervalMs: 100, start: startWorker },
    { name: 'Streams', intervalMs: 100, stores, start: startStreams },
    { name: 'admin', intervalMs: 250, isSerial: true, start: startAdmin },
    foreignProducer('Java', java),
    foreignProducer('Java, recommended', java, javaSettings),
    foreignProducer('Java, recommended and `metadata.max.age.ms=1000`', java, [
      ...javaSettings,
      'metadata.max.age.ms=1000'
    ]),
    // librdkafka is not idempotent by default.
    { ...foreignProducer('librdkafka', librdkafka), stores: 'at least once' },
    foreignProducer('librdkafka, recommended', librdkafka, [
      'enable.idempotence=true',
      'topic.metadata.refresh.interval.ms=1000',
      'metadata.max.age.ms=900000',
      'socket.timeout.ms=5000',
      'socket.connection.setup.timeout.ms=3000'
    ]),
    foreignProducer('franz-go', franz),
    foreignProducer('franz-go, recommended', franz, [
      'ProduceRequestTimeout=3s',
      'RequestTimeoutOverhead=2s',
      'DialTimeout=3s',
      'MetadataMinAge=1s'
    ])
  ]
}
