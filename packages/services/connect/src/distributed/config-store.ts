// Reads and writes the config topic, which holds the state shared by all workers. With exactly-once sources, the leader
// writes in transactions, so that a former leader is fenced.

import type { Kafka, Producer } from '@odradek/client'
import type { World } from '@odradek/world'
import { RestError } from '../plugins.ts'
import type { Settings } from '../settings.ts'
import { ConfigError } from '../settings.ts'
import { findChanges } from './changes.ts'
import {
  type ConfigChange,
  type ConfigRecord,
  type ConfigSnapshot,
  ConfigState,
  type SessionKey
} from './config-state.ts'
import { internalTopicName } from './internal-topics.ts'
import { type LogRecord, type Rebuild, TopicLog } from './topic-log.ts'

export interface ConfigStoreOptions {
  readonly world: World
  readonly kafka: Kafka
  readonly worker: Settings
  readonly clientId: string
  readonly stopping: AbortSignal
  /** Undefined: records are written without transactions. */
  readonly transactionalId: string | undefined
  readonly isReadCommitted: boolean
  /** Called for each change after startup. */
  onChange(change: ConfigChange): void
}

const WRITE_MS = 30_000
const LOGGER = 'org.apache.kafka.connect.storage.KafkaConfigBackingStore'

export class ConfigStore {
  readonly #options: ConfigStoreOptions
  readonly #topic: string
  #state = new ConfigState()
  readonly #log: TopicLog
  #isStarted = false
  #leader: Producer | undefined

  constructor(options: ConfigStoreOptions) {
    const { world, kafka, worker, clientId, isReadCommitted, stopping } = options
    this.#options = options
    this.#topic = internalTopicName(worker, 'config')
    this.#log = new TopicLog({
      world,
      kafka,
      topic: this.#topic,
      clientId: `${clientId}configs`,
      isReadCommitted,
      stopping,
      onRecord: (record) => {
        const change = this.#apply(this.#state, record)
        if (change !== undefined && this.#isStarted) options.onChange(change)
      },
      beginRebuild: () => this.#beginRebuild()
    })
  }

  #apply(state: ConfigState, { key, value, offset }: LogRecord): ConfigChange | undefined {
    try {
      return state.apply(key, value, offset)
    } catch (error) {
      const message = `${this.#topic}: the record at offset ${offset} with the key ${key} is ignored`
      this.#options.world.logger.log('ERROR', LOGGER, message, error)
      return undefined
    }
  }

  /** Reports only the differences between the two states, and the requests that the worker has not read before. */
  #beginRebuild(): Rebuild {
    const [before, state] = [this.#state, new ConfigState()]
    const requests = new Map<string, ConfigChange>()
    return {
      onRecord: (record) => {
        const change = this.#apply(state, record)
        const isRequest = change?.kind === 'restart' || change?.kind === 'logger'
        if (isRequest && record.offset >= before.offset) requests.set(record.key, change)
      },
      finish: () => {
        state.forgetDeleted()
        this.#state = state
        if (!this.#isStarted) return
        for (const change of [...findChanges({ before: before.view, after: state.view }), ...requests.values()])
          this.#options.onChange(change)
      }
    }
  }

  /** False until a worker that was cut off or suspended has read the changes that it missed. */
  get isCurrent(): boolean {
    return this.#log.isCurrent
  }

  async start(): Promise<void> {
    await this.#log.start()
    if (this.#log.partitionCount !== 1)
      throw new ConfigError(
        `config.storage.topic: ${this.#topic} has ${this.#log.partitionCount} partitions, and needs exactly one for the order of its records`
      )
    this.#state.forgetDeleted()
    this.#isStarted = true
  }

  async stop(): Promise<void> {
    await Promise.all([this.#log.stop(), this.resign()])
  }

  /** A live view, which reflects later records. */
  get view(): ConfigSnapshot {
    return this.#state.view
  }

  /** An immutable copy. */
  snapshot(): ConfigSnapshot {
    return this.#state.snapshot()
  }

  isCommitExposed(connector: string): boolean {
    return this.#state.isCommitExposed(connector)
  }

  get sessionKey(): SessionKey | undefined {
    return this.#state.sessionKey
  }

  /** Reads to the end of the topic. Resolves to false on timeout. */
  async refresh(timeoutMs: number, options?: { awaitsTransactions: boolean }): Promise<boolean> {
    const timeUp = new AbortController()
    const timer = this.#options.world.timers.schedule(timeoutMs, () => timeUp.abort())
    try {
      await this.#log.readToEnd(timeUp.signal, options)
      return true
    } catch (error) {
      if (timeUp.signal.aborted) return false
      throw error
    } finally {
      timer.cancel()
    }
  }

  /** False after a transactional write has failed, because another worker may have become the leader. */
  get canLead(): boolean {
    return this.#options.transactionalId === undefined || this.#leader !== undefined
  }

  /**
   * Call when this worker becomes the leader. Initializes the transactional producer, which fences the previous leader.
   */
  async claim(): Promise<void> {
    const { kafka, clientId, transactionalId } = this.#options
    if (transactionalId === undefined || this.#leader !== undefined) return
    const producer = kafka.producer({ 'client.id': `${clientId}configs-leader`, 'transactional.id': transactionalId })
    try {
      await producer.initTransactions({ timeoutMs: WRITE_MS })
      this.#leader = producer
    } catch (error) {
      await producer.close({ timeoutMs: 0 })
      throw error
    }
  }

  async resign(): Promise<void> {
    const leader = this.#leader
    this.#leader = undefined
    await leader?.close({ timeoutMs: 0 })
  }

  /** Only the leader may write these records. Resolves once this worker has read them back. */
  async write(records: readonly ConfigRecord[]): Promise<void> {
    if (this.#options.transactionalId === undefined) await this.#log.write(records)
    else await this.#writeAsLeader(records)
    if (!(await this.refresh(WRITE_MS, { awaitsTransactions: true })))
      throw new RestError(500, `${this.#topic} could not be read to its end after a write`)
  }

  /** Every worker may write this record. */
  async report(record: ConfigRecord): Promise<void> {
    await this.#log.write([record])
  }

  async #writeAsLeader(records: readonly ConfigRecord[]): Promise<void> {
    const { world } = this.#options
    try {
      if (this.#leader === undefined) throw new Error('this worker is not allowed to write')
      await this.#leader.transaction(
        async (transaction) => {
          for (const { key, value } of records) void transaction.send(this.#topic, { key, value })
        },
        { timeoutMs: WRITE_MS }
      )
    } catch (error) {
      world.logger.log(
        'WARN',
        LOGGER,
        `${this.#topic} could not be written; another worker may have become the leader`,
        error
      )
      await this.resign()
      throw new RestError(500, 'Failed to write to config topic. Retry the request.')
    }
  }
}
