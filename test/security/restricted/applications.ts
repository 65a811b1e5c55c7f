// The programs of the client, queue and Streams guides. They run on simulated brokers and on Apache Kafka.
import assert from 'node:assert/strict'
import { json, type KafkaOptions, retryTopics, string, topic } from '@odradek/client'
import type { Kafka } from '@odradek/queue'
import type { Grant } from '@odradek/security'
import { KafkaStreams, StreamsBuilder, type StreamsOptions, TimeWindows } from '@odradek/streams'
import type { World } from '@odradek/world'
import { Publisher } from '../../../packages/libraries/outbox/src/publisher.ts'

export interface Site {
  /** The options of the program's clients, with its user. */
  readonly login: Pick<KafkaOptions, 'sasl'> & { readonly brokers: string[]; readonly world: World }
  /** A client with these options. */
  readonly kafka: Kafka
  /** The administrator's client. */
  readonly root: Kafka
  /** Rejects if the condition does not become true, or as soon as `running` rejects. */
  until(isDone: () => unknown, running?: Promise<unknown>): Promise<void>
  sleep(ms: number): Promise<void>
}

/** The `spec` of each topic. */
export type Topics = Readonly<Record<string, object>>

export interface Program<S = Site> {
  /** Also its user. */
  readonly name: string
  readonly grants: readonly Grant[]
  /** The administrator always declares these. */
  readonly topics?: Topics
  /** The program creates these, unless the administrator has declared them. */
  readonly ownTopics?: Topics
  /** What else the administrator does first. */
  prepare?(site: S): Promise<unknown>
  /** The error with which it fails at startup, because the policy forbids a topic that it creates. */
  readonly refusal?: RegExp
  /** A warning that it also gives in a cluster without restrictions. */
  readonly expectedWarning?: RegExp
  /** Checks its own results. */
  run(site: S): Promise<void>
  /** Without these permissions, brokers hide a resource that the program looks for by a pattern, so it finds none. */
  readonly hiding?: readonly string[]
  /** The permissions whose absence this program does not report, such as `CREATE TOPIC orders`, each with the reason. */
  readonly unreported?: Readonly<Record<string, string>>
}

export const ONE = { partitions: 1 }
export const COMPACTED = { partitions: 1, config: { 'cleanup.policy': 'compact' } } as const
const text = { key: string(), value: string() }

export async function send(kafka: Kafka, name: string, ...values: string[]): Promise<void> {
  await using producer = kafka.producer()
  await producer.sendBatch(
    name,
    values.map((value) => ({ key: 'k', value }))
  )
}

/** Waits until the topic has a committed record with this value. */
export async function awaitValue(site: Site, name: string, value: string, running?: Promise<unknown>): Promise<void> {
  await using consumer = site.root.consumer({ autoOffsetReset: 'earliest', isolationLevel: 'read_committed' })
  consumer.assign([{ topic: name, partition: 0 }])
  await site.until(
    async () => [...(await consumer.poll(200))].some(({ rawValue }) => String(rawValue) === value),
    running
  )
}

const producer: Program = {
  name: 'producer',
  grants: [{ role: 'producer', names: { topic: ['orders'], transactionalId: ['checkout'] } }],
  ownTopics: { orders: ONE },
  async run(site) {
    await site.kafka.admin().createTopics(['orders'], { ifNotExists: true })
    await send(site.kafka, 'orders', 'plain')
    const transactional = site.kafka.producer({ transactionalId: 'checkout' })
    await transactional.transaction((transaction) => transaction.send('orders', { value: 'atomic' }))
    await awaitValue(site, 'orders', 'atomic')
  }
}

const consumer = (groupProtocol: 'classic' | 'consumer'): Program => ({
  name: `${groupProtocol}Member`,
  grants: [{ role: 'consumer', names: { topic: ['payments'], group: [groupProtocol] } }],
  topics: { payments: ONE },
  prepare: ({ root }) => send(root, 'payments', 'tea'),
  async run({ kafka, root, until }) {
    const member = kafka.consumer({ groupId: groupProtocol, groupProtocol, autoOffsetReset: 'earliest' })
    const running = member.run('payments', () => {})
    await until(async () => {
      const [{ offsets }] = (await root.admin().listConsumerGroupOffsets([groupProtocol])).values()
      return offsets.size > 0
    }, running)
  }
})

