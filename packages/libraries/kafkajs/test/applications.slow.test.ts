// Behaviour that applications of kafkajs rely on and its documentation does not mention, with a broker in the same
// process.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { partial } from '@odradek/testkit/partial'
import { type EmbeddedKafka, startKafka } from 'odradek'
import { createAcls } from '../src/admin-acls.ts'
import {
  AclOperationTypes,
  AclPermissionTypes,
  AclResourceTypes,
  type Consumer,
  type ConsumerConfig,
  type ConsumerRunConfig,
  Kafka,
  type KafkaConfig,
  logLevel,
  type Producer,
  type ProducerConfig,
  type ProducerRecord,
  ResourcePatternTypes
} from '../src/index.ts'

let broker: EmbeddedKafka
let kafka: Kafka
const retry = { retries: 1, initialRetryTime: 20 }
const clients: { disconnect(): Promise<void> }[] = []

before(async () => {
  broker = await startKafka()
  kafka = new Kafka({ brokers: [broker.bootstrapServers], logLevel: logLevel.NOTHING, retry })
})
after(async () => {
  await Promise.all(clients.map((client) => client.disconnect()))
  await broker.close()
})

async function opened<C extends { connect(): Promise<void>; disconnect(): Promise<void> }>(client: C): Promise<C> {
  clients.push(client)
  await client.connect()
  return client
}

const producer = (config?: ProducerConfig): Promise<Producer> => opened(kafka.producer(config))

async function running(topic: string, config: ConsumerRunConfig): Promise<Consumer> {
  const consumer = await opened(kafka.consumer({ groupId: topic }))
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run(config)
  return consumer
}

async function until(isTrue: () => boolean | Promise<boolean>): Promise<void> {
  for (const deadlineMs = Date.now() + 60_000; !(await isTrue()); await delay(10))
    assert.ok(Date.now() < deadlineMs, 'the condition did not hold in time')
}

async function newTopic(topic: string, values: readonly string[] = []) {
  const admin = await opened(kafka.admin())
  await admin.createTopics({ topics: [{ topic }] })
  if (values.length > 0) await (await producer()).send({ topic, messages: values.map((value) => ({ value })) })
  const committed = async (): Promise<string> =>
    (await admin.fetchOffsets({ groupId: topic, topics: [topic] }))[0].partitions[0].offset
  return { admin, committed }
}

for (const way of ['eachMessage', 'eachBatch'] as const)
  test(`a group that has read all transactions by ${way} has no lag`, async () => {
    const topic = `transactions-${way}`
    const { admin, committed } = await newTopic(topic)
    const sender = await producer({ transactionalId: topic })
    const transaction = async (value: string, end: 'commit' | 'abort'): Promise<void> => {
      const started = await sender.transaction()
      await started.send({ topic, messages: [{ value }] })
      await started[end]()
    }
    await transaction('a', 'commit')
    await transaction('b', 'commit')
    let got = 0
    const count = {
      eachMessage: async () => void got++,
      eachBatch: async ({ batch }) => {
        got += batch.messages.length
      }
    } satisfies ConsumerRunConfig
    const consumer = await running(topic, { [way]: count[way] })
    await until(() => got === 2)
    // Nothing follows that would be handed out.
    await transaction('c', 'abort')
    const [{ high }] = await admin.fetchTopicOffsets(topic)
    await until(async () => (await committed()) === high)
    await consumer.disconnect()
    assert.deepEqual([got, await committed()], [2, high])
  })

test('an unfinished message is not committed when the consumer ends', async () => {
  const { committed } = await newTopic('unfinished', ['0', '1', '2'])
  const got: string[] = []
  const consumer = await running('unfinished', {
    eachMessage: async ({ message }) => {
      if (String(message.value) === '1') throw new Error('not yet')
      got.push(String(message.value))
    }
  })
  await until(() => got.length === 1)
  await consumer.disconnect()
  assert.equal(await committed(), '1')
})

test('a send fails when one of its messages fails', async () => {
  await newTopic('partly')
  const messages = [{ value: 'a' }, { value: 'b', partition: 5 }]
  await assert.rejects((await producer()).send({ topic: 'partly', messages }), /there is no partition 5/)
})

