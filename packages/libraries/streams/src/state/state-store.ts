// The interface between tasks and stores. Users implement StateStore for their own stores.
import {
  type DurationInput,
  type DurationLike,
  isDuration,
  readDurationSetting,
  toPlainObject,
  withDurations
} from '@odradek/base'
import type { RecordHeader } from '@odradek/protocol'
import type { RecordContext } from '../processor/record.ts'
import type { TaskId } from '../processor/task-id.ts'
import type { DefaultSerdes } from '../serdes/serde-source.ts'
import type { ChangeCache } from './change-cache.ts'
import type { SortedBytes } from './sorted-bytes.ts'

export interface StateStore {
  readonly name: string
  init(context: StoreContext): void
  /** Applies a record of the changelog, in order, before the task runs. */
  restore(record: ChangelogRecord): void
  /** Fetches the schemas that these changelog records need, before the records are restored. */
  load?(records: readonly Pick<ChangelogRecord, 'value'>[]): Promise<void> | undefined
  /** Called when the store's storage has been emptied, before the changelog is read again from the beginning. */
  onCleared?(): void
  /** Writes delayed changes to the changelog, before a commit. */
  flush?(): void
  /** Removes a few entries that have outlived the retention, between records. Returns true when more are left. */
  removeExpired?(): boolean
  close?(): void
}

export interface ChangelogRecord {
  readonly key: Buffer
  readonly value: Buffer | null
  readonly timestamp: number
  readonly headers: readonly RecordHeader[]
}

export interface StoreContext {
  readonly serdes: DefaultSerdes
  /** The topic name to pass to serializers. It is the changelog's name, even if the store has no changelog. */
  readonly changelogTopic: string
  /** Context of the record that is being processed. */
  record(): RecordContext
  /**
   * The stream time that the input has reached. Restored entries may be ahead of it; Infinity if that is impossible.
   */
  inputTime?(): number
  /** Older records may still arrive, so entries expire only by the time up to this one. */
  watermark?(): number
  /** The end time up to which the final results of the store's windows have been emitted, if any have. */
  emittedTime?(): number | undefined
  /**
   * Opens storage with a `name` that is unique in the store. Storage on disk keeps its content across restarts. It is
   * closed with the task, after the store.
   */
  open(name?: string): SortedBytes
  /** Delays changes until the next commit; undefined forwards them immediately. */
  readonly cache?: ChangeCache
  /**
   * Writes a changelog record, unless the store has no changelog. With a null `timestamp`, the producer uses the
   * current time.
   */
  log(key: Buffer, value: Buffer | null, timestamp: number | null, headers?: readonly RecordHeader[]): void
}

/** A custom storage backend: a map sorted by key bytes. It receives only committed changes. */
export interface BytesStore {
  get(key: Buffer): Uint8Array | null | undefined
  /**
   * Receives only changes that Kafka has committed. They are written with a commit, at most every 10 s unless they use
   * too much memory, and when the task closes.
   */
  put(key: Buffer, value: Buffer): void
  delete(key: Buffer): void
  /** `from` is included, `to` is not; without `to` the range is open. The caller may stop early. */
  range(range: {
    readonly from: Buffer
    readonly to: Buffer | undefined
    readonly reverse: boolean
  }): Iterable<readonly [Uint8Array, Uint8Array]>
  /** Deletes all entries, before the store is restored from the beginning. */
  clear(): void
  approximateNumEntries(): number
  /** Makes all changes durable. The checkpoint must be stored after the changes, or atomically with them. */
  commit?(checkpoint: string): void
  /**
   * Returns the string passed to the last `commit`, from which the restoration continues. Without one, a store with a
   * changelog is cleared.
   */
  checkpoint?(): string | null | undefined
  close?(): void | Promise<void>
}

/** Opens the store of a task. The task of global stores is `-1_-1`. */
export type OpenBytesStore = (place: { readonly name: string; readonly taskId: TaskId }) => BytesStore

/** The retention of a store's changelog. */
export interface ChangelogRetention {
  /** For windows: the time after which they are removed. */
  readonly retentionMs?: DurationInput
  /** For versioned stores: how long older versions are kept. */
  readonly historyMs?: DurationInput
}

