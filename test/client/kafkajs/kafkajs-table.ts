// Calls of kafkajs's interface. kafkajs-table.e2e.ts runs each row with kafkajs and with odradek/kafkajs, and compares
// what they return or throw.
import { setTimeout as delay } from 'node:timers/promises'
import type * as real from 'kafkajs'
import { type KafkaJS, values } from './kafkajs-support.ts'

export interface Row {
  readonly kafkajs: KafkaJS
  /** An existing topic with two partitions. Names that begin with it belong to this row. */
  readonly topic: string
  readonly admin: real.Admin
  readonly kafka: real.Kafka
  producer(config?: real.ProducerConfig): Promise<real.Producer>
  consumer(config?: Partial<real.ConsumerConfig>): Promise<real.Consumer>
  /** Connects to a listener with PLAIN for alice. */
  logIn(sasl: unknown): Promise<void>
}

type Call = (row: Row) => unknown

const TOPIC = 2
/** For arguments that the types forbid. */
const any = (value: unknown): never => value as never
const acl = (topic: string, more: object = {}) => ({
  resourceType: TOPIC,
  resourceName: `${topic}-guarded`,
  resourcePatternType: 3,
  principal: 'User:a',
  host: '*',
  operation: 3,
  permissionType: 3,
  ...more
})
const setting = (topic: string, value: unknown) => ({
  validateOnly: false,
  resources: [{ type: TOPIC, name: topic, configEntries: [{ name: 'retention.ms', value: any(value) }] }]
})
const byPartition = <T extends { partition: number }>(list: T[]): T[] =>
  list.toSorted((a, b) => a.partition - b.partition)

async function write({ producer, topic }: Row, ...texts: string[]): Promise<void> {
  await (await producer()).send({
    topic,
    messages: texts.map((value) => ({ value, partition: 0, timestamp: '1700000000000' }))
  })
}

async function transact({ producer, topic }: Row, ...ends: ('commit' | 'abort' | 'open')[]): Promise<void> {
  const sender = await producer({ transactionalId: topic, idempotent: true, maxInFlightRequests: 1 })
  for (const end of ends) {
    const transaction = await sender.transaction()
    await transaction.send({ topic, messages: [0, 1, 2].map((n) => ({ value: `${end} ${n}`, partition: 0 })) })
    if (end !== 'open') await transaction[end]()
  }
}

/** Reads as applications that load a topic before they serve, until the end of a batch is the end of the log. */
async function readTo(row: Row, end: number) {
  while ((await row.admin.fetchTopicOffsets(row.topic)).every(({ high }) => Number(high) < end)) await delay(20)
  const consumer = await row.consumer()
  const read: string[] = []
  const { promise, resolve } = Promise.withResolvers<object>()
  consumer.on(consumer.events.END_BATCH_PROCESS, ({ id, type, payload }) => {
    const { lastOffset, highWatermark, offsetLag } = payload
    if (Number(lastOffset) + 1 === end) resolve({ id: typeof id, type, lastOffset, highWatermark, offsetLag, read })
  })
  await consumer.subscribe({ topic: row.topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void read.push(String(message.value)) })
  return promise
}

async function firstMessage(row: Row): Promise<real.KafkaMessage> {
  const consumer = await row.consumer()
  const { promise, resolve } = Promise.withResolvers<real.KafkaMessage>()
  await consumer.subscribe({ topics: [row.topic], fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => resolve(message) })
  const { batchContext: _, ...message } = (await promise) as real.KafkaMessage & { batchContext?: object }
  return message as real.KafkaMessage
}

const plainProvider =
  (password: string) =>
  ({ saslAuthenticate }: real.AuthenticationProviderArgs) => ({
    async authenticate() {
      const message = Buffer.from(`....\0alice\0${password}`)
      message.writeInt32BE(message.length - 4)
      const response = { decode: (bytes: Buffer) => bytes, parse: (bytes: Buffer) => bytes.toString('hex') }
      const challenge = await saslAuthenticate({ request: { encode: () => message }, response })
      if (challenge !== '00000000') throw new Error(`The challenge is ${challenge}`)
    }
  })

