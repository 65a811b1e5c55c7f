// How to pass each time and duration of the client, queues, the outbox and the test kit. The keys are the names that
// list-inputs.ts finds.
import { SchemaRegistry } from '@odradek/schema-registry'
import {
  backoff,
  type DurationInput,
  type EmbeddedKafka,
  type Kafka,
  RetryLater,
  retryTopics,
  type SimulatedKafka,
  simulateKafka,
  startKafka,
  TestClock,
  type TimeInput,
  topic
} from 'odradek'
import { postgresStore } from 'odradek/postgres'
import { StreamsBuilder } from 'odradek/streams'
import type { Inputs } from './streams-inputs.ts'

export interface Context {
  readonly cluster: SimulatedKafka
  readonly kafka: Kafka
  /** A name that no other call uses. */
  readonly name: string
}

/** The topic `events` exists, and has a record from TIME_MS. */
const EVENTS = { topic: 'events', partition: 0 }

async function measureSeconds({ cluster }: Context, wait: () => Promise<unknown>): Promise<number> {
  const startMs = cluster.now()
  await wait()
  return Math.round((cluster.now() - startMs) / 10_000) * 10
}

async function readSetting({ kafka }: Context, name: string): Promise<unknown> {
  const [{ entries }] = (await kafka.admin().describeConfigs([{ type: 'TOPIC', name }])).values()
  return entries.get('retention.ms')?.value
}

async function findTopic({ kafka, name }: Context, suffix: string): Promise<string> {
  const topics = await kafka.admin().listTopics()
  return topics.keys().find((each) => each.startsWith(`${name}.`) && each.endsWith(suffix)) ?? ''
}

/** Its database refuses every query, which shows that the arguments were accepted. */
const database = { idleCount: 0, on() {}, connect: refuseQuery, query: refuseQuery } as never
const transaction = { query: refuseQuery } as never
const outbox = ({ kafka }: Context) => postgresStore(kafka, database)
const addToOutbox = async (context: Context, options: object) => [
  await sent(outbox(context).add(transaction, queue(context), 'a', options)),
  await sent(outbox(context).addMany(transaction, queue(context), [{ value: 'a', ...options }]))
]

async function refuseQuery(): Promise<never> {
  throw Object.assign(new Error('There is no database'), { code: 'NO_DATABASE' })
}

/** Starts a run, and stops it after a second. */
async function runBriefly({ cluster }: Context, start: (signal: AbortSignal) => Promise<void>): Promise<void> {
  const stop = new AbortController()
  void cluster.sleep(1000).then(() => stop.abort())
  await start(stop.signal)
}

const consumer = ({ kafka, name }: Context) => kafka.consumer({ groupId: name })
const sharer = ({ kafka, name }: Context) => kafka.shareConsumer({ groupId: name })
const queue = ({ kafka, name }: Context) => kafka.queue(name)
const work = (context: Context, options: object) =>
  runBriefly(context, (signal) => queue(context).work(() => {}, { ...options, signal }))
const run = (context: Context, options: object) =>
  runBriefly(context, (signal) => consumer(context).run('events', () => {}, { ...options, signal }))

/** Delegation tokens need a secret and a login, so the broker's refusal shows that the request was sent. */
const sent = (call: Promise<unknown>) =>
  call.catch((error) => (error.code === 'INVALID_CONFIG' ? Promise.reject(error) : error.code))

async function readDueTime(context: Context, options: object): Promise<number> {
  const jobs = queue(context)
  await jobs.add('a', options)
  return (await jobs.listDelayed())[0].deliverAt
}