export interface StoreBuilderInit<S> extends ChangelogRetention {
  /** The name of the store's data format. State on disk in another format is restored from the changelog. */
  readonly format?: string
  readonly name: string
  readonly build: () => S
  /**
   * `false` disables the changelog, so the store cannot be restored when its task moves. An object sets the changelog
   * topic's configuration.
   */
  readonly logging?: boolean | LoggingSettings
  /** Default: `persistent`. */
  readonly storeType?: 'persistent' | 'memory'
  /** Whether changes wait for the next commit. Default false. */
  readonly caching?: boolean
  /** Opens a custom store, which replaces the built-in storage. */
  readonly storeSupplier?: OpenBytesStore
}

/** The settings of an application for the stores that the DSL creates. */
export interface DslStores {
  readonly hasHeaders: boolean
  readonly isInMemory: boolean
  /** Opens the stores that have no `storeType`. */
  readonly storeSupplier?: OpenBytesStore
}

export class StoreBuilder<S extends StateStore = StateStore> {
  readonly name: string
  readonly format: string | undefined
  readonly retentionMs: number | undefined
  readonly historyMs: number | undefined
  /** Settings of the changelog topic; undefined without a changelog. */
  changelog: Readonly<Record<string, string>> | undefined
  readonly isPersistent: boolean
  isCached: boolean
  readonly build: () => S
  readonly storeSupplier: OpenBytesStore | undefined
  readonly #isTypeGiven: boolean
  #isOfDsl = false
  #isBuiltIn = false
  #withHeaders: StoreBuilder | undefined

  constructor({
    name,
    format,
    build,
    logging = true,
    storeType,
    caching = false,
    retentionMs,
    historyMs,
    storeSupplier
  }: StoreBuilderInit<S>) {
    this.name = name
    this.format = format
    this.build = build
    this.storeSupplier = storeSupplier
    this.isPersistent = storeType !== 'memory'
    this.#isTypeGiven = storeType !== undefined
    this.isCached = caching
    const durations = withDurations(`Store ${name}`, { retentionMs, historyMs })
    this.retentionMs = durations.retentionMs
    this.historyMs = durations.historyMs
    this.changelog = logging === false ? undefined : logging === true ? {} : logging && readTopicSettings(logging)
  }

  /**
   * Flags the store as created by the DSL, so that the application's store settings apply to it. `withHeaders` is the
   * builder to use with `dsl.store.format=HEADERS`.
   */
  ofDsl(withHeaders?: StoreBuilder): this {
    this.#isOfDsl = true
    this.#withHeaders = withHeaders
    return this
  }

  /** Like `ofDsl`, for a store that the application's `storeSupplier` does not open. */
  ofDslBuiltIn(): this {
    this.#isBuiltIn = true
    return this.ofDsl()
  }

  /**
   * Returns this builder with the application's store settings applied. They are not yet known when the topology is
   * built.
   */
  under(settings: DslStores | undefined): StoreBuilder {
    // A custom store keeps its format, because it may have entries from an earlier run.
    if (!this.#isOfDsl || settings === undefined || this.storeSupplier !== undefined) return this
    const storeSupplier = this.#isTypeGiven || this.#isBuiltIn ? undefined : settings.storeSupplier
    const { name, format, build } = (settings.hasHeaders && storeSupplier === undefined && this.#withHeaders) || this
    const isInMemory = this.#isTypeGiven ? !this.isPersistent : settings.isInMemory
    return new StoreBuilder({
      name,
      format,
      build,
      storeSupplier,
      logging: this.changelog ?? false,
      caching: this.isCached,
      storeType: isInMemory ? 'memory' : 'persistent'
    })
  }

  withLoggingEnabled(settings: LoggingSettings = {}): this {
    this.changelog = readTopicSettings(settings)
    return this
  }

  withLoggingDisabled(): this {
    this.changelog = undefined
    return this
  }

  /** Delays changes until the next commit, so that only the last one for each key goes to the changelog. */
  withCachingEnabled(): this {
    this.isCached = true
    return this
  }

  withCachingDisabled(): this {
    this.isCached = false
    return this
  }
}

/** The settings of a changelog, by Kafka's names. */
export type LoggingSettings = Readonly<Record<string, string | DurationLike>>

function readTopicSettings(settings: LoggingSettings): Record<string, string> {
  const entries = Object.entries(toPlainObject(settings))
  return Object.fromEntries(
    entries.map(([name, value]) => [name, isDuration(value) ? String(readDurationSetting(name, value)) : value])
  )
}
