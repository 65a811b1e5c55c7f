// The Processor API: the interfaces for users to implement, and those that Kafka Streams provides.

import type { DurationInput, TimeInput } from '@odradek/base'
import type { Serde } from '@odradek/client'
import type { DefaultSerdes } from '../serdes/serde-source.ts'
import type { StateStore, StoreBuilder } from '../state/state-store.ts'
import type { StreamsMetrics } from './custom-metrics.ts'
import type { FixedKeyRecord, RecordBytes, RecordContext, StreamRecord } from './record.ts'
import type { TaskId } from './task-id.ts'

/** A user function on a stream, which may return anything that `await` accepts. */
export type StreamFunction<K, V, T> = (key: K, value: V) => T | PromiseLike<T>

/**
 * The result of a function that cannot be async. `Then` is inferred from the result's member `then`. A condition on `T`
 * itself would be deferred in generic code, which would then fail to compile. The string appears in the compiler's
 * error.
 */
export type Sync<T, Then> = T &
  (0 extends 1 & Then
    ? unknown
    : [Extract<Then, CallableFunction>] extends [never]
      ? unknown
      : { readonly then: Then } & 'this function cannot be async')

/**
 * Created for each task, and called with one record at a time. Its methods and punctuators may be async, and never run
 * concurrently.
 */
export interface Processor<KIn = unknown, VIn = unknown, KOut = unknown, VOut = unknown> {
  init?(context: ProcessorContext<KOut, VOut>): void
  process(record: StreamRecord<KIn, VIn>): void
  close?(): void
}

export interface FixedKeyProcessor<K = unknown, VIn = unknown, VOut = unknown> {
  init?(context: FixedKeyProcessorContext<K, VOut>): void
  process(record: FixedKeyRecord<K, VIn>): void
  close?(): void
}

/** Wraps each processor of a topology before it starts. The returned processor runs in its place. */
export type ProcessorWrapper = (processor: Processor, name: string) => Processor

/** A function that creates a processor, or an object that can also declare the stores that the processor needs. */
export type Supplier<P> = (() => P) | { get(): P; stores?(): readonly StoreBuilder[] }
export type ProcessorSupplier<KIn = unknown, VIn = unknown, KOut = unknown, VOut = unknown> = Supplier<
  Processor<KIn, VIn, KOut, VOut>
>
export type FixedKeyProcessorSupplier<K = unknown, VIn = unknown, VOut = unknown> = Supplier<
  FixedKeyProcessor<K, VIn, VOut>
>

export type PunctuationType = 'STREAM_TIME' | 'WALL_CLOCK_TIME'
export const PunctuationType = { STREAM_TIME: 'STREAM_TIME', WALL_CLOCK_TIME: 'WALL_CLOCK_TIME' } as const

export interface Cancellable {
  cancel(): void
}

