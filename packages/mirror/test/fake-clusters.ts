// The clusters west and east as plain objects in virtual time, with a connector that runs between them.
import type { TestContext } from 'node:test'
import { topicPartitionKey } from '@odradek/base'
import type { ConsumerOptions, Kafka, KafkaError, TopicPartition } from '@odradek/client'
import {
  type ConnectObject,
  type Refusal,
  type Settings,
  type SourceConnector,
  type SourceRecord,
  sleep
} from '@odradek/connect'
import { FakeCalls } from '@odradek/testkit/fake-calls'
import type { World } from '@odradek/world'
import { Pair } from '../src/pair.ts'

export const [FIRST_ID, SECOND_ID] = ['AAAAAAAAQACAAAAAAAAAAQ', 'BBBBBBBBQBCBBBBBBBBBBQ']
export const SYNCS = 'mm2-offset-syncs.east.internal'
export const CHECKPOINTS = 'west.checkpoints.internal'

interface Stored {
  readonly key?: Buffer
  readonly value?: Buffer
  readonly timestamp?: number
  readonly headers?: Record<string, Buffer>
}

/** A second partition is stored like a topic, under the name `topic#1`. */
const logName = ({ topic, partition }: TopicPartition): string => (partition === 0 ? topic : `${topic}#1`)
const parseLogName = (name: string) => ({ topic: name.split('#')[0], partition: Number(name.includes('#')) })

export const fakeTopic = (length = 0, topicId: string | undefined = FIRST_ID) => ({
  topicId: topicId as string | undefined,
  start: 0,
  records: Array.from({ length }, (): Stored => ({}))
})

type Side = 'west' | 'east'

const results = <T>(values: (readonly [string, T])[] = [], errors = new Map<string, KafkaError>()) => ({
  values: new Map(values),
  errors
})

export class FakeClusters extends FakeCalls {
  readonly west = new Map([['a', fakeTopic(3)]])
  readonly east = new Map<string, ReturnType<typeof fakeTopic>>()
  /** The offsets of groups in west, by topic. */
  readonly groups = new Map<string, Record<string, number>>()
  /** The errors for new topics, by their names. */
  readonly uncreatable = new Map<string, KafkaError>()
  /** The stored source offsets, by topic. */
  readonly offsets = new Map<string, ConnectObject>()
  readonly yielded: SourceRecord[] = []
  readonly warnings: string[] = []
  /** As with auto.offset.reset=latest. */
  startsAtEnd = false
  deliver: (record: SourceRecord, place: { offset: number }) => void = () => {}
  refuse: (refusal: Refusal) => void = () => {}
  /** Resolves with the error of the connector. */
  ended: Promise<unknown> = Promise.resolve()
  readonly #stopping = new AbortController()

