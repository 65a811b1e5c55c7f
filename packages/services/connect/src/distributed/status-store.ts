// Reads the cluster's status topic, and writes this worker's status updates to it.

import type { Kafka } from '@odradek/client'
import type { World } from '@odradek/world'
import type { State } from '../herder/connector-state.ts'
import type { Settings } from '../settings.ts'
import { internalTopicName } from './internal-topics.ts'
import { type Status, type StatusRecord, StatusState, statusRecords } from './status-state.ts'
import { type LogRecord, TopicLog } from './topic-log.ts'
import { CONNECTOR, type Unit } from './work.ts'

const LOGGER = 'org.apache.kafka.connect.storage.KafkaStatusBackingStore'

export interface Report {
  readonly state: State
  readonly trace?: string
  readonly version?: string
}

export class StatusStore {
  state = new StatusState()
  /** The latest group generation that this worker knows. */
  generation = 0
  readonly #world: World
  readonly #topic: string
  readonly #workerId: string
  readonly #log: TopicLog
  /** Pending writes. */
  #writing: Promise<unknown> = Promise.resolve()
  /** Keys of the topic records that were written but not yet read back. Once read back, any worker may reset them. */
  readonly #pendingTopicKeys = new Set<string>()
  /** This worker's last report of each unit, by key, while that report is RUNNING. */
  readonly #running = new Map<string, StatusRecord>()

  constructor({ world, kafka, worker, clientId, workerId, stopping }: StatusStoreOptions) {
    this.#world = world
    this.#workerId = workerId
    this.#topic = internalTopicName(worker, 'status')
    this.#log = new TopicLog({
      world,
      kafka,
      topic: this.#topic,
      clientId: `${clientId}statuses`,
      isReadCommitted: false,
      stopping,
      onRecord: (record) => this.#apply(this.state, record),
      beginRebuild: () => {
        const state = new StatusState()
        const finish = (): void => {
          this.state = state
          this.#pendingTopicKeys.clear()
        }
        return { onRecord: (record) => this.#apply(state, record), finish }
      }
    })
  }

  #apply(state: StatusState, { key, value, partition, offset }: LogRecord): void {
    this.#pendingTopicKeys.delete(key)
    try {
      const isOwn = state.apply(key, value)?.workerId === this.#workerId
      if (isOwn && state === this.state) this.#repeat(key)
    } catch (error) {
      const message = `${this.#topic}-${partition}: the record at offset ${offset} with the key ${key} is ignored`
      this.#world.logger.log('WARN', LOGGER, message, error)
    }
  }

  start(): Promise<void> {
    return this.#log.start()
  }

  async stop(): Promise<void> {
    await this.flush()
    await this.#log.stop()
  }

  /** Resolves when all reports are written or have failed. */
  async flush(): Promise<void> {
    await this.#writing
  }

  report(unit: Unit, { state, trace = undefined, version = undefined }: Report): void {
    const status: Status = {
      state,
      trace: trace ?? null,
      workerId: this.#workerId,
      generation: this.generation,
      version: version ?? null
    }
    const record = statusRecords.unit(unit, status)
    if (state === 'RUNNING') this.#running.set(record.key, record)
    else this.#running.delete(record.key)
    this.#write(record)
  }

  /** Compaction would keep the late record that readers ignore, and remove the report before it. */
  #repeat(key: string): void {
    const record = this.#running.get(key)
    if (record !== undefined) this.#write(record)
  }

  /** Like `report`, unless another worker has reported the unit in a later generation. */
  reportIfCurrent(unit: Unit, report: Report): void {
    const known = this.state.get(unit)
    if (known === undefined || known.workerId === this.#workerId || known.generation <= this.generation)
      this.report(unit, report)
  }

  /** Deletes a status. For a connector, also deletes its active topics. */
  forget(unit: Unit): void {
    if (unit.task === CONNECTOR) void this.forgetTopics(unit.connector)
    this.#write(statusRecords.unit(unit, null))
  }

  addTopic(topic: string, unit: Unit): void {
    // This check comes first, because the method runs for each record.
    if (this.state.hasTopic(unit.connector, topic)) return
    const record = statusRecords.topic(topic, unit, this.#world.clock.now())
    if (this.#pendingTopicKeys.has(record.key)) return
    this.#pendingTopicKeys.add(record.key)
    this.#write(record)
  }

  async forgetTopics(connector: string): Promise<void> {
    for (const topic of this.state.activeTopics(connector))
      this.#write(statusRecords.topic(topic, { connector, task: 0 }, null))
    await this.flush()
  }

  #write(record: StatusRecord): void {
    const written = this.#log.write([record]).catch((error) => {
      this.#pendingTopicKeys.delete(record.key)
      this.#world.logger.log('ERROR', LOGGER, `${this.#topic}: ${record.key} could not be written`, error)
    })
    this.#writing = this.#writing.then(() => written)
  }
}

export interface StatusStoreOptions {
  readonly world: World
  readonly kafka: Kafka
  readonly worker: Settings
  readonly clientId: string
  readonly workerId: string
  readonly stopping?: AbortSignal
}