const topics: Record<string, Call> = {
  'createTopics without topics': ({ admin }) => admin.createTopics({ topics: [] }),
  'createTopics without a list': ({ admin }) => admin.createTopics(any({})),
  'createTopics of an existing topic': ({ admin, topic }) => admin.createTopics({ topics: [{ topic }] }),
  'createTopics of one topic twice': ({ admin }) => admin.createTopics({ topics: [{ topic: 'a' }, { topic: 'a' }] }),
  'createTopics with too many replicas': ({ admin, topic }) =>
    admin.createTopics({ topics: [{ topic: `${topic}-b`, replicationFactor: 5 }] }),
  'createTopics with an invalid setting': ({ admin, topic }) =>
    admin.createTopics({ topics: [{ topic: `${topic}-b`, configEntries: [{ name: 'retention.ms', value: 'x' }] }] }),
  'createTopics with a setting without a value': ({ admin, topic }) =>
    admin.createTopics({ topics: [{ topic: `${topic}-b`, configEntries: any([{ name: 'retention.ms' }]) }] }),
  'createTopics with validateOnly': async ({ admin, topic }) => [
    await admin.createTopics({ topics: [{ topic: `${topic}-b` }], validateOnly: true, waitForLeaders: false }),
    (await admin.listTopics()).includes(`${topic}-b`)
  ],
  'deleteTopics without topics': ({ admin }) => admin.deleteTopics({ topics: [] }),
  'deleteTopics of a number': ({ admin }) => admin.deleteTopics({ topics: any([1]) }),
  'createPartitions with no assignments': async ({ admin, topic }) => {
    await admin.createPartitions({ topicPartitions: [{ topic, count: 3, assignments: [] }] })
    return (await admin.fetchTopicMetadata({ topics: [topic] })).topics[0].partitions.length
  },
  'createPartitions with fewer partitions': ({ admin, topic }) =>
    admin.createPartitions({ topicPartitions: [{ topic, count: 1 }] }),
  'createPartitions without topics': ({ admin }) => admin.createPartitions({ topicPartitions: [] }),
  fetchTopicMetadata: async ({ admin, topic }) =>
    (await admin.fetchTopicMetadata({ topics: [topic] })).topics[0].partitions.find(
      ({ partitionId }) => partitionId === 1
    ),
  'fetchTopicMetadata of a missing topic': ({ admin, topic }) => admin.fetchTopicMetadata({ topics: [`${topic}-b`] }),
  'fetchTopicMetadata of null': ({ admin }) => admin.fetchTopicMetadata({ topics: any([null]) }),
  describeCluster: ({ admin }) => admin.describeCluster(),
  deleteTopicRecords: async (row) => {
    await write(row, 'a', 'b')
    await row.admin.fetchTopicOffsets(row.topic)
    await row.admin.deleteTopicRecords({ topic: row.topic, partitions: [{ partition: 0, offset: '1' }] })
    return byPartition(await row.admin.fetchTopicOffsets(row.topic))
  },
  'deleteTopicRecords of a missing partition': async ({ admin, topic }) => {
    await admin.fetchTopicOffsets(topic)
    return admin.deleteTopicRecords({ topic, partitions: [{ partition: 7, offset: '1' }] })
  },
  'fetchTopicOffsets during a transaction': async (row) => {
    await transact(row, 'open')
    return byPartition(await row.admin.fetchTopicOffsets(row.topic))
  },
  fetchTopicOffsetsByTimestamp: async (row) => {
    await write(row, 'a', 'b')
    const at = async (timestamp?: number) =>
      byPartition(await row.admin.fetchTopicOffsetsByTimestamp(row.topic, timestamp))
    return [await at(1), await at(1_800_000_000_000), await at(), await at(-2)]
  },
  listPartitionReassignments: ({ admin }) => admin.listPartitionReassignments({}),
  'listPartitionReassignments of a negative partition': ({ admin, topic }) =>
    admin.listPartitionReassignments({ topics: [{ topic, partitions: [-1] }] }),
  'alterPartitionReassignments to a missing broker': ({ admin, topic }) =>
    admin.alterPartitionReassignments({ topics: [{ topic, partitionAssignment: [{ partition: 0, replicas: [9] }] }] }),
  'alterPartitionReassignments without replicas': ({ admin, topic }) =>
    admin.alterPartitionReassignments({ topics: [{ topic, partitionAssignment: any([{ partition: 0 }]) }] })
}

