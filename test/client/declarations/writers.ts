// Every way in which a program writes to a topic that it declares, or that gets its dead letters.
import assert from 'node:assert/strict'
import { type Admin, retryTopics, string, type Topic, topic } from '@odradek/client'
import { skipRecord } from '@odradek/operations'
import type { Kafka } from '@odradek/queue'
import { clientsOf } from '@odradek/server/console'
import { KafkaStreams, StreamsBuilder, type StreamsOptions } from '@odradek/streams'
import { partial } from '@odradek/testkit/partial'
import type { World } from '@odradek/world'
import type { Database } from '../../../packages/libraries/outbox/src/database.ts'
import type { Row } from '../../../packages/libraries/outbox/src/lease.ts'
import { MessageWriter } from '../../../packages/libraries/outbox/src/messages.ts'
import { Publisher } from '../../../packages/libraries/outbox/src/publisher.ts'
import type { Tables } from '../../../packages/libraries/outbox/src/tables.ts'
import { BadRecords } from '../../../packages/plugins/iceberg/src/command/bad-records.ts'
import type { TopicRecord } from '../../../packages/plugins/iceberg/src/command/topic-consumer.ts'
import { SinkTask } from '../../../packages/services/connect/src/worker/sink-task.ts'
import { createHost } from '../../../packages/services/connect/test/worker/host.ts'

export type Target = Topic<string, string>

/** One run of a program. */
export interface Run {
  readonly kafka: Kafka
  readonly world: World
  readonly brokers: readonly string[]
  /** A unique name for the run's groups and ids. */
  readonly id: string
  /** A topic with one record, whose value is not JSON. */
  readonly input: string
  /** An administrator's client. */
  readonly root: Admin
  /** Resolves when the target has one more record than before the run. */
  written(): Promise<void>
}

export interface Writer {
  readonly name: string
  /** False if the program gives only the topic's name. */
  readonly takesConfig: boolean
  readonly writesDeadLetters?: boolean
  /** Writes one record to the target. */
  write(run: Run, target: Target): Promise<unknown>
}

const RECORD = { key: 'k', value: 'v' }
const EARLIEST = { autoOffsetReset: 'earliest' } as const
const fail = (): never => assert.fail('the handler fails')

export const declared = (name: string, config?: Target['config']): Target =>
  topic(name, { key: string(), value: string(), config })

async function runStreams(run: Run, builder: StreamsBuilder, options: Partial<StreamsOptions>): Promise<void> {
  const { brokers, world, id: applicationId } = run
  const streams = new KafkaStreams(builder.build(), { applicationId, brokers, world, ...options })
  const stopped = streams.closed.then(() => assert.fail('the application has stopped'))
  stopped.catch(() => {})
  try {
    await streams.start()
    await Promise.race([run.written(), stopped])
  } finally {
    await streams.close().catch(() => {})
  }
}

const streamsOutput = (processingGuarantee: 'at_least_once' | 'exactly_once_v2'): Writer => ({
  name: `Streams with ${processingGuarantee}`,
  takesConfig: true,
  write(run, target) {
    const builder = new StreamsBuilder()
    builder.stream(declared(run.input)).to(target)
    return runStreams(run, builder, { processingGuarantee })
  }
})

/** The store and the relay share nothing but the row. test/outbox has the same with PostgreSQL. */
async function sendThroughOutbox({ kafka, world, id }: Run, target: Target): Promise<void> {
  const rows: Row[] = []
  const query = async (_: string, values: unknown[]) => {
    const [, , messageId, name, queue, partition, key, value, headers, timeMs, delayMs] = values
    const columns = { id: messageId, topic: name, queue, partition, key, value, headers, timeMs, delayMs }
    rows.push({ ...columns, positionText: '1', bytes: 0 } as Row)
    return { rows: [{ added: '1', id: '1' }] }
  }
  const database = partial<Database>({ world, tables: partial<Tables>({ isLocated: true, qualify: (sql) => sql }) })
  const writer = new MessageWriter(database, { producer: {}, interceptorClasses: undefined, notify: false })
  await writer.send({ query }, target, RECORD)

  const publisher = new Publisher({ kafka, admin: kafka.admin(), producer: { maxBlockMs: 30_000 } }, id, undefined)
  await publisher.takeOver()
  const rejection = await publisher.publish({ id: 'batch', rows })
  if (rejection !== undefined) throw rejection.error
}

