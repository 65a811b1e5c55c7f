// Settings that affect each other, in Apache Kafka and in Odradek: the records that are kept, and the effective values,
// while they run, after a restart with other settings in the file, and after kill -9.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import {
  CreateTopicsRequest,
  CreateTopicsResponse,
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  decodeRecords,
  ErrorCode,
  encodeBatch,
  FetchRequest,
  FetchResponse,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  iterateBatches,
  ListOffsetsRequest,
  ListOffsetsResponse,
  ProduceRequest,
  ProduceResponse
} from '@odradek/protocol'
import { RawClient } from '../../packages/node/broker/test/support/raw-client.ts'
import { type BrokerKind, type BrokerProcess, startBroker, temporaryDir } from '../support/brokers.ts'
import { settingsCases } from '../support/settings-cases.ts'
import { kafkaClassPath, toolchain } from '../support/toolchains.ts'

type Settings = Readonly<Record<string, string | null>>

const TOPIC = 2
const BROKER = 4
const LEADER_IS_COMING: readonly number[] = [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.NOT_LEADER_OR_FOLLOWER]
/** Logs are looked at, and cleaned, several times a second. */
const busy = {
  'log.retention.check.interval.ms': '300',
  'log.initial.task.delay.ms': '100',
  'log.cleaner.backoff.ms': '200'
}

/** Repeats the request until the response is as expected; reports the last response otherwise. */
async function settles<T>(ask: () => Promise<T>, expected: T): Promise<void> {
  const deadline = performance.now() + 60_000
  for (;;) {
    const response = await ask()
    if (JSON.stringify(response) === JSON.stringify(expected)) return
    if (performance.now() > deadline) assert.deepEqual(response, expected)
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
}

class Subject implements AsyncDisposable {
  readonly #kind: BrokerKind
  readonly #dataDir = temporaryDir('settings')
  #broker: BrokerProcess | undefined
  #client!: RawClient

  constructor(kind: BrokerKind) {
    this.#kind = kind
  }

  async start(file: Record<string, string>): Promise<void> {
    const options = {
      kind: this.#kind,
      dataDir: this.#dataDir,
      overrides: { ...busy, ...file },
      startTimeoutMs: 200_000
    }
    this.#broker = await startBroker(options)
    this.#client = await RawClient.connect(this.#broker.port, { answerTimeoutMs: 60_000 })
  }

  async stop(): Promise<void> {
    this.#client.close()
    await this.#broker?.stop()
  }

  async kill(): Promise<void> {
    this.#client.close()
    await this.#broker?.kill()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#client?.close()
    await this.#broker?.[Symbol.asyncDispose]()
  }

  async create(name: string, settings: Settings = {}): Promise<void> {
    const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value }))
    const request = { topics: [{ name, numPartitions: 1, replicationFactor: 1, configs }], timeoutMs: 60_000 }
    const { topics } = await this.#client.call(CreateTopicsRequest, CreateTopicsResponse, 7, request)
    assert.equal(topics[0].errorCode, ErrorCode.NONE, `${name}: ${topics[0].errorMessage}`)
  }

  async alter(resourceType: number, resourceName: string, settings: Settings): Promise<number> {
    const configs = Object.entries(settings).map(([name, value]) => ({
      name,
      value,
      configOperation: value === null ? 1 : 0
    }))
    const request = { resources: [{ resourceType, resourceName, configs }] }
    const { responses } = await this.#client.call(
      IncrementalAlterConfigsRequest,
      IncrementalAlterConfigsResponse,
      1,
      request
    )
    return responses[0].errorCode
  }

  async describe(
    resourceType: number,
    resourceName: string,
    configurationKeys: string[]
  ): Promise<Record<string, string | null>> {
    const request = { resources: [{ resourceType, resourceName, configurationKeys }] }
    const { results } = await this.#client.call(DescribeConfigsRequest, DescribeConfigsResponse, 4, request)
    return Object.fromEntries(results[0].configs.map(({ name, value }) => [name, value]))
  }

  async produce(name: string, records: Buffer): Promise<number> {
    for (;;) {
      const topicData = [{ name, partitionData: [{ index: 0, records }] }]
      const { responses } = await this.#client.call(ProduceRequest, ProduceResponse, 12, {
        acks: -1,
        timeoutMs: 30_000,
        topicData
      })
      const { errorCode } = responses[0].partitionResponses[0]
      if (!LEADER_IS_COMING.includes(errorCode)) return errorCode
    }
  }

  async #offset(name: string, timestamp: number): Promise<number> {
    for (;;) {
      const request = { replicaId: -1, topics: [{ name, partitions: [{ partitionIndex: 0, timestamp }] }] }
      const { topics } = await this.#client.call(ListOffsetsRequest, ListOffsetsResponse, 8, request)
      const { errorCode, offset } = topics[0].partitions[0]
      if (!LEADER_IS_COMING.includes(errorCode)) return offset
    }
  }

  /** The start offset of the log, and the offsets of its records after the name of their codec. */
  async kept(topic: string): Promise<string> {
    const start = await this.#offset(topic, -2)
    const end = await this.#offset(topic, -1)
    const words: (string | number | bigint)[] = []
    for (let fetchOffset = start; fetchOffset < end;) {
      const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 10 << 20 }] }]
      const { responses } = await this.#client.call(FetchRequest, FetchResponse, 12, {
        maxWaitMs: 0,
        minBytes: 0,
        topics
      })
      const batches = iterateBatches(responses[0].partitions[0].records ?? Buffer.alloc(0))
      if (batches.length === 0) break
      for (const batch of batches) {
        if (batch.compression !== 'none') words.push(batch.compression)
        words.push(...decodeRecords(batch).map(({ offset }) => offset))
        fetchOffset = Number(batch.lastOffset) + 1
      }
    }
    return `${start}:${words.map((word) => ` ${word}`).join('')}`
  }
}