const deadLetters: Program = {
  name: 'deadLetters',
  grants: [
    { role: 'dead-letter-consumer', names: { topic: ['posts'], group: ['search'], deadLetterTopic: ['failed'] } }
  ],
  topics: { posts: ONE, failed: { ...ONE, config: { 'retention.ms': 1_209_600_000 } } },
  ownTopics: { 'posts.retry.1': ONE, 'posts.replay': ONE },
  unreported: {
    'DESCRIBE_CONFIGS TOPIC posts.retry.': 'the check of retention is skipped',
    'DESCRIBE_CONFIGS TOPIC posts': "new topics get the brokers' defaults"
  },
  expectedWarning: /^The handler failed/,
  prepare: ({ root }) => send(root, 'posts', 'hello'),
  async run(site) {
    const seen: string[] = []
    const running = site.kafka.consumer({ groupId: 'search', autoOffsetReset: 'earliest' }).run(
      'posts',
      (record) => {
        seen.push(record.topic)
        if (record.topic !== 'posts.replay') throw new Error('the index is down')
      },
      { retry: retryTopics({ delaysMs: [50], create: true }), deadLetter: 'failed', replayTopics: true, onFailure() {} }
    )
    await awaitValue(site, 'failed', 'hello', running)
    await site.kafka.replayDeadLetters('failed', { groupId: 'search' })
    await site.until(() => seen.length === 3, running)
    assert.deepEqual(seen, ['posts', 'posts.retry.1', 'posts.replay'])
  }
}

const mail = (kafka: Kafka) => kafka.queue('mail', { value: string() })
const MAIL = { queue: ['mail'] }

const queueCreator: Program = {
  name: 'queueCreator',
  grants: [{ role: 'queue-creator', names: MAIL }],
  unreported: { 'DESCRIBE TOPIC mail.jobs.failed': 'it only waits until all brokers know the new topic' },
  refusal: /mail.jobs.failed: Policy: retention.ms/,
  async run({ kafka, root }) {
    await kafka.queue('mail', { partitions: 1 }).setUp()
    const ops = [{ name: 'retention.bytes', value: '1000000' }]
    await root.admin().incrementalAlterConfigs([{ type: 'TOPIC', name: 'mail.jobs', ops }])
    await kafka.queue('mail', { failedRetentionMs: 86_400_000 }).setUp()
  },
  expectedWarning: /has set retention.bytes=-1/
}

const queueProducer: Program = {
  name: 'queueProducer',
  grants: [{ role: 'queue-producer', names: MAIL }],
  prepare: ({ root }) => mail(root).setUp(),
  async run({ kafka, root }) {
    await mail(kafka).add('now')
    await mail(kafka).add('later', { delayMs: 60_000, id: 'reminder' })
    await mail(kafka).cancel('reminder')
    assert.equal((await mail(root).counts()).waiting, 1)
  }
}

const queueWorker: Program = {
  name: 'queueWorker',
  grants: [{ role: 'queue-worker', names: MAIL }],
  unreported: {
    'CREATE TOPIC mail.jobs.set-aside': "Odradek's brokers need no parking",
    'DESCRIBE_CONFIGS TOPIC mail.jobs.set-aside': "Odradek's brokers need no parking"
  },
  expectedWarning: /^The handler failed/,
  async prepare({ root }) {
    await root.admin().createTopics([{ name: 'mail.jobs.set-aside', configs: COMPACTED.config }])
    await mail(root).add('good')
    await mail(root).add('bad')
  },
  async run({ kafka, root, until }) {
    const running = mail(kafka).work(({ value }) => assert.equal(value, 'good'), {
      attempts: 2,
      backoff: { initialMs: 2000 },
      onFailure() {}
    })
    await until(async () => (await mail(root).counts()).failed === 1, running)

    // The worker deletes finished jobs.
    const start = { topic: 'mail.jobs', partition: 0, spec: 'earliest' } as const
    await until(async () => [...(await root.admin().listOffsets([start])).values()][0].offset > 0, running)
  }
}

const queueOperator: Program = {
  name: 'queueOperator',
  grants: [{ role: 'queue-operator', names: MAIL }],
  unreported: { 'DELETE TOPIC mail.jobs.failed': 'our leader erases the jobs, unlike that of Apache Kafka' },
  async prepare({ root, until }) {
    await mail(root).add('bad')
    await mail(root).add('worse')
    const stop = new AbortController()
    const running = mail(root).work(() => assert.fail(), { attempts: 1, signal: stop.signal, onFailure() {} })
    await until(async () => (await mail(root).counts()).failed === 2, running)
    stop.abort()
    await running
  },
  async run({ kafka }) {
    const queue = mail(kafka)
    const [first] = await queue.listFailed()
    await queue.retryFailed([first.id])
    await queue.removeFailed('all')
    const { waiting, failed } = await queue.counts()
    assert.deepEqual({ waiting, failed }, { waiting: 1, failed: 0 })

    await queue.pause()
    assert.equal((await queue.limits()).heldBy, 'pause')
    await queue.resume()
  }
}

const reports = (kafka: Kafka) => kafka.queue<string, string>('reports', { results: {} })
const REPORTS = { queue: ['reports'] }

const resultsWriter: Program = {
  name: 'resultsWriter',
  grants: [
    { role: 'queue-producer', names: REPORTS },
    { role: 'queue-results-writer', names: REPORTS }
  ],
  ownTopics: { 'reports.jobs.results': ONE },
  prepare: ({ root }) => root.queue('reports').setUp(),
  async run({ kafka, root }) {
    const ticket = await reports(kafka).submit('sales')
    assert.deepEqual(await reports(root).status(ticket), { state: 'waiting' })
  }
}