test('an ACL keeps its host', async () => {
  const created: unknown[] = []
  const rule = { resourceName: 'a', principal: 'User:bob', host: '192.0.2.7' }
  await createAcls(partial({ createAcls: (acls: unknown[]) => created.push(...acls) }), [
    {
      ...rule,
      resourceType: AclResourceTypes.TOPIC,
      resourcePatternType: ResourcePatternTypes.LITERAL,
      operation: AclOperationTypes.READ,
      permissionType: AclPermissionTypes.ALLOW
    }
  ])
  assert.deepEqual(created, [
    { ...rule, resourceType: 'TOPIC', patternType: 'LITERAL', operation: 'READ', permission: 'ALLOW' }
  ])
})

test('a handler may await the end of its own consumer', async () => {
  await newTopic('ends-itself', ['0', '1'])
  const { promise, resolve } = Promise.withResolvers<string>()
  const consumer = await opened(kafka.consumer({ groupId: 'ends-itself' }))
  await consumer.subscribe({ topic: 'ends-itself', fromBeginning: true })
  await consumer.run({
    eachMessage: async () => {
      await delay(1)
      await consumer.disconnect()
      resolve('disconnected')
    }
  })
  assert.equal(await promise, 'disconnected')
})

test('a missing offset does not send a group back to its beginning', async () => {
  const { admin, committed } = await newTopic('missing-offset', ['0', '1', '2'])
  const set = (offset: unknown) =>
    admin.setOffsets({
      groupId: 'missing-offset',
      topic: 'missing-offset',
      partitions: [{ partition: 0, offset: offset as string }]
    })
  await set('2')
  for (const offset of ['', null, undefined]) await assert.rejects(set(offset), { message: /^Invalid offset/ })
  const sender = await producer({ transactionalId: 'missing-offset' })
  const transaction = await sender.transaction()
  const topics = [{ topic: 'missing-offset', partitions: [{ partition: 0, offset: null as unknown as string }] }]
  await assert.rejects(transaction.sendOffsets({ consumerGroupId: 'missing-offset', topics }), {
    message: /^Invalid offset/
  })
  await transaction.commit()
  assert.equal(await committed(), '2')
})

test('a partitioner may return a string, and gets an error at once for a missing partition', async () => {
  await newTopic('partitioners')
  const sendTo = async (partition: unknown) => {
    const sender = await producer({ createPartitioner: () => () => partition as number })
    return sender.send({ topic: 'partitioners', messages: [{ value: 'x' }] })
  }
  assert.equal((await sendTo('0'))[0].partition, 0)
  const message = 'The topic partitioners has 1 partition(s): there is no partition 7'
  await assert.rejects(sendTo(7), { name: 'KafkaJSNonRetriableError', message })
  await assert.rejects(sendTo(undefined), { message: /^Invalid partition/ })
})

test('a producer that was disconnected in a transaction begins another after it reconnects', async () => {
  await newTopic('again')
  const sender = await producer({ transactionalId: 'again' })
  await (await sender.transaction()).send({ topic: 'again', messages: [{ value: 'lost' }] })
  await sender.disconnect()
  await sender.connect()
  const next = await sender.transaction()
  await next.send({ topic: 'again', messages: [{ value: 'kept' }] })
  await next.commit()
})

test('every event can have listeners, and requests without a response are reported', async () => {
  // The call's deadline is the request timeout plus the backoff, and must not come before the request times out.
  const retry = { retries: 1, initialRetryTime: 2000 }
  const config = { brokers: [broker.bootstrapServers], logLevel: logLevel.NOTHING, retry, requestTimeout: 1000 }
  const admin = new Kafka(config).admin()
  const types: string[] = []
  for (const name of Object.values(admin.events)) admin.on(name, ({ type }) => void types.push(type))
  await admin.connect()
  broker.pause()
  await assert.rejects(admin.listTopics())
  broker.resume()
  await admin.disconnect()
  assert.deepEqual(
    new Set(types),
    new Set(['admin.connect', 'admin.network.request', 'admin.network.request_timeout', 'admin.disconnect'])
  )
})