export const CLIENT_DURATIONS: Inputs<DurationInput, Context> = {
  'CallOptions.timeoutMs': (timeoutMs, { kafka }) => kafka.admin().describeCluster({ timeoutMs }),
  'Admin.createPartitions(args).timeoutMs': (timeoutMs, { kafka }) =>
    kafka.admin().createPartitions({ events: 2 }, { timeoutMs, validateOnly: true }),
  'Admin.createDelegationToken(args).maxLifetimeMs': (maxLifetimeMs, { kafka }) =>
    sent(kafka.admin().createDelegationToken({ maxLifetimeMs })),
  'Admin.renewDelegationToken(args).renewPeriodMs': (renewPeriodMs, { kafka }) =>
    sent(kafka.admin().renewDelegationToken(Buffer.alloc(1), { renewPeriodMs })),
  'Admin.expireDelegationToken(args).expiryPeriodMs': (expiryPeriodMs, { kafka }) =>
    sent(kafka.admin().expireDelegationToken(Buffer.alloc(1), { expiryPeriodMs })),
  'ListTransactionsOptions.durationMs': (durationMs, { kafka }) => kafka.admin().listTransactions({ durationMs }),
  'the configs of createTopics()': async (value, context) => {
    await context.kafka.admin().createTopics([{ name: context.name, configs: { 'retention.ms': value } }])
    return readSetting(context, context.name)
  },
  'the configs of topic()': (value) => topic('t', { config: { configs: { 'retention.ms': value } } }).config,
  'AlterConfigs.ops.value': async (value, context) => {
    const { kafka, name } = context
    await kafka.admin().createTopics([{ name }])
    await kafka.admin().incrementalAlterConfigs([{ type: 'TOPIC', name, ops: [{ name: 'retention.ms', value }] }])
    return readSetting(context, name)
  },
  'HealthOptions.stalledAfterMs': (stalledAfterMs, { kafka }) => void kafka.health({ stalledAfterMs }),
  'Kafka.close(options).timeoutMs': (timeoutMs, { cluster }) => cluster.kafka().close({ timeoutMs }),
  'SendOptions.timeoutMs': async (timeoutMs, { kafka }) =>
    void (await kafka.producer().send('other', { value: 'a' }, { timeoutMs })),
  'ProducerCloseOptions.timeoutMs': (timeoutMs, { kafka }) => kafka.producer().close({ timeoutMs }),
  'ProducerCloseOptions.idleTimeoutMs': (idleTimeoutMs, { kafka }) => kafka.producer().close({ idleTimeoutMs }),
  'Consumer.poll(options)': async (value, context) => {
    await using reader = context.kafka.consumer()
    reader.assign([{ topic: 'empty', partition: 0 }])
    return await measureSeconds(context, () => reader.poll(value))
  },
  'PollOptions.timeoutMs': async (timeoutMs, context) => {
    await using reader = context.kafka.consumer()
    reader.assign([{ topic: 'empty', partition: 0 }])
    return await measureSeconds(context, () => reader.poll({ timeoutMs }))
  },
  'ShareConsumer.poll(options)': async (value, context) => {
    await using reader = sharer(context)
    reader.subscribe(['empty'])
    return await measureSeconds(context, () => reader.poll(value))
  },
  'RunOptions.timeoutMs': (timeoutMs, context) => run(context, { timeoutMs }),
  'RunOptions.endTimeoutMs': (endTimeoutMs, context) => run(context, { endTimeoutMs }),
  'BatchOptions.maxWaitMs': (maxWaitMs, context) =>
    runBriefly(context, (signal) => consumer(context).runBatch('events', () => {}, { maxWaitMs, signal })),
  'ShareRunOptions.endTimeoutMs': (endTimeoutMs, context) =>
    runBriefly(context, (signal) => sharer(context).run('events', () => {}, { endTimeoutMs, signal })),
  'backoff(options).initialMs': (initialMs) => backoff(1, { initialMs }).delayMs(2),
  'backoff(options).maxMs': (maxMs) => backoff(1, { maxMs }).delayMs(30),
  'RetryTopicsOptions.delaysMs': (value) => retryTopics({ delaysMs: [value] }).delaysMs,
  'RetryLaterOptions.afterMs': (afterMs) => new RetryLater({ afterMs }).afterMs,

  'JobOptions.delayMs': async (delayMs, context) =>
    Math.round(((await readDueTime(context, { delayMs })) - context.cluster.now()) / 10_000),
  'AddManyOptions.timeoutMs': (timeoutMs, context) => queue(context).addMany([{ value: 'a' }], { timeoutMs }),
  'ScheduleOptions.everyMs': async (everyMs, context) => {
    const jobs = queue(context)
    await jobs.schedule('a', 'b', { everyMs })
    return (await jobs.getSchedule('a'))?.everyMs
  },
  'QueueOptions.failedRetentionMs': async (failedRetentionMs, context) => {
    await context.kafka.queue(context.name, { failedRetentionMs }).setUp()
    return readSetting(context, await findTopic(context, 'failed'))
  },
  'ResultsOptions.retentionMs': async (retentionMs, context) => {
    await context.kafka.queue(context.name, { results: { retentionMs } }).setUp()
    return readSetting(context, await findTopic(context, 'results'))
  },
  'WaitOptions.timeoutMs': async (timeoutMs, context) => {
    await using jobs = context.kafka.queue(context.name, { results: {} })
    const ticket = await jobs.submit('a')
    return await measureSeconds(context, () => sent(jobs.result(ticket, { timeoutMs })))
  },
  'LimitChanges.rate.perMs': async (perMs, context) => {
    const jobs = queue(context)
    await jobs.setLimits({ rate: { jobs: 1, perMs } })
    return (await jobs.limits()).rate
  },
  'PauseOptions.forMs': async (forMs, context) => {
    const jobs = queue(context)
    await jobs.setUp()
    await jobs.pause({ forMs })
    const { pause } = await jobs.limits()
    return Number(pause?.until) - Number(pause?.since)
  },
  'Queue.close(options).timeoutMs': (timeoutMs, context) => queue(context).close({ timeoutMs }),
  'WorkOptions.timeoutMs': (timeoutMs, context) => work(context, { timeoutMs }),
  'WorkOptions.endTimeoutMs': (endTimeoutMs, context) => work(context, { endTimeoutMs }),
  'WorkOptions.graceMs': (graceMs, context) => work(context, { graceMs }),
  'BackoffOptions.initialMs': (initialMs, context) => work(context, { backoff: { initialMs } }),
  'BackoffOptions.maxMs': (maxMs, context) => work(context, { backoff: { maxMs } }),

  'PostgresStore.add(options).delayMs,PostgresStore.addMany(jobs).delayMs': (delayMs, context) =>
    addToOutbox(context, { delayMs }),
  'OnceOptions.retentionMs': (retentionMs, context) => void outbox(context).once('a', () => {}, { retentionMs }),
  'OnceOptions.freezeTimeoutMs': (freezeTimeoutMs, context) =>
    void outbox(context).once('a', () => {}, { freezeTimeoutMs }),

  'ConnectionOptions.timeoutMs': (timeoutMs) => void new SchemaRegistry({ url: 'http://localhost', timeoutMs }),
  'ConnectionOptions.requestTimeoutMs': (requestTimeoutMs) =>
    void new SchemaRegistry({ url: 'http://localhost', requestTimeoutMs }),
  'ConnectionOptions.retryBackoffMs': (retryBackoffMs) =>
    void new SchemaRegistry({ url: 'http://localhost', retryBackoffMs }),

  'the settings of Streams': (commitIntervalMs, context) => application(context, { commitIntervalMs }).close(),
  'StreamsCloseOptions.timeoutMs': (timeoutMs, context) => application(context).close({ timeoutMs }),

  'SimulatedKafka.sleep(ms)': (value, context) => measureSeconds(context, () => context.cluster.sleep(value)),
  'SimulatedKafka.skip(ms)': (value, context) => measureSeconds(context, () => context.cluster.skip(value)),
  'SimulatedProcess.sleep(ms)': (value, context) => measureSeconds(context, () => context.cluster.spawn().sleep(value))
}