async function keepsWhatItShould(subject: Subject): Promise<void> {
  for (const [topic, { kept }] of Object.entries(settingsCases))
    await settles(async () => `${topic} ${await subject.kept(topic)}`, `${topic} ${kept}`)
}

/** Tests which of the record sizes at the configured limits are accepted. */
async function sizesTaken(subject: Subject): Promise<number[]> {
  const taken: number[] = []
  for (const size of [50_000, 60_000, 70_000, 80_000, 90_000]) {
    const errorCode = await subject.produce(
      'plain',
      encodeBatch({ records: [{ value: Buffer.alloc(size - 1_000) }], timestamp: Date.now() })
    )
    if (errorCode === ErrorCode.NONE) taken.push(size)
    else assert.equal(errorCode, ErrorCode.MESSAGE_TOO_LARGE)
  }
  return taken
}

describe('settings that affect each other', { timeout: 900_000 }, () => {
  for (const kind of ['odradek', 'apache'] as const) {
    test(`keep their meaning over restarts: ${kind}`, async (t) => {
      if (kind === 'apache' && toolchain(t, 'Java with Maven', kafkaClassPath) === undefined) return
      await using subject = new Subject(kind)
      await subject.start({
        'message.max.bytes': '90000',
        'log.retention.hours': '100',
        'log.retention.minutes': '120'
      })
      await subject.create('plain')
      for (const [topic, { before, batches }] of Object.entries(settingsCases)) {
        await subject.create(topic, { 'max.message.bytes': '1000000', 'retention.ms': '-1', ...before })
        for (const batch of batches) await subject.produce(topic, batch)
      }
      for (const [topic, { after }] of Object.entries(settingsCases))
        if (after) await subject.alter(TOPIC, topic, after)
      await keepsWhatItShould(subject)

      // Settings of one broker override those of the cluster, which override the file.
      const retention = () => subject.describe(TOPIC, 'plain', ['retention.ms'])
      await settles(retention, { 'retention.ms': '7200000' })
      assert.deepEqual(await sizesTaken(subject), [50_000, 60_000, 70_000, 80_000, 90_000])
      await subject.alter(BROKER, '', { 'message.max.bytes': '80000', 'log.retention.ms': '5000000' })
      await subject.alter(BROKER, '1', { 'message.max.bytes': '70000' })
      await settles(() => sizesTaken(subject), [50_000, 60_000, 70_000])
      await settles(retention, { 'retention.ms': '5000000' })

      await subject.stop()
      await subject.start({ 'message.max.bytes': '60000', 'log.retention.hours': '1' })
      await keepsWhatItShould(subject)
      assert.deepEqual(await sizesTaken(subject), [50_000, 60_000, 70_000])
      await subject.alter(BROKER, '1', { 'message.max.bytes': null })
      await settles(() => sizesTaken(subject), [50_000, 60_000, 70_000, 80_000])

      await subject.kill()
      await subject.start({ 'message.max.bytes': '60000', 'log.retention.hours': '1' })
      await keepsWhatItShould(subject)
      assert.deepEqual(await sizesTaken(subject), [50_000, 60_000, 70_000, 80_000])
      await subject.alter(BROKER, '', { 'message.max.bytes': null, 'log.retention.ms': null })
      await settles(() => sizesTaken(subject), [50_000, 60_000])
      await settles(retention, { 'retention.ms': '3600000' })
    })
  }
})