test('settings may be null, or strings from the environment', async () => {
  const open = {
    clientId: null,
    ssl: null,
    sasl: null,
    retry: null,
    requestTimeout: null,
    logCreator: null,
    logLevel: logLevel.NOTHING
  }
  const client = new Kafka({ brokers: [broker.bootstrapServers], ...open } as unknown as KafkaConfig)
  const admin = await opened(client.admin())
  await admin.createTopics({
    topics: [{ topic: 'settings', numPartitions: '3' as unknown as number, configEntries: null as never }]
  })
  assert.equal((await admin.fetchTopicMetadata({ topics: ['settings'] })).topics[0].partitions.length, 3)
  const sender = await opened(
    client.producer({ transactionalId: null, maxInFlightRequests: null } as unknown as ProducerConfig)
  )
  const send = {
    topic: 'settings',
    messages: [{ value: 'x' }],
    acks: '1',
    compression: null
  } as unknown as ProducerRecord
  assert.equal((await sender.send(send)).length, 1)
  const consumer = await opened(
    client.consumer({ groupId: 'settings', sessionTimeout: null, rackId: null } as unknown as ConsumerConfig)
  )
  await consumer.subscribe({ topic: 'settings', fromBeginning: 'true' as unknown as boolean })
  await new Promise<void>((resolve) => void consumer.run({ eachMessage: async () => resolve() }))
})

test('missing broker addresses are an error', () => {
  const kafkaOf = (brokers: unknown) => () => new Kafka({ brokers: brokers as string[] })
  assert.throws(kafkaOf([undefined]), { message: 'Failed to connect: broker at index 0 is invalid "undefined"' })
  assert.throws(kafkaOf('a:1,b:1'), {
    message: 'Failed to connect: "brokers" must be an array of addresses, not "a:1,b:1"'
  })
})

test('an unreachable broker is a connection error', async () => {
  const away = new Kafka({ brokers: ['127.0.0.1:1'], logLevel: logLevel.NOTHING, retry: { retries: 0 } })
  await assert.rejects(away.admin().connect(), ({ name, cause }: Error & { cause: Error & { code: string } }) => {
    assert.deepEqual(
      [name, cause.name, cause.code],
      ['KafkaJSNumberOfRetriesExceeded', 'KafkaJSConnectionError', 'ECONNREFUSED']
    )
    return true
  })
})

test('a consumer without topics runs and ends', async () => {
  const consumer = await opened(kafka.consumer({ groupId: 'no-topics' }))
  await consumer.run({ eachMessage: async () => {} })
  await consumer.stop()
  await consumer.disconnect()
})

test('a producer creates a deleted topic again, as its first send did', async () => {
  const { admin } = await newTopic('deleted', ['old'])
  const sender = await producer()
  await sender.send({ topic: 'deleted', messages: [{ value: 'older' }] })
  await admin.deleteTopics({ topics: ['deleted'] })
  using _ = broker.inject('Metadata', { delayMs: 3 * retry.initialRetryTime, times: 1 })
  const [{ baseOffset }] = await sender.send({ topic: 'deleted', messages: [{ value: 'new' }] })
  assert.equal(baseOffset, '0')
})

test('an admin and a consumer connect with their first call, as in kafkajs', async () => {
  await newTopic('unconnected', ['0'])
  const [admin, consumer] = [kafka.admin(), kafka.consumer({ groupId: 'unconnected' })]
  clients.push(admin, consumer)
  assert.ok((await admin.listTopics()).includes('unconnected'))
  await consumer.subscribe({ topic: 'unconnected', fromBeginning: true })
  await new Promise<void>((resolve, reject) => void consumer.run({ eachMessage: async () => resolve() }).catch(reject))
})

test('concurrent calls of connect share one attempt, and disconnect ends an attempt that waits', async () => {
  let attempts = 0
  const brokers = () => {
    attempts++
    return [broker.bootstrapServers]
  }
  const counted = new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { retries: 1000 } })
  for (const client of [counted.admin(), counted.producer(), counted.consumer({ groupId: 'twice' })]) {
    attempts = 0
    await Promise.all([client.connect(), client.connect()])
    await client.disconnect()
    assert.equal(attempts, 1)
    using silence = broker.inject('DescribeCluster', { close: 'before' })
    const refused = assert.rejects(client.connect(), {
      message: 'The client was disconnected before a broker had answered'
    })
    await until(() => silence.count > 0)
    await client.disconnect()
    await refused
  }
})

test('disconnect delivers the messages of a send that was not awaited', async () => {
  await newTopic('not-awaited')
  const sender = await producer()
  const sent = sender.send({ topic: 'not-awaited', messages: [{ value: 'last words' }] })
  await sender.disconnect()
  assert.equal((await sent)[0].baseOffset, '0')
})