const resultsReader: Program = {
  name: 'resultsReader',
  grants: [{ role: 'queue-results-reader', names: { queue: ['invoices'] } }],
  unreported: {
    'DESCRIBE_CONFIGS TOPIC invoices.jobs': 'only Apache Kafka needs it',
    'READ TOPIC invoices.jobs.set-aside': 'only leaders that cannot search by ticket need it'
  },
  prepare: ({ root }) => root.admin().createTopics([{ name: 'invoices.jobs.set-aside', configs: COMPACTED.config }]),
  async run({ kafka, root, until }) {
    // A worker without results leaves the reader to find the failure in the queue itself.
    const ticket = await root.queue('invoices', { results: {} }).submit('bad')
    const running = root.queue('invoices').work(() => assert.fail('no'), { attempts: 1, onFailure() {} })
    const queue = kafka.queue('invoices', { results: {} })
    await until(async () => (await queue.status(ticket)).state === 'failed', running)
  }
}

/** Counts records in windows, after a repartition. */
function streams(name: string, options: StreamsOptions, unreported: Program['unreported'] = {}): Program {
  const [input, output] = [`clicks.${name}`, `counts.${name}`]
  const changelog = { partitions: 1, config: { 'cleanup.policy': 'compact,delete', 'retention.ms': 172_800_000 } }
  return {
    name,
    grants: [{ role: 'streams-application', names: { applicationId: [name], input: [input], output: [output] } }],
    topics: { [input]: ONE, [output]: ONE },
    ownTopics: {
      [`${name}-pages-repartition`]: ONE,
      [`${name}-counts-changelog`]: changelog,
      [`${name}-odradek-topology`]: COMPACTED
    },
    unreported: {
      ...unreported,
      [`ALTER_CONFIGS TOPIC ${name}-`]: 'it has created its changelog'
    },
    prepare: ({ root }) => send(root, input, 'home'),
    async run(site) {
      const builder = new StreamsBuilder()
      builder
        .stream(topic(input, text))
        .groupBy((_, page) => page, { name: 'pages', ...text })
        .windowedBy(TimeWindows.ofSizeWithNoGrace(3_600_000))
        .count({ store: 'counts' })
        .toStream()
        .map(({ key }, count) => [key, count])
        .to(topic(output, { key: string(), value: json<number>() }))

      // A repartition topic has no retention by default, which the policy forbids.
      const topicConfigs = { 'retention.ms': '604800000' }
      const settings = {
        ...site.login,
        topicConfigs,
        applicationId: name,
        commitIntervalMs: 100,
        repartitionPurgeIntervalMs: 500
      }
      const application = new KafkaStreams(builder.build(), { ...settings, ...options })
      const { promise: running, reject } = Promise.withResolvers<never>()
      running.catch(() => {})
      application.closed.catch(reject)
      try {
        await application.start()
        await awaitValue(site, output, '1', running)
        await site.sleep(2000)
        assert.equal(application.error, undefined)
      } finally {
        await application.close()
      }
    }
  }
}

/** The relay's side in Kafka. test/outbox runs the whole relay with this role. */
const outboxRelay: Program = {
  name: 'relay',
  grants: [{ role: 'outbox-relay', names: { topic: ['orders'] } }],
  topics: { orders: ONE },
  ownTopics: { 'odradek-outbox': ONE },
  async run({ kafka }) {
    const host = { kafka, admin: kafka.admin(), producer: {} }
    const publisher = new Publisher(host, 'shop', undefined)
    const unset = { queue: null, partition: null, key: null, timeMs: null, delayMs: null, isDelayed: false, bytes: 0 }
    const row = { ...unset, positionText: '1', id: 'm', topic: 'orders', value: Buffer.from('tea'), headers: '[]' }
    await publisher.takeOver()
    const rejection = await publisher.publish({ id: 'batch', rows: [row] })
    if (rejection !== undefined) throw rejection.error
    // As in the relay, only a new producer takes over. Its registration waits until the commit is complete.
    const successor = new Publisher(host, 'shop', undefined)
    assert.equal(await successor.takeOver(), 'batch')
  }
}

export const CLIENT_PROGRAMS = [producer, consumer('classic'), consumer('consumer'), deadLetters, outboxRelay]
export const QUEUE_PROGRAMS = [queueCreator, queueProducer, queueWorker, queueOperator, resultsWriter, resultsReader]
export const STREAMS_PROGRAMS = [
  streams('stats', {}),
  streams(
    'trends',
    { groupProtocol: 'streams', processingGuarantee: 'at_least_once' },
    { 'WRITE TRANSACTIONAL_ID trends-': 'it uses no transactions' }
  )
]