function application({ cluster, name }: Context, options: object = {}) {
  const builder = new StreamsBuilder()
  builder.stream('events').to('other')
  return cluster.streams(builder.build(), { applicationId: name, ...options })
}

export const BROKER_DURATIONS: Inputs<DurationInput> = {
  'SimulateKafkaOptions.maxVirtualMs': (maxVirtualMs) => simulateKafka({ brokers: 1, maxVirtualMs }, async () => {}),
  'SimulateKafkaOptions.config': (value) =>
    simulateKafka({ brokers: 1, config: { 'log.retention.ms': value } }, async () => {}),
  'StartKafkaOptions.config': (value) => withBroker(() => {}, { 'log.retention.ms': value }),
  'RequestFault.delayMs': (delayMs) => withBroker((broker) => void broker.inject('Produce', { delayMs })),
  'the property metadataDelayMs': (value) =>
    withBroker((broker) => {
      broker.metadataDelayMs = value
      return broker.metadataDelayMs
    }),
  'TestClock.advance(duration)': async (value) => {
    const clock = new TestClock()
    await clock.advance(value)
    return Math.round((clock.now() - Date.now()) / 10_000)
  }
}

async function withBroker(use: (broker: EmbeddedKafka) => unknown, config = {}): Promise<unknown> {
  await using broker = await startKafka({ logLevel: 'OFF', config })
  return use(broker)
}

export const CLIENT_TIMES: Inputs<TimeInput, Context> = {
  'ProducerRecord.timestamp': async (timestamp, { kafka }) =>
    (await kafka.producer().send('other', { value: 'a', timestamp })).timestamp,
  'Admin.listOffsets(args).spec.timestamp': async (timestamp, { kafka }) =>
    kafka.admin().listOffsets([{ ...EVENTS, spec: { timestamp } }]),
  'Consumer.offsetsForTimes(times).timestamp': (timestamp, { kafka }) =>
    kafka.consumer().offsetsForTimes([{ ...EVENTS, timestamp }]),
  'PostgresStore.add(options).at,PostgresStore.addMany(jobs).at': (at, context) => addToOutbox(context, { at }),
  'JobOptions.at': (at, context) => readDueTime(context, { at })
}