const configsAndAcls: Record<string, Call> = {
  'alterConfigs and describeConfigs': async ({ admin, topic }) => [
    await admin.alterConfigs(setting(topic, '5000')),
    await admin.describeConfigs({
      includeSynonyms: true,
      resources: [{ type: TOPIC, name: topic, configNames: ['retention.ms'] }]
    })
  ],
  'alterConfigs with an invalid value': ({ admin, topic }) => admin.alterConfigs(setting(topic, 'x')),
  'alterConfigs with a number': ({ admin, topic }) => admin.alterConfigs(setting(topic, 1)),
  'describeConfigs of a missing topic': ({ admin, topic }) =>
    admin.describeConfigs({ includeSynonyms: false, resources: [{ type: TOPIC, name: `${topic}-b` }] }),
  'describeConfigs with a name instead of a list': ({ admin, topic }) =>
    admin.describeConfigs({ includeSynonyms: false, resources: [{ type: TOPIC, name: topic, configNames: any('a') }] }),
  'createAcls, describeAcls and deleteAcls': async ({ admin, topic }) => [
    await admin.createAcls({ acl: [acl(topic)] }),
    await admin.describeAcls(acl(topic, { principal: undefined })),
    await admin.deleteAcls({ filters: [acl(topic)] })
  ],
  'deleteAcls with a null principal': async ({ admin, topic }) => {
    await admin.createAcls({ acl: [acl(topic)] })
    const refusal = await admin.deleteAcls({ filters: [acl(topic, { principal: null })] }).catch((error) => error)
    return [refusal, (await admin.describeAcls(acl(topic))).resources.length]
  },
  'deleteAcls without filters': ({ admin }) => admin.deleteAcls({ filters: [] }),
  'deleteAcls with an unknown operation': ({ admin, topic }) =>
    admin.deleteAcls({ filters: [acl(topic, { operation: 99 })] }),
  'describeAcls with a null host': ({ admin, topic }) => admin.describeAcls(acl(topic, { host: null })),
  'createAcls without a list': ({ admin }) => admin.createAcls({ acl: any('a') }),
  'createAcls without a host': ({ admin, topic }) => admin.createAcls({ acl: [acl(topic, { host: undefined })] })
}

const groups: Record<string, Call> = {
  'describeGroups of a missing group': ({ admin, topic }) => admin.describeGroups([topic]),
  'describeGroups of a running group': async ({ admin, consumer, topic, kafkajs }) => {
    const member = await consumer({ groupId: topic })
    await member.subscribe({ topic })
    await member.run({ eachMessage: async () => {} })
    const { members, ...group } = (await admin.describeGroups([topic])).groups[0]
    const { MemberAssignment, MemberMetadata } = kafkajs.AssignerProtocol
    const assigned = MemberAssignment.decode(members[0].memberAssignment)?.assignment[topic].toSorted()
    const refusal = await admin.deleteGroups([topic]).catch((error) => error)
    return [group, assigned, MemberMetadata.decode(members[0].memberMetadata)?.topics, refusal]
  },
  'setOffsets and fetchOffsets': async ({ admin, topic }) => {
    await admin.setOffsets({ groupId: topic, topic, partitions: [{ partition: 0, offset: '0' }] })
    const [{ partitions }] = await admin.fetchOffsets({ groupId: topic, topics: [topic] })
    return [byPartition(partitions), await admin.fetchOffsets({ groupId: topic, topics: any(null) })]
  },
  'fetchOffsets with a name instead of a list': ({ admin, topic }) =>
    admin.fetchOffsets({ groupId: topic, topics: any(topic) }),
  'deleteGroups of a missing group': ({ admin, topic }) => admin.deleteGroups([topic]),
  'deleteGroups without groups': ({ admin }) => admin.deleteGroups([]),
  'deleteGroups without a list': ({ admin }) => admin.deleteGroups(any(null))
}

const sending =
  (config: real.ProducerConfig, record: Partial<real.ProducerRecord> = {}): Call =>
  async ({ producer, topic }) => {
    const sender = await producer(config)
    const sent = await sender.send({ topic, messages: [{ value: 'a', partition: 1 }], ...record })
    return [sender.isIdempotent(), sent.map(({ logStartOffset: _, ...rest }) => rest)]
  }

