// The topics that store source offsets: the cluster's shared offsets topic, and per-connector topics
// (`offsets.storage.topic`). Offsets in a per-connector topic are copied to the shared topic, so that the connector can
// switch back to it.

import type { Kafka } from '@odradek/client'
import type { World } from '@odradek/world'
import type { ConnectObject } from '../data/value.ts'
import { LogBacking } from '../offsets/log-backing.ts'
import {
  type ConnectorOffset,
  type OffsetEntry,
  OffsetStore,
  partitionText,
  type SourceOffsets
} from '../offsets/offset-store.ts'
import type { Settings } from '../settings.ts'
import { ensureTopic, internalTopicName } from './internal-topics.ts'

export interface SourceOffsetsOptions {
  readonly world: World
  readonly kafka: Kafka
  readonly worker: Settings
  readonly clientId: string
  /** True when offsets are written in transactions. */
  readonly isReadCommitted: boolean
}

interface Opened {
  readonly store: OffsetStore
  readonly backing: LogBacking
}

const LOGGER = 'org.apache.kafka.connect.storage.ConnectorOffsetBackingStore'

export class OffsetTopics {
  readonly shared: OffsetStore
  readonly #options: SourceOffsetsOptions
  readonly #backing: LogBacking
  readonly #own = new Map<string, Promise<Opened>>()

  constructor(options: SourceOffsetsOptions) {
    this.#options = options
    this.#backing = this.#offsetBacking(internalTopicName(options.worker, 'offset'))
    this.shared = new OffsetStore(this.#backing)
  }

  start(): Promise<void> {
    return this.shared.start()
  }

  async stop(): Promise<void> {
    const own = await Promise.allSettled(this.#own.values())
    await Promise.all([
      this.#backing.close(),
      ...own.map((opened) => (opened.status === 'fulfilled' ? opened.value.backing.close() : undefined))
    ])
  }

  /** Returns the connector's primary offsets topic. */
  offsetsTopic(connector: Settings): string {
    return connector['offsets.storage.topic']?.trim() || internalTopicName(this.#options.worker, 'offset')
  }

  of(connector: Settings): SourceOffsets {
    const topic = this.offsetsTopic(connector)
    if (topic === internalTopicName(this.#options.worker, 'offset')) return this.shared
    return new ConnectorTopicOffsets(
      this.shared,
      () => this.#open(topic),
      (...args) => this.copy(...args)
    )
  }

  /** Copies offsets to the workers' topic. The connector's own topic is authoritative, so a failure is only logged. */
  async copy(connector: string, entries: readonly ConnectorOffset[]): Promise<void> {
    await this.shared.put(connector, entries).catch((error) => {
      this.#options.world.logger.log(
        'WARN',
        LOGGER,
        `${connector}: the offsets could not be copied to the topic of the workers`,
        error
      )
    })
  }

  #open(topic: string): Promise<OffsetStore> {
    let opening = this.#own.get(topic)
    if (opening === undefined) {
      opening = this.#openConnectorTopic(topic)
      this.#own.set(topic, opening)
      opening.catch(() => this.#own.delete(topic))
    }
    return opening.then(({ store }) => store)
  }

  async #openConnectorTopic(topic: string): Promise<Opened> {
    const { kafka, worker } = this.#options
    const admin = kafka.admin()
    try {
      await ensureTopic(admin, worker, 'offset', topic)
    } finally {
      await admin.close()
    }
    const backing = this.#offsetBacking(topic)
    const store = new OffsetStore(backing)
    await store.start().catch(async (error) => {
      await backing.close()
      throw error
    })
    return { store, backing }
  }

  #offsetBacking(topic: string): LogBacking {
    const { world, kafka, clientId, isReadCommitted } = this.#options
    return new LogBacking({ world, kafka, topic, clientId: `${clientId}offsets`, isReadCommitted })
  }
}

class ConnectorTopicOffsets implements SourceOffsets {
  readonly #shared: OffsetStore
  readonly #open: () => Promise<OffsetStore>
  readonly #copy: SourceOffsets['put']
  #own: OffsetStore | undefined

  constructor(shared: OffsetStore, open: () => Promise<OffsetStore>, copy: SourceOffsets['put']) {
    this.#shared = shared
    this.#open = open
    this.#copy = copy
  }

  async refresh(): Promise<void> {
    this.#own = await this.#open()
    await Promise.all([this.#own.refresh(), this.#shared.refresh()])
  }

  get(connector: string, partition: ConnectObject): ConnectObject | undefined {
    return this.#own?.get(connector, partition) ?? this.#shared.get(connector, partition)
  }

  offsetEntries(connector: string): OffsetEntry[] {
    const entries = [...this.#shared.offsetEntries(connector), ...(this.#own?.offsetEntries(connector) ?? [])]
    return [...new Map(entries.map((entry) => [partitionText(entry.partition), entry])).values()]
  }

  async put(connector: string, entries: readonly ConnectorOffset[]): Promise<void> {
    const own = await this.#open()
    // An offset must be deleted in both topics, otherwise it would reappear.
    const forgotten = entries.filter(({ offset }) => offset === null)
    if (forgotten.length > 0) await this.#shared.put(connector, forgotten)
    await own.put(connector, entries)
    const kept = entries.filter(({ offset }) => offset !== null)
    await this.#copy(connector, kept)
  }
}