test('a pause ends with its run, and its resume function does nothing afterwards', async () => {
  await newTopic('paused', ['0', '1'])
  const resumes: (() => void)[] = []
  const config: ConsumerRunConfig = { eachMessage: async ({ pause }) => void resumes.push(pause()) }
  const consumer = await running('paused', config)
  await until(() => resumes.length === 1)
  await consumer.stop()
  resumes[0]()
  await consumer.run(config)
  await until(() => resumes.length === 2)
})

test('a header may be named like a member of every object', async () => {
  await newTopic('headers')
  await (await producer()).send({
    topic: 'headers',
    messages: [{ value: 'x', headers: { constructor: 'a', twice: ['b', 'c'] } }]
  })
  const { promise, resolve } = Promise.withResolvers<unknown>()
  await running('headers', { eachMessage: async ({ message }) => resolve(message.headers) })
  assert.deepEqual(await promise, { constructor: Buffer.from('a'), twice: [Buffer.from('b'), Buffer.from('c')] })
})

test('a consumer runs with a session that is no longer than its heartbeatInterval, and waits for a missing topic', async () => {
  const config = { groupId: 'early', sessionTimeout: 10_000, heartbeatInterval: 10_000, allowAutoTopicCreation: false }
  const consumer = await opened(kafka.consumer(config))
  await consumer.subscribe({ topic: 'late', fromBeginning: true })
  await (await producer()).send({ topic: 'late', messages: [{ value: 'a' }] })
  const values: string[] = []
  await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
  await until(() => values.includes('a'))
})

test('a producer with a transactionalId sends without duplicates where its acks allow it', async () => {
  const sender = await producer({ transactionalId: 'plain-sends' })
  const names: string[] = []
  sender.on(sender.events.REQUEST, ({ payload }) => void names.push(payload.apiName))
  await sender.send({ topic: 'plain-sends', messages: [{ value: 'a' }], acks: 1 })
  assert.ok(!names.includes('InitProducerId'))
  await sender.send({ topic: 'plain-sends', messages: [{ value: 'b' }] })
  assert.ok(names.includes('InitProducerId'))
})

test('a send that waits for metadata belongs to its own transaction, and not to the next', async () => {
  const [first, second] = ['late-aborted', 'late-committed']
  const { admin } = await newTopic(first)
  await newTopic(second)
  const sender = await producer({ transactionalId: first })
  const aborted = await sender.transaction()
  const refused = assert.rejects(aborted.send({ topic: first, messages: [{ value: 'aborted' }] }))
  await aborted.abort()
  const committed = await sender.transaction()
  const sent = committed.send({ topic: second, messages: [{ value: 'committed' }] })
  await Promise.all([refused, sent, committed.commit()])
  assert.equal((await admin.fetchTopicOffsets(first))[0].high, '0')
})

for (const failing of ['restartOnFailure', 'brokers'])
  test(`a crashed consumer restarts although ${failing} fails, and logs that`, async () => {
    const topic = `failing-${failing}`
    await newTopic(topic, ['a'])
    const restarts: boolean[] = []
    let logged = ''
    let isHandled = false
    const fail = () => Promise.reject(new Error('out of order'))
    const own = new Kafka({
      brokers: () => (failing === 'brokers' && restarts.length === 1 ? fail() : [broker.bootstrapServers]),
      logCreator: () => (entry) => (logged += JSON.stringify(entry.log))
    })
    const restartOnFailure = failing === 'brokers' ? undefined : fail
    const consumer = await opened(own.consumer({ groupId: topic, retry: { ...retry, restartOnFailure } }))
    consumer.on(consumer.events.CRASH, ({ payload }) => void restarts.push(payload.restart))
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({
      eachMessage: async () => {
        if (restarts.length === 0) throw new Error('not yet')
        isHandled = true
      }
    })
    await until(() => isHandled || restarts.includes(false))
    assert.deepEqual({ isHandled, isLogged: logged.includes('out of order') }, { isHandled: true, isLogged: true })
  })

test('a transaction can begin after one that could not, and is unusable after its end', async () => {
  const sender = kafka.producer({ transactionalId: 'second-try' })
  await assert.rejects(sender.transaction(), /is disconnected/)
  const transaction = await (await opened(sender)).transaction()
  await assert.rejects(sender.transaction(), /already an ongoing transaction/)
  await transaction.abort()
  await assert.rejects(transaction.commit(), /once ended/)
  const disconnecting = sender.disconnect()
  await assert.rejects(sender.send({ topic: 'none', messages: [] }), /is disconnecting/)
  await Promise.all([sender.connect(), disconnecting])
  await (await sender.transaction()).abort()
})

