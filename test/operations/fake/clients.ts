// The consumer and the producer of a FakeCluster.
import { topicPartitionKey } from '@odradek/base'
import type { Header, TopicPartition } from '@odradek/client'
import { offsetAt, partitionInfo } from './admin.ts'
import type { FakeCluster, FakeRecord } from './cluster.ts'

const toBytes = (text: FakeRecord['value'] | undefined) => (text == null ? null : Buffer.from(text))

export class FakeConsumer {
  readonly #cluster: FakeCluster
  readonly #isolationLevel: unknown
  readonly #paused = new Set<string>()
  #positions = new Map<string, number>()

  constructor(cluster: FakeCluster, settings: Record<string, unknown>) {
    this.#cluster = cluster
    this.#isolationLevel = settings['isolation.level']
    cluster.consumers.add(this)
  }

  partitionsFor(topic: string) {
    const cluster = this.#cluster
    return cluster.call('partitionsFor', () => cluster.topic(topic).map((one) => partitionInfo(cluster, one)))
  }

  listTopics() {
    const cluster = this.#cluster
    return cluster.call('listTopics', () =>
      Map.groupBy(
        cluster.partitions.map((one) => partitionInfo(cluster, one)),
        ({ topic }) => topic
      )
    )
  }

  #offsets(wanted: TopicPartition[], spec: string) {
    const cluster = this.#cluster
    return cluster.keyed('offsets', wanted, topicPartitionKey, (one) =>
      offsetAt(cluster, one, spec, this.#isolationLevel)
    )
  }

  beginningOffsets = (wanted: TopicPartition[]) => this.#offsets(wanted, 'earliest')
  endOffsets = (wanted: TopicPartition[]) => this.#offsets(wanted, 'latest')
  offsetsForTimes = (wanted: (TopicPartition & { timestamp: number })[]) =>
    this.#cluster.keyed('offsets', wanted, topicPartitionKey, (one) => {
      const offset = offsetAt(this.#cluster, one, one, undefined)
      return offset < 0 ? null : { offset }
    })
  seek = (one: TopicPartition, offset: number) => this.#positions.set(topicPartitionKey(one), offset)
  seekToBeginning = (wanted: TopicPartition[]) => wanted.map((one) => this.seek(one, this.#cluster.find(one).start))
  seekToEnd = (wanted: TopicPartition[]) => wanted.map((one) => this.seek(one, this.#cluster.find(one).records.length))
  position = async (one: TopicPartition) => this.#positions.get(topicPartitionKey(one))
  pause = (wanted: TopicPartition[]) => wanted.map((one) => this.#paused.add(topicPartitionKey(one)))
  resume = (wanted: TopicPartition[]) => wanted.map((one) => this.#paused.delete(topicPartitionKey(one)))
  close = async () => void this.#cluster.consumers.delete(this)

  assign(wanted: TopicPartition[]): void {
    this.#positions = new Map(wanted.map((one) => [topicPartitionKey(one), 0]))
  }

  [Symbol.asyncDispose]() {
    return this.close()
  }

  /** Two offsets of each partition. A refused `fetch` of a partition is silence, as a real consumer retries it. */
  async poll({ signal }: { signal?: AbortSignal }) {
    await this.#cluster.call('poll', () => signal?.throwIfAborted())
    return [...this.#positions].flatMap(([key, position]) => {
      if (this.#paused.has(key) || this.#cluster.refusals[`fetch ${key}`]) return []
      const one = this.#cluster.find(key)
      const end = Math.min(position + 2, offsetAt(this.#cluster, one, 'latest', this.#isolationLevel))
      this.#positions.set(key, Math.max(position, end))
      return one.records.slice(position, end).flatMap((record, at) => {
        if (record === null || (record.isAborted && this.#isolationLevel === 'read_committed')) return []
        const [rawKey, rawValue] = [toBytes(record.key), toBytes(record.value)]
        return {
          topic: one.topic,
          partition: one.partition,
          offset: position + at,
          timestamp: this.#cluster.world.clock.now() - (record.ageMs ?? 0),
          rawKey,
          rawValue,
          key: rawKey,
          value: rawValue,
          headers: Object.entries(record.headers ?? {}).map(([name, text]) => ({ key: name, value: toBytes(text) })),
          header: (name: string) => toBytes(record.headers?.[name])
        }
      })
    })
  }
}

interface Sent {
  key?: unknown
  value: unknown
  partition?: number
  headers?: Header[]
}

export function fakeProducer(cluster: FakeCluster) {
  const sending: Promise<unknown>[] = []
  const flush = () => Promise.all(sending)
  return {
    flush,
    close: flush,
    partitionsFor: async (topic: string) => cluster.topic(topic),
    send(
      topic: string,
      { key, value, partition, headers = [] }: Sent,
      done?: (error: Error | null, metadata: object | null) => void
    ) {
      const words = [
        'send',
        `${topic}-${partition ?? '*'}`,
        `${key ?? null}=${value}`,
        ...headers.map((one) => `${one.key}:${one.value}`)
      ]
      const sent = cluster.call('send', () => {
        cluster.write(words.join(' '))
        return { partition: partition ?? 0, offset: 0 }
      })
      if (typeof done === 'function')
        sending.push(
          sent.then(
            (metadata) => done(null, metadata),
            (error) => done(error, null)
          )
        )
      return sent
    }
  }
}
