// An application with the table `users`, whose topic loses its tombstones at once, on a simulated cluster.
import assert from 'node:assert/strict'
import { string } from '@odradek/client'
import { FetchResponse } from '@odradek/protocol'
import { KafkaStreams, StreamsBuilder, type StreamsOptions } from '@odradek/streams'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import type { World } from '@odradek/world'
import { Wire } from '../../../packages/libraries/client/test/support/wire.ts'

export const text = { key: string(), value: string() }
export const QUICK_CLEANER = { 'log.cleaner.backoff.ms': '200' }
export const QUICK_COMPACTION = {
  'cleanup.policy': 'compact',
  'segment.ms': '100',
  'delete.retention.ms': '100',
  'min.cleanable.dirty.ratio': '0.01'
}

export type Program = (builder: StreamsBuilder) => unknown

/** Like Apache Kafka, the brokers then do not report what compaction has removed. */
export function withoutReports(world: World): World {
  const wire = new Wire(world)
  wire.rewrite(FetchResponse, (response) => ({
    ...response,
    responses: response.responses.map((topic) => ({
      ...topic,
      partitions: topic.partitions.map((partition) => ({ ...partition, unknownTaggedFields: [] }))
    }))
  }))
  return wire.world
}

export class Directory {
  readonly cluster: SimulatedCluster
  readonly machine
  readonly #world: World
  program: Program = (builder) => builder.table('users', { ...text, store: 'users' })

  constructor(cluster: SimulatedCluster, { hasReports }: { readonly hasReports: boolean }) {
    this.cluster = cluster
    this.machine = cluster.machine('directory')
    this.#world = hasReports ? this.machine.world : withoutReports(this.machine.world)
  }

  async start(options: StreamsOptions = {}): Promise<KafkaStreams> {
    const builder = new StreamsBuilder()
    this.program(builder)
    const own = { applicationId: 'app', brokers: this.cluster.brokers, world: this.#world }
    const streams = new KafkaStreams(builder.build(), { ...own, pollMs: 300, ...options })
    streams.closed.catch(() => {})
    await streams.start()
    await this.cluster.sleep(3000)
    return streams
  }

  /** Returns the keys of the table, or the reason why the application has stopped. */
  async run(options?: StreamsOptions): Promise<unknown> {
    const streams = await this.start(options)
    const result = streams.error === undefined ? listKeys(streams) : (streams.error as { reason?: string }).reason
    await streams.close()
    return result ?? assert.ifError(streams.error)
  }

  async send(key: string, value: string | null, topic = 'users'): Promise<void> {
    await using producer = this.cluster.kafka.producer()
    await producer.send(topic, { key, value })
  }

  async configure(name: string, value: string): Promise<void> {
    await this.cluster.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'users', ops: [{ name, value }] }])
  }

  /** Returns when compaction has removed the tombstones so far. */
  async compact(): Promise<void> {
    for (let round = 0; round < 4; round++) {
      await this.cluster.sleep(600)
      await this.send('last', 'user')
    }
    await this.cluster.sleep(600)
  }

  /** Delays the application's requests until `action` has finished. */
  async withoutRequests(action: () => Promise<void>): Promise<void> {
    const requests = Promise.withResolvers<void>()
    this.cluster.intercept = async (_, handle) => {
      await requests.promise
      return handle()
    }
    await this.cluster.sleep(1000)
    await action()
    requests.resolve()
  }

  /** Deletes a key, and returns when its tombstone is gone. */
  async erase(key: string): Promise<void> {
    await this.send(key, null)
    await this.compact()
  }
}

export const listKeys = (streams: KafkaStreams) => Array.from(streams.keyValueStore('users').all(), ([key]) => key)