  constructor(t: TestContext) {
    super()
    const onSide = (create: (side: Side, options: ConsumerOptions) => object) =>
      function (this: Pair, kafka: Kafka, options: ConsumerOptions) {
        return create(kafka === this.sourceKafka ? 'west' : 'east', options)
      }
    t.mock.method(
      Pair.prototype,
      'admin',
      onSide((side) => this.#admin(side))
    )
    t.mock.method(
      Pair.prototype,
      'consumer',
      onSide((side, options) => this.#consumer(side, options))
    )
    t.mock.method(Pair.prototype, 'producer', () => this.client('syncs', { send() {}, flush() {} }))
    t.mock.method(Pair.prototype, 'close', this.method('pair.close'))
  }

  async run(create: (world: World, version: string) => SourceConnector, settings: Settings = {}): Promise<void> {
    const context = {
      settings: {
        'source.cluster.alias': 'west',
        'target.cluster.alias': 'east',
        'source.cluster.bootstrap.servers': '127.0.0.1:1',
        'target.cluster.bootstrap.servers': '127.0.0.1:1',
        'emit.heartbeats.enabled': 'false',
        ...settings
      },
      signal: this.#stopping.signal,
      offsetOf: async (each: TopicPartition) => this.offsets.get(logName(each)),
      onDelivered: (listener: FakeClusters['deliver']) => (this.deliver = listener),
      onRefused: (listener: FakeClusters['refuse']) => (this.refuse = listener),
      log: (message: string, level?: string) => level === 'WARN' && this.warnings.push(message)
    }
    const read = async (): Promise<void> => {
      for await (const some of create(this.world, '1').read(context as never)) this.yielded.push(...[some].flat())
    }
    this.ended = read().catch((error) => error)
    await this.pass(1000)
  }

  stop(): Promise<unknown> {
    this.#stopping.abort()
    return this.complete(this.ended)
  }

  #admin(side: Side): object {
    const topics = this[side]
    const offsetsOf = (group: string) =>
      Object.entries(this.groups.get(group) ?? {}).map(([topic, offset]) => ({
        ...parseLogName(topic),
        offset,
        metadata: 'm'
      }))
    return this.client(side, {
      listTopics: () => new Map([...topics].filter(([name]) => !name.includes('#'))),
      describeCluster: () => ({ nodes: [{ host: 'one' }] }),
      describeTopics: (names: string[]) =>
        results(
          names.map((name) => [name, { ...topics.get(name), partitions: topics.has(`${name}#1`) ? [{}, {}] : [{}] }])
        ),
      describeConfigs: (all: { name: string }[]) =>
        results(all.map(({ name }) => [name, { name, entries: [{ name: 'retention.ms', value: '-1' }] }])),
      incrementalAlterConfigs: () => results(),
      describeAcls: () => [{ resourceName: 'a' }],
      createAcls() {},
      createTopics: (all: { name: string }[]) => {
        for (const { name } of all) if (!this.uncreatable.has(name)) topics.set(name, fakeTopic())
        return results(
          [],
          new Map([...this.uncreatable].filter(([refused]) => all.some(({ name }) => name === refused)))
        )
      },
      listGroups: () =>
        side === 'west' ? [...this.groups.keys()].map((groupId) => ({ groupId, type: groupId.split(':')[1] })) : [],
      listConsumerGroupOffsets: (groups: string[]) =>
        results(side === 'west' ? groups.map((group) => [group, { offsets: [null, ...offsetsOf(group)] }]) : []),
      listOffsets: () =>
        results(
          [...topics].map(([name, { records }]) => [topicPartitionKey(parseLogName(name)), { offset: records.length }])
        ),
      alterConsumerGroupOffsets: () => results(),
      close() {}
    })
  }

  #consumer(side: Side, { onOffsetReset }: ConsumerOptions): object {
    let positions = new Map<string, number | undefined>()
    const paused = new Set<string>()
    const find = (topic: string) => this[side].get(topic) ?? fakeTopic()
    const fetch = ([topic, position]: [string, number | undefined]) => {
      const { topicId, start, records } = find(topic)
      if (paused.has(topic)) return []
      let from = position ?? (this.startsAtEnd ? records.length : start)
      if (from < start || from > records.length) {
        onOffsetReset?.({ ...parseLogName(topic), offset: from })
        from = start
      }
      positions.set(topic, records.length)
      return records.slice(from).map(({ key = null, value = null, timestamp = 7, headers }, at) => ({
        ...parseLogName(topic),
        topicId,

        offset: from + at,
        timestamp,
        rawKey: key,
        rawValue: value,
        headers: Object.entries(headers ?? {}).map(([name, bytes]) => ({ key: name, value: bytes })),
        header: (name: string) => headers?.[name]
      }))
    }
    return {
      ...this.client(`${side}.consumer`, {
        poll: async ({ timeoutMs, signal }: { timeoutMs: number; signal?: AbortSignal }) => {
          const records = [...positions].flatMap(fetch)
          if (records.length === 0) await sleep(this.world, timeoutMs, signal)
          signal?.throwIfAborted()
          return records
        },
        partitionsFor: () => [],
        position: ({ topic }: TopicPartition) => positions.get(topic) ?? 0,
        beginningOffsets: (all: TopicPartition[]) =>
          new Map(all.map((each) => [topicPartitionKey(each), find(logName(each)).start])),
        endOffsets: (all: TopicPartition[]) =>
          new Map(all.map((each) => [topicPartitionKey(each), find(logName(each)).records.length])),
        close() {}
      }),
      assign: (all: TopicPartition[]) =>
        (positions = new Map(all.map(logName).map((name) => [name, positions.get(name)]))),
      seek: (each: TopicPartition, offset: number) => positions.set(logName(each), offset),
      seekToBeginning: ([each]: TopicPartition[]) => positions.set(logName(each), find(logName(each)).start),
      pause: ([each]: TopicPartition[]) => paused.add(logName(each)),
      resume: ([each]: TopicPartition[]) => paused.delete(logName(each))
    }
  }
}
