// A context for testing one processor without a topology. It records the processor's calls, and does not run its
// punctuations.

import { type DurationInput, readDuration, readTime, type TimeInput } from '@odradek/base'
import { storeUnavailable } from '../errors.ts'
import { CustomMetrics, type StreamsMetrics } from '../processor/custom-metrics.ts'
import { noHeaders, type StreamRecord } from '../processor/record.ts'
import type { TaskId } from '../processor/task-id.ts'
import {
  type AppConfigs,
  type Cancellable,
  type ProcessorContext,
  type PunctuationType,
  type RecordMetadata,
  taskStateDir,
  withPrefix
} from '../processor/types.ts'
import { mergeAppConfigs } from '../runtime/settings.ts'
import type { DefaultSerdes } from '../serdes/serde-source.ts'
import { MemoryBytes } from '../state/sorted-bytes.ts'
import type { StateStore, StoreBuilder } from '../state/state-store.ts'

export interface CapturedForward<K, V> {
  readonly record: StreamRecord<K, V>
  /** undefined for all children. */
  readonly child: string | undefined
}

export interface CapturedPunctuator extends Cancellable {
  readonly intervalMs: number
  readonly type: PunctuationType
  readonly startMs: number | undefined
  readonly punctuate: (timestamp: number) => void
  isCancelled: boolean
}

export class MockProcessorContext<K = unknown, V = unknown> implements ProcessorContext<K, V> {
  readonly applicationId: string
  readonly taskId: TaskId
  readonly signal: AbortSignal = new AbortController().signal
  readonly #serdes: DefaultSerdes
  readonly #appConfigs: AppConfigs
  readonly #metrics = CustomMetrics.forTest(() => this.#systemTimeMs)
  readonly #stores = new Map<string, StateStore>()
  readonly #punctuators: CapturedPunctuator[] = []
  #forwarded: CapturedForward<K, V>[] = []
  #isCommitted = false
  #streamTimeMs = -1
  #systemTimeMs = 0
  #metadata: RecordMetadata | undefined

  constructor({
    applicationId = 'test',
    taskId = '0_0',
    appConfigs,
    ...serdes
  }: DefaultSerdes & {
    readonly applicationId?: string
    readonly taskId?: TaskId
    readonly appConfigs?: AppConfigs
  } = {}) {
    this.applicationId = applicationId
    this.taskId = taskId
    this.#serdes = serdes
    this.#appConfigs = mergeAppConfigs(appConfigs, { 'application.id': applicationId })
  }

  appConfigs(): AppConfigs {
    return this.#appConfigs
  }

  stateDir(): string | undefined {
    return taskStateDir(this)
  }

  keySerde(): DefaultSerdes['key'] {
    return this.#serdes.key
  }

  valueSerde(): DefaultSerdes['value'] {
    return this.#serdes.value
  }

  appConfigsWithPrefix(prefix: string): AppConfigs {
    return withPrefix(this.#appConfigs, prefix)
  }

  metrics(): StreamsMetrics {
    return this.#metrics
  }

  /** Opens the store in memory, without a changelog, and returns it. */
  addStateStore<S extends StateStore>(builder: StoreBuilder<S>): S {
    const store = builder.build()
    store.init({
      serdes: this.#serdes,
      changelogTopic: `${this.applicationId}-${store.name}-changelog`,
      record: () => ({
        topic: null,
        partition: -1,
        offset: -1,
        ...this.#metadata,
        timestamp: this.#streamTimeMs,
        headers: noHeaders
      }),
      open: () => new MemoryBytes(),
      log() {}
    })
    this.#stores.set(store.name, store)
    return store
  }

  getStateStore<S = StateStore>(name: string): S {
    if (!this.#stores.has(name))
      throw storeUnavailable(`The context has no store named ${name}: call addStateStore first`)
    return this.#stores.get(name) as S
  }

  forward(record: StreamRecord<K, V>, child?: string): void {
    this.#forwarded.push({ record, child })
  }

  /** All forwarded records, or those that would reach `child`. */
  forwarded(child?: string): CapturedForward<K, V>[] {
    return this.#forwarded.filter((each) => child === undefined || (each.child ?? child) === child)
  }

  resetForwards(): void {
    this.#forwarded = []
  }

  schedule(
    intervalMs: DurationInput,
    type: PunctuationType,
    punctuate: (timestamp: number) => void,
    options?: { readonly startMs?: TimeInput }
  ): Cancellable {
    const cancel = (): void => {
      captured.isCancelled = true
    }
    const captured: CapturedPunctuator = {
      intervalMs: readDuration('intervalMs', intervalMs),
      type,
      startMs: options?.startMs == null ? undefined : readTime('startMs', options.startMs),
      punctuate,
      isCancelled: false,
      cancel
    }
    this.#punctuators.push(captured)
    return captured
  }

  scheduledPunctuators(): CapturedPunctuator[] {
    return [...this.#punctuators]
  }

  commit(): void {
    this.#isCommitted = true
  }

  committed(): boolean {
    return this.#isCommitted
  }

  resetCommit(): void {
    this.#isCommitted = false
  }

  currentStreamTimeMs(): number {
    return this.#streamTimeMs
  }

  setCurrentStreamTimeMs(time: TimeInput): void {
    this.#streamTimeMs = readTime('The time', time)
  }

  currentSystemTimeMs(): number {
    return this.#systemTimeMs
  }

  setCurrentSystemTimeMs(time: TimeInput): void {
    this.#systemTimeMs = readTime('The time', time)
  }

  recordMetadata(): RecordMetadata | undefined {
    return this.#metadata
  }

  setRecordMetadata(topic: string, partition: number, offset: number): void {
    this.#metadata = { topic, partition, offset }
  }
}