export interface RecordMetadata {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export type AppConfigs = Readonly<Record<string, unknown>>

interface ProcessingContext {
  readonly applicationId: string
  readonly taskId: TaskId
  /** Aborted when the task fails or is closed. It is optional only so that mock contexts can omit it. */
  readonly signal?: AbortSignal
  /** Returns a state store that is connected to this processor, or a global store. */
  getStateStore<S = StateStore>(name: string): S
  /**
   * Schedules a punctuation: calls `callback` with the current time every `intervalMs` of stream time (STREAM_TIME,
   * which advances with records) or wall-clock time. With `startMs`, the calls are aligned to that time plus multiples
   * of the interval (KIP-1146).
   */
  schedule(
    intervalMs: DurationInput,
    type: PunctuationType,
    callback: (timestamp: number) => void,
    options?: { readonly startMs?: TimeInput }
  ): Cancellable
  /** Requests a commit soon; it does not happen in this call. */
  commit(): void
  /**
   * The highest timestamp that this task has seen, except those from the future; -1 before the first record. Behind a
   * repartition, a task with windows and no stream-time punctuation returns its watermark, which starts at -1.
   */
  currentStreamTimeMs(): number
  currentSystemTimeMs(): number
  /** The topic, partition and offset of the current record; undefined in a punctuation. */
  recordMetadata(): RecordMetadata | undefined
  /** The settings of Kafka Streams under their names in Java, and the entries of the option `appConfigs`. */
  appConfigs(): AppConfigs
  /** The entries of `appConfigs()` whose names begin with the prefix, with the prefix removed. */
  appConfigsWithPrefix(prefix: string): AppConfigs
  metrics(): StreamsMetrics
  /** The task's state directory; undefined without `state.dir`. */
  stateDir(): string | undefined
  /** The application's default key serde, from its `key` option. */
  keySerde(): Serde<unknown> | undefined
  valueSerde(): Serde<unknown> | undefined
}

export interface ProcessorContext<KOut = unknown, VOut = unknown> extends ProcessingContext {
  /**
   * Passes a record to all children, or to the named one, and returns when they have processed it or have to wait for
   * an async call.
   */
  forward(record: StreamRecord<KOut, VOut>, child?: string): void
}

export interface FixedKeyProcessorContext<K = unknown, VOut = unknown> extends ProcessingContext {
  forward(record: FixedKeyRecord<K, VOut>, child?: string): void
}

/**
 * Returns the timestamp of an input record in ms. A negative timestamp skips the record. `partitionTime` is the highest
 * timestamp in the record's partition so far.
 */
export type TimestampExtractor<K = unknown, V = unknown> = {
  // Declared as a method, whose parameters are bivariant, so that typed options stay assignable to options for
  // `unknown`.
  extract(record: ExtractedRecord<K, V>, partitionTime: number): TimeInput
}['extract']

export interface ExtractedRecord<K = unknown, V = unknown> extends RecordContext {
  readonly key: K
  readonly value: V
}

/**
 * Returns one partition or an array of partitions, from 0 to count - 1. undefined selects the default partitioner, and
 * an empty array drops the record.
 */
export type StreamPartitioner<K = unknown, V = unknown> = (
  topic: string,
  key: K,
  value: V,
  partitionCount: number
) => number | readonly number[] | undefined

/** The topic for a record that leaves the topology. */
export type TopicNameExtractor<K = unknown, V = unknown> = (key: K, value: V, context: RecordContext) => string

/** The context of the DSL's own processors. */
export interface TaskContext<KOut = unknown, VOut = unknown> extends ProcessorContext<KOut, VOut> {
  readonly signal: AbortSignal
  readonly serdes: DefaultSerdes
  /** Name of the processor. */
  readonly nodeName: string
  /** The context of the current record. */
  readonly record: RecordContext
  /** Numbers that a processor needs after a restart, stored with the committed offsets. */
  readonly metadata: Map<string, number>
  /** The processor's time must not pass this time. Infinity in a task without a watermark. */
  readonly watermark: number
  /** By store: the retention that it had before a deployment raised it. */
  readonly formerRetentions: ReadonlyMap<string, number> | undefined
  /** The interval between scans for unmatched records of joins. */
  readonly emitIntervalMs: number
  /**
   * Awaits `thenable` and calls `onResult` at the current record's position. The record is not committed until then.
   */
  await<T>(thenable: PromiseLike<T>, key: unknown, onResult: (value: T) => void): void
  /**
   * Runs a potentially long loop, which must yield after each forwarded record. The task may pause the loop at a yield,
   * and passes no other work to the node meanwhile. This call must be the caller's last action.
   */
  runLoop(iterations: Iterator<unknown>, key?: unknown): void
  /** Runs `action` when the records that the node has forwarded can no longer read its stores. */
  afterForwarded(action: () => void): void
  /** Like `runLoop`, with one iteration for each item. */
  forEach<T>(items: Iterable<T>, action: (item: T) => void, key?: unknown): void
  /**
   * Runs `action` in the context of a buffered record. Returns normally if a failure is skipped, so that the record is
   * removed from its buffer. `bytes` are used for the record's dead letter.
   */
  asRecord(record: RecordContext, bytes: RecordBytes, action: () => void): void
  /**
   * Passes a record to a sink of the task that is not a child of this node, because Java's topology has no such edge.
   */
  sendTo(sink: string, record: StreamRecord): void
  /** Whether a store of the task caches its changes. */
  isCached(store: string): boolean
  /** Counts and skips a record that cannot be used. */
  dropped(text: string, kind?: DropReason['kind']): void
}

export interface DropReason {
  /** `late`: stream time has closed its window. `superseded`: an internal record that a newer one replaces. */
  readonly kind: 'unusable' | 'late' | 'superseded'
  readonly text: string
}

/** `function` is a stateless stream function, `processor` is a user's processor, and `operator` is any other node. */
export type NodeRole = 'function' | 'processor' | 'operator'

export interface SupplierTraits {
  readonly role: NodeRole
  /** True if the processor is stateless and does not change the key. */
  readonly isPerKey?: boolean
}

/** A supplier whose `traits` describe the behaviour of its processors to the task. */
export interface NodeSupplier {
  readonly traits: SupplierTraits
  get(): Processor
  stores?(): readonly StoreBuilder[]
}

/** An operator of the DSL with its own stream time. */
export interface TimedProcessor extends Processor {
  /** Called when stream time advances without a record, and with -1 when only the watermark does. */
  advanceTime?(streamTime: number): void
  /** Called before a write that may start the history of a connected versioned store at `historyStart`. */
  beforeHistoryExpires?(historyStart: number): void
}

export function supplierTraits(supplier: ProcessorSupplier): SupplierTraits {
  return (supplier as Partial<NodeSupplier>).traits ?? { role: 'operator' }
}

export function userSupplier(supplier: Supplier<unknown>): NodeSupplier {
  return {
    traits: { role: 'processor' },
    get: () => getFrom(supplier) as Processor,
    stores: () => supplierStores(supplier)
  }
}

export function withPrefix(configs: AppConfigs, prefix: string): AppConfigs {
  const found = Object.entries(configs).filter(([name]) => name.startsWith(prefix) && name !== prefix)
  return Object.fromEntries(found.map(([name, value]) => [name.slice(prefix.length), value]))
}

export function taskStateDir(
  context: Pick<ProcessingContext, 'applicationId' | 'taskId' | 'appConfigs'>
): string | undefined {
  const root = context.appConfigs()['state.dir']
  return root ? `${root}/${context.applicationId}/${context.taskId === '-1_-1' ? 'global' : context.taskId}` : undefined
}

export function getFrom<P>(supplier: Supplier<P>): P {
  return typeof supplier === 'function' ? supplier() : supplier.get()
}

export function supplierStores(supplier: Supplier<unknown>): readonly StoreBuilder[] {
  return typeof supplier === 'function' ? [] : (supplier.stores?.() ?? [])
}

export interface RunningNode {
  readonly name: string
  process(record: StreamRecord): void
}