const producers: Record<string, Call> = {
  send: sending({}),
  'send with acks 0': sending({}, { acks: 0 }),
  'send without messages': sending({}, { messages: [] }),
  'send without a value': sending({}, { messages: any([{ key: 'k' }]) }),
  'send of a message that is too large': sending({}, { messages: values('x'.repeat(2_000_000)) }),
  // kafkajs wraps this error.
  'send to an invalid topic': async (row) =>
    Promise.try(sending({}, { topic: 'no topic' }), row).catch((error) => Promise.reject(error.cause ?? error)),
  'send with acks 1 and idempotence': sending({ idempotent: true }, { acks: 1 }),
  'send with acks 1 and a transactionalId': (row) => sending({ transactionalId: row.topic }, { acks: 1 })(row),
  'send with an empty transactionalId': sending({ transactionalId: '' }, { acks: 1 }),
  'send before connect': ({ kafka, topic }) => kafka.producer().send({ topic, messages: values('a') }),
  'a transaction with an empty id': async ({ producer }) => (await producer({ transactionalId: '' })).transaction(),
  'a transaction without idempotence': async ({ producer, topic }) => {
    const transaction = await (await producer({ transactionalId: topic, idempotent: false })).transaction()
    const refusal = await transaction.send({ topic, acks: 1, messages: values('a') }).catch((error) => error)
    await transaction.send({ topic, messages: values('a') })
    await transaction.commit()
    return [refusal, transaction.isActive(), await transaction.abort().catch((error) => error)]
  },
  'a fenced transaction': async ({ producer, topic }) => {
    const transaction = await (await producer({ transactionalId: topic })).transaction()
    await transaction.send({ topic, messages: values('a') })
    await (await producer({ transactionalId: topic, retry: { retries: 20 } })).transaction()
    return transaction.commit()
  },
  'a listener that rejects': async ({ kafka }) => {
    const producer = kafka.producer()
    producer.on(producer.events.CONNECT, () => Promise.reject(new Error('listener')))
    await producer.connect()
    await producer.disconnect()
  },
  'an unknown event': ({ kafka }) => kafka.producer().on(any('producer.nothing'), () => {})
}

const consumers: Record<string, Call> = {
  'the fields of a message': async (row) => {
    const headers = { one: 'a', two: ['b', 'c'] }
    await (await row.producer()).send({
      topic: row.topic,
      messages: [{ key: 'k', value: null, headers, timestamp: '1700000000000' }]
    })
    return firstMessage(row)
  },
  'the end of a committed transaction': (row) => transact(row, 'commit').then(() => readTo(row, 4)),
  'the end of an aborted transaction': (row) => transact(row, 'abort').then(() => readTo(row, 4)),
  'the end of several transactions': (row) => transact(row, 'abort', 'commit', 'abort').then(() => readTo(row, 12)),
  'subscribe with undefined topics': async ({ consumer, topic }) =>
    (await consumer()).subscribe({ topic, topics: any(undefined) }),
  'subscribe without topics': async ({ consumer }) => (await consumer()).subscribe(any({})),
  'subscribe to an invalid topic': async ({ consumer }) => (await consumer()).subscribe({ topic: 'no topic' }),
  'subscribe creates its topic': async ({ admin, consumer, topic }) => {
    // kafkajs rejects when the broker responds before the topic is there.
    await (await consumer()).subscribe({ topic: `${topic}-b` }).catch(() => {})
    while (!(await admin.listTopics()).includes(`${topic}-b`)) await delay(20)
  },
  'calls before run': async ({ consumer, topic }) => {
    const idle = await consumer()
    const calls = [
      () => idle.commitOffsets(any(undefined)),
      () => idle.pause(any(undefined)),
      () => idle.seek({ topic, partition: 0, offset: '0' })
    ]
    return [idle.paused(), ...(await Promise.all(calls.map((call) => Promise.try(call).catch((error) => error))))]
  },
  'two calls of stop at once': async ({ consumer, topic }) => {
    const member = await consumer()
    let stops = 0
    member.on(member.events.STOP, () => stops++)
    await member.subscribe({ topic })
    await member.run({ eachMessage: async () => {} })
    await Promise.all([member.stop(), member.stop()])
    return stops
  }
}

const logins: Record<string, Call> = {
  'PLAIN with an undefined authenticationProvider': ({ logIn }) =>
    logIn({ mechanism: 'plain', username: 'alice', password: 'secret', authenticationProvider: undefined }),
  'PLAIN with a wrong password': ({ logIn }) => logIn({ mechanism: 'plain', username: 'alice', password: 'wrong' }),
  'an authenticationProvider': ({ logIn }) =>
    logIn({ mechanism: 'plain', authenticationProvider: plainProvider('secret') }),
  'an authenticationProvider with a wrong password': ({ logIn }) =>
    logIn({ mechanism: 'plain', authenticationProvider: plainProvider('wrong') }).then(
      () => 'accepted',
      () => 'refused'
    )
}

export const table: Record<string, Call> = {
  ...topics,
  ...configsAndAcls,
  ...groups,
  ...producers,
  ...consumers,
  ...logins
}