export const WRITERS: readonly Writer[] = [
  { name: 'send', takesConfig: true, write: ({ kafka }, target) => kafka.producer().send(target, RECORD) },
  {
    name: 'sendBatch',
    takesConfig: true,
    write: ({ kafka }, target) => kafka.producer().sendBatch(target, [RECORD])
  },
  {
    name: 'a transaction',
    takesConfig: true,
    write: ({ kafka, id }, target) =>
      kafka.producer({ transactionalId: id }).transaction((tx) => tx.send({ topic: target, ...RECORD }))
  },
  {
    name: 'createTopics',
    takesConfig: true,
    async write({ kafka }, { name, config }) {
      const creating = kafka.admin().createTopics([{ name, ...config }], { ifNotExists: true })
      const [error] = (await creating.outcomes()).errors.values()
      if (error !== undefined) throw error
      await kafka.producer().send(name, RECORD)
    }
  },
  streamsOutput('at_least_once'),
  streamsOutput('exactly_once_v2'),
  { name: 'the outbox', takesConfig: true, write: sendThroughOutbox },
  {
    name: 'dead letters of run',
    takesConfig: true,
    writesDeadLetters: true,
    write: ({ kafka, id, input, written }, deadLetter) =>
      Promise.race([kafka.consumer({ groupId: id, ...EARLIEST }).run(input, fail, { deadLetter }), written()])
  },
  {
    name: 'dead letters after retry topics',
    takesConfig: true,
    writesDeadLetters: true,
    write({ kafka, id, input, written }, deadLetter) {
      const options = { deadLetter, retry: retryTopics({ delaysMs: [50], create: true }) }
      return Promise.race([kafka.consumer({ groupId: id, ...EARLIEST }).run(input, fail, options), written()])
    }
  },
  {
    name: 'dead letters of a share consumer',
    takesConfig: true,
    writesDeadLetters: true,
    async write({ kafka, root, id, input, written }, deadLetter) {
      const ops = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
      await root.incrementalAlterConfigs([{ type: 'GROUP', name: id, ops }])
      await Promise.race([kafka.shareConsumer({ groupId: id }).run(input, fail, { deadLetter }), written()])
    }
  },
  {
    name: 'dead letters of Streams',
    takesConfig: false,
    writesDeadLetters: true,
    write(run, { name }) {
      const builder = new StreamsBuilder()
      builder.stream(declared(run.input)).foreach(fail)
      return runStreams(run, builder, { errorsDeadLetterQueueTopicName: name })
    }
  },
  {
    name: 'dead letters of a sink',
    takesConfig: false,
    writesDeadLetters: true,
    async write({ kafka, world, id, input, written }, { name }) {
      const connector = { type: 'sink', name: 'sink', version: '1', open: () => ({ write: () => {} }) } as const
      const settings = { topics: input, 'errors.tolerance': 'all', 'errors.deadletterqueue.topic.name': name }
      const task = new SinkTask(createHost(world, kafka), { connector: id, task: 0 }, connector, settings)
      await Promise.race([task.ended.then((error) => Promise.reject(error)), written()]).finally(() => task.stop())
    }
  },
  {
    name: 'dead letters of odradek table',
    takesConfig: false,
    writesDeadLetters: true,
    async write({ kafka, input }, { name }) {
      const deadLetters = { topic: name, producer: kafka.producer() }
      const bad = new BadRecords({ skipsMisfits: true, deadLetters, reporter: { warn() {} } })
      const position = { topic: input, topicId: '', partition: 0, offset: 0 }
      const record = partial<TopicRecord>({ ...position, rawKey: null, rawValue: Buffer.from('v'), headers: [] })
      await bad.reject(record, new Error('it does not fit'))
      await bad.flush()
    }
  },
  {
    name: 'a record that an operator skips',
    takesConfig: false,
    writesDeadLetters: true,
    async write({ kafka, root, id, input }, { name }) {
      const position = { topic: input, partition: 0, offset: 0 }
      await root.alterConsumerGroupOffsets(id, [position])
      const skip = { ...position, group: id, deadLetterTopic: name }
      await skipRecord(clientsOf(kafka, {}), skip, new AbortController().signal)
    }
  }
]