for (const failing of ['old-2', 'new-0']) {
  test(`a handler that fails at ${failing} skips nothing of a topic that was created again`, async () => {
    const topic = `again-${failing}`
    const renewed = ['new-0', 'new-1', 'new-2', 'new-3', 'new-4']
    const { admin } = await newTopic(topic)
    const seen: string[] = []
    let hasFailed = false

    // The group's leader gets no partition, so it neither notices the new topic nor starts a rebalance.
    async function join(clientId: string, config: ConsumerRunConfig): Promise<void> {
      const client = new Kafka({ clientId, brokers: [broker.bootstrapServers], logLevel: logLevel.NOTHING, retry })
      const consumer = await opened(client.consumer({ groupId: topic, heartbeatInterval: 50 }))
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run(config)
    }
    await join('z-leader', { eachMessage: async ({ message }) => void seen.push(String(message.value)) })
    await join('a-owner', {
      async eachMessage({ message }) {
        const value = String(message.value)
        if (value === 'old-2' && !hasFailed) {
          await admin.deleteTopics({ topics: [topic] })
          await newTopic(topic, renewed)
        }
        if (value === failing && !hasFailed) {
          hasFailed = true
          throw new Error('the first attempt fails')
        }
        seen.push(value)
      }
    })

    await (await producer()).send({ topic, messages: ['old-0', 'old-1', 'old-2'].map((value) => ({ value })) })

    await until(() => seen.includes('new-4'))
    assert.deepEqual(
      seen.filter((value) => value.startsWith('new')),
      renewed
    )
  })
}

for (const way of ['eachMessage', 'eachBatch'] as const)
  test(`timers and sockets are served between two blocking calls of ${way}`, async () => {
    const topic = `blocking-${way}`
    await (await opened(kafka.admin())).createTopics({ topics: [{ topic, numPartitions: 4 }] })
    const messages = [0, 1, 2, 3, 0, 1, 2, 3].map((partition) => ({ partition, value: 'v' }))
    await (await producer()).send({ topic, messages })

    const events: string[] = []
    let previousCallMs: number | undefined
    const block = async (): Promise<void> => {
      events.push('call')
      setImmediate(() => setImmediate(() => events.push('turn')))
      // A loop that has waited gets a slice as long as its wait, so each call outlasts the time since the previous one.
      const nowMs = performance.now()
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10 + nowMs - (previousCallMs ?? nowMs))
      previousCallMs = nowMs
    }
    await running(topic, { [way]: block, autoCommit: false })
    await until(() => events.length === (way === 'eachMessage' ? 16 : 8))
    assert.doesNotMatch(events.join(), /call,call,call,call/)
  })

test('without fromBeginning, a partition that appears is read from its start, and older messages are not', async () => {
  const [admin, producer] = [await opened(kafka.admin()), await opened(kafka.producer())]
  await admin.createTopics({ topics: [{ topic: 'growing', numPartitions: 1 }] })
  await producer.send({ topic: 'growing', messages: [{ value: 'old' }] })
  const values: string[] = []
  const consumer = await opened(kafka.consumer({ groupId: 'growing' }))
  await consumer.subscribe({ topic: 'growing' })

  await admin.createPartitions({ topicPartitions: [{ topic: 'growing', count: 2 }] })
  const later = await opened(kafka.producer())
  await later.send({ topic: 'growing', messages: [{ partition: 1, value: 'first' }] })
  await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
  await later.send({ topic: 'growing', messages: [{ partition: 1, value: 'second' }] })
  await until(() => values.length >= 2)
  assert.deepEqual(values, ['first', 'second'])
})

test('without fromBeginning, a group that retention has overtaken continues at the start of the log', async () => {
  const [topic, admin, producer] = ['overtaken', await opened(kafka.admin()), await opened(kafka.producer())]
  await admin.createTopics({ topics: [{ topic, numPartitions: 1 }] })
  await producer.send({ topic, messages: ['read', 'expired', 'retained'].map((value) => ({ value })) })
  await admin.setOffsets({ groupId: topic, topic, partitions: [{ partition: 0, offset: '1' }] })
  await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '2' }] })

  const values: string[] = []
  const consumer = await opened(kafka.consumer({ groupId: topic }))
  await consumer.subscribe({ topic })
  await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
  await until(() => values.length > 0)
  assert.deepEqual(values, ['retained'])
})
