// The running nodes of one task. Each has its own context, so that records forwarded by a processor always go to its
// own children.

import { type DurationInput, LONG_MAX, readDuration, readTime, type TimeInput } from '@odradek/base'
import type { Serde, Serializer } from '@odradek/client'
import {
  isThenable,
  messageOf,
  processingFailed,
  requireSynchronous,
  storeUnavailable,
  topologyInvalid
} from '../errors.ts'
import { type DefaultSerdes, forRecordValues, resolveSerde, toNullableBytes } from '../serdes/serde-source.ts'
import { isWindowedSerde } from '../serdes/windowed.ts'
import type { WrittenSerdes } from '../serdes/written-serdes.ts'
import type { StateStore } from '../state/state-store.ts'
import { hashKey, partitioningSerde } from '../topology/key-placement.ts'
import type { ProcessorNode, SinkNode, TopologyNode } from '../topology/topology-builder.ts'
import type { Agenda, Step } from './agenda.ts'
import type { StreamsMetrics } from './custom-metrics.ts'
import type { Gate, Gates } from './gates.ts'
import { ArrayLoop, iterableLoop } from './loops.ts'
import { NO_KEY } from './pending-steps.ts'
import type { Origin, OutgoingRecord, PartitionChoice, RecordBytes, RecordContext, StreamRecord } from './record.ts'
import type { TaskId } from './task-id.ts'
import type { TaskOptions } from './task-options.ts'
import type { TaskStores } from './task-stores.ts'
import type { DropReason, RunningNode } from './types.ts'
import {
  type AppConfigs,
  type Cancellable,
  getFrom,
  type Processor,
  type PunctuationType,
  supplierStores,
  type TaskContext,
  type TimedProcessor,
  taskStateDir,
  withPrefix
} from './types.ts'

/** The parts of a task that its nodes use. */
export interface NodeHost {
  readonly id: TaskId
  readonly options: TaskOptions
  readonly metadata: Map<string, number>
  readonly origin: Origin
  readonly agenda: Agenda
  readonly gates: Gates
  readonly written: WrittenSerdes
  readonly isCancelled: boolean
  /** A fill reads the stores of a node's parents through that node's context. */
  readonly isFilling: boolean
  wantsCommit: boolean
  topicName(name: string): string
  store(name: string): StateStore | undefined
  caches(): ReturnType<TaskStores['caches']>
  node(name: string): RunningNode
  send(record: OutgoingRecord, sink?: string): void
  schedule(
    owner: RunningProcessor,
    when: { intervalMs: number; type: PunctuationType; startMs: number | undefined },
    callback: (timestamp: number) => void
  ): Cancellable
  failed(error: unknown, node: string, advice?: string): void
}

export class RunningProcessor implements RunningNode, TaskContext {
  readonly name: string
  readonly gate: Gate
  readonly children: RunningNode[] = []
  readonly applicationId: string
  readonly taskId: TaskId
  readonly serdes: DefaultSerdes
  readonly metadata: Map<string, number>
  readonly emitIntervalMs: number
  readonly formerRetentions: ReadonlyMap<string, number> | undefined
  watermark = Number.POSITIVE_INFINITY
  readonly #node: ProcessorNode
  readonly #task: NodeHost
  readonly #agenda: Agenda
  readonly #supplied: TimedProcessor
  readonly #processor: Processor
  readonly #depth: 0 | 1
  /** The joins that buffer records for this processor's versioned table. */
  readonly #waitingJoins: { readonly join: RunningProcessor; readonly historyMs: number }[] = []
  /** The last async call of the processor. */
  #call: Step | undefined
  /** The last result of a wrapped processor, because the `processorWrapper` might not return that result. */
  #wrappedResult: unknown

  constructor(node: ProcessorNode, task: NodeHost) {
    const { applicationId, serdes, emitIntervalMs, processorWrapper } = task.options
    this.name = node.name
    this.gate = task.gates.get(node.name)
    this.applicationId = applicationId
    this.taskId = task.id
    this.serdes = serdes
    this.metadata = task.metadata
    this.emitIntervalMs = emitIntervalMs
    this.formerRetentions = task.options.formerRetentions
    this.#node = node
    this.#task = task
    this.#agenda = task.agenda
    this.#depth = this.gate.role === 'processor' ? 1 : 0
    this.#supplied = requireSynchronous(getFrom(node.supplier), `The supplier of ${node.name}`)
    this.#processor =
      requireSynchronous(processorWrapper?.(this.#watched(), node.name), 'processorWrapper') ?? this.#supplied
  }

  #watched(): Processor {
    if (this.gate.role !== 'processor') return this.#supplied
    return new Proxy(this.#supplied, {
      get: (target, name) => {
        const member = Reflect.get(target, name)
        if (typeof member !== 'function' || name === 'constructor') return member
        return (...args: unknown[]) => {
          this.#wrappedResult = member.apply(target, args)
          return this.#wrappedResult
        }
      }
    })
  }

  start(): void {
    const { started } = this.#task.options
    // A second `init` would replace the context, and records would change the stores of another task.
    if (started?.has(this.#supplied))
      throw topologyInvalid(
        `The supplier of ${this.name} returns the same processor for two tasks: create a new one in each call`
      )
    if (this.#supplied.init !== undefined) started?.add(this.#supplied)
    this.#awaitProcessor(this.#processor.init?.(this), NO_KEY, (error) => {
      throw processingFailed(`The init of ${this.name} failed: ${messageOf(error)}`, error)
    })
  }

  /** Closes the processor. Returns the promise of an async `close` in an array, which is empty otherwise. */
  stop(): PromiseLike<unknown>[] {
    this.#task.options.started?.delete(this.#supplied)
    const thenable = this.#asThenable(this.#processor.close?.())
    return thenable === undefined ? [] : [thenable]
  }

  process(record: StreamRecord): void {
    if (this.#waitingJoins.length > 0) this.#releaseJoins(record.timestamp)
    if (this.#agenda.mustWait(this.gate, record.key)) this.#defer(record)
    else this.#process(record)
  }

  /**
   * A join shares the table's store, so the record waits until the join has finished. With a watermark, that releases
   * the join's records before the store expires.
   */
  #releaseJoins(timestamp: number): void {
    if (Number.isFinite(this.watermark) || this.#task.isFilling) return
    for (const { join, historyMs } of this.#waitingJoins)
      this.#agenda.enter(join.gate, () => join.#beforeHistoryExpires(timestamp - historyMs))
  }

  #beforeHistoryExpires(historyStart: number): void {
    try {
      this.#supplied.beforeHistoryExpires?.(historyStart)
    } catch (error) {
      this.#task.failed(error, this.name)
    }
  }

  /** Finds the joins that wait for this processor's table, once all processors of the task exist. */
  connectJoins(processors: readonly RunningProcessor[]): void {
    for (const { name, historyMs } of supplierStores(this.#node.supplier)) {
      if (historyMs === undefined) continue
      const joins = processors.filter((each) => each.#supplied.beforeHistoryExpires && each.#node.stores.has(name))
      this.#waitingJoins.push(...joins.map((join) => ({ join, historyMs })))
    }
  }

  #defer(record: StreamRecord): void {
    this.#agenda.defer(this.gate, record.key, () => this.#process(record))
  }

  #process(record: StreamRecord): void {
    this.#agenda.processorDepth += this.#depth
    try {
      const result: unknown = this.#processor.process(record)
      if (result !== undefined || this.#wrappedResult !== undefined) this.#awaitProcessor(result, record.key)
    } catch (error) {
      this.#task.failed(error, this.name)
    } finally {
      this.#agenda.processorDepth -= this.#depth
    }
  }

  get hasOwnTime(): boolean {
    return this.gate.role === 'operator' && this.#supplied.advanceTime !== undefined
  }

  advanceTime(streamTime: number): void {
    try {
      this.#supplied.advanceTime?.(streamTime)
    } catch (error) {
      this.#task.failed(error, this.name)
    }
  }

  #asThenable(result: unknown): PromiseLike<unknown> | undefined {
    const wrapped = this.#wrappedResult
    this.#wrappedResult = undefined
    return isThenable(result) ? result : isThenable(wrapped) ? wrapped : undefined
  }

  /**
   * An async processor reads and writes its stores between awaits, so it has exclusive access until its call has
   * settled.
   */
  #awaitProcessor(result: unknown, key: unknown, onError?: (error: unknown) => void): void {
    const thenable = this.#asThenable(result)
    if (thenable === undefined) return
    const onResult = (): void => {
      this.#call = undefined
      this.#wrappedResult = undefined
    }
    this.#call = this.#agenda.await(thenable, { gate: this.gate, key, isExclusive: true, onResult, onError })
  }

  /**
   * The call to which a processor belongs when it resumes after an `await`; undefined while the task is running nodes.
   */
  get #resumedCall(): Step | undefined {
    return this.#agenda.isRunning ? undefined : this.#call
  }

  isCallingWith(store: string): boolean {
    return this.#call?.state === 'calling' && this.#node.stores.has(store)
  }

  // ---- the processor's context

  get origin(): Origin {
    return this.#resumedCall?.origin ?? this.#task.origin
  }

  get nodeName(): string {
    return this.name
  }

  get record(): RecordContext {
    return this.origin.record
  }

  get signal(): AbortSignal {
    return this.#agenda.signal
  }

  forward(record: StreamRecord, child?: string): void {
    if (this.#agenda.isRunning) this.#forward(record, child)
    else this.#forwardResumed(record, child)
  }

  /** A separate method, because a closure in `forward` would cost an allocation for every record. */
  #forwardResumed(record: StreamRecord, child: string | undefined): void {
    this.#resume(() => this.#forward(record, child))
  }

  #resume(action: () => void): void {
    const call = this.#resumedCall
    if (call !== undefined) this.#agenda.resume(call, action)
    else if (!this.#task.isCancelled) action()
  }

  #forward(record: StreamRecord, child: string | undefined): void {
    const { origin } = this.#task
    const previous = origin.record
    const { timestamp, headers } = record
    if (timestamp !== previous.timestamp || headers !== previous.headers) {
      const { topic, partition, offset } = previous
      origin.record = { topic, partition, offset, timestamp, headers }
    }
    try {
      if (child === undefined) {
        for (const each of this.children) each.process(record)
      } else {
        this.#child(child).process(record)
      }
    } finally {
      origin.record = previous
    }
  }

  await<T>(thenable: PromiseLike<T>, key: unknown, onResult: (value: T) => void): void {
    this.#resume(() => this.#agenda.await(thenable, { gate: this.gate, key, isExclusive: false, onResult }))
  }

  runLoop(iterations: Iterator<unknown>, key: unknown = NO_KEY): void {
    if (this.#agenda.isRunning) this.#agenda.runLoop(this.gate, key, iterations)
    else this.#runLoopResumed(iterations, key)
  }

  #runLoopResumed(iterations: Iterator<unknown>, key: unknown): void {
    this.#resume(() => this.#agenda.runLoop(this.gate, key, iterations))
  }

  forEach<T>(items: Iterable<T>, action: (item: T) => void, key: unknown = NO_KEY): void {
    this.runLoop(Array.isArray(items) ? new ArrayLoop(items, action) : iterableLoop(items, action), key)
  }

  afterForwarded(action: () => void): void {
    if (this.#agenda.isRunning) this.#agenda.enter(this.gate, action)
    else this.#resume(() => this.#agenda.enter(this.gate, action))
  }

  asRecord(record: RecordContext, bytes: RecordBytes, action: () => void): void {
    const { origin } = this
    const { record: before, raw } = origin
    origin.record = record
    origin.raw = bytes
    try {
      action()
    } catch (error) {
      this.#task.failed(error, this.name)
    } finally {
      origin.record = before
      origin.raw = raw
    }
  }

  getStateStore<S = StateStore>(name: string): S {
    const isKnown = this.#node.stores.has(name) || this.#task.options.topology.globalStores.has(name)
    const store = isKnown || this.#task.isFilling ? this.#task.store(name) : undefined
    if (store === undefined)
      throw storeUnavailable(
        `${this.name} is not connected to a store named ${name}: pass the store name when you add the processor`
      )
    return store as S
  }

  schedule(
    interval: DurationInput,
    type: PunctuationType,
    callback: (timestamp: number) => void,
    options?: { readonly startMs?: TimeInput }
  ): Cancellable {
    const intervalMs = readDuration('intervalMs', interval)
    const startMs = options?.startMs == null ? undefined : readTime('startMs', options.startMs)
    if (!(intervalMs >= 1))
      throw topologyInvalid(`${this.name} schedules a punctuation every ${intervalMs} ms: the minimum is 1`)
    return this.#task.schedule(this, { intervalMs, type, startMs }, (timestamp) => {
      this.#agenda.processorDepth++
      try {
        this.#awaitProcessor(callback(timestamp), NO_KEY)
      } catch (error) {
        this.#task.failed(error, this.name)
      } finally {
        this.#agenda.processorDepth--
      }
    })
  }

  commit(): void {
    this.#task.wantsCommit = true
  }

  appConfigs(): AppConfigs {
    return this.#task.options.appConfigs
  }

  stateDir(): string | undefined {
    return taskStateDir(this)
  }

  keySerde(): DefaultSerdes['key'] {
    return this.serdes.key
  }

  valueSerde(): DefaultSerdes['value'] {
    return this.serdes.value
  }

  appConfigsWithPrefix(prefix: string): AppConfigs {
    return withPrefix(this.#task.options.appConfigs, prefix)
  }

  metrics(): StreamsMetrics {
    return this.#task.options.metrics
  }

  currentStreamTimeMs(): number {
    return this.origin.streamTime
  }

  currentSystemTimeMs(): number {
    return this.#task.options.now()
  }

  recordMetadata(): { topic: string; partition: number; offset: number } | undefined {
    const { topic, partition, offset } = this.record
    return topic === null ? undefined : { topic, partition, offset }
  }

  sendTo(sink: string, record: StreamRecord): void {
    this.#resume(() => this.#task.node(sink).process(record))
  }

  isCached(store: string): boolean {
    return [...this.#task.caches()].some(([name]) => name === store)
  }

  dropped(text: string, kind: DropReason['kind'] = 'unusable'): void {
    this.#task.options.onDropped?.(this.name, { kind, text }, this.record)
  }

  #child(name: string): RunningNode {
    const child = this.children.find((each) => each.name === name)
    if (child === undefined) throw topologyInvalid(`${this.name} forwards to ${name}, which is not one of its children`)
    return child
  }
}

/** Sources forward every record. */
class RunningSource implements RunningNode {
  readonly name: string
  readonly children: RunningNode[] = []

  constructor(name: string) {
    this.name = name
  }

  process(record: StreamRecord): void {
    for (const child of this.children) child.process(record)
  }
}

class RunningSink implements RunningNode {
  readonly name: string
  readonly #node: SinkNode
  readonly #task: NodeHost
  readonly #gate: Gate
  readonly #key: Serde<unknown>
  readonly #value: Serializer<unknown>
  readonly #topic: string | undefined
  /** The serializer that determines the partition. If undefined, the producer hashes the serialized key. */
  readonly #partitioningSerde: Serializer<unknown> | undefined

  constructor(node: SinkNode, task: NodeHost) {
    this.name = node.name
    this.#node = node
    this.#task = task
    this.#gate = task.gates.get(node.name)
    const topic = typeof node.topic === 'string' ? task.topicName(node.topic) : undefined
    const internalTopic = topic === node.topic ? undefined : topic
    const serdes = task.written.defaultsFor(topic === undefined ? undefined : { topic, internalTopic })
    const defaults = { ...serdes, isUserTopic: internalTopic === undefined }
    this.#key = resolveSerde(node.key, defaults, 'key')
    const value = resolveSerde(node.value, defaults, 'value')
    this.#value = defaults.isUserTopic ? forRecordValues(value) : value
    this.#topic = topic
    const placing =
      (typeof node.topic === 'string' && partitioningSerde(task.options.topology, node.topic, task.options.serdes)) ||
      this.#key
    this.#partitioningSerde = placing !== this.#key || isWindowedSerde(placing) ? placing : undefined
  }

  process(record: StreamRecord): void {
    if (this.#task.agenda.mustWait(this.#gate, record.key)) this.#defer(record)
    else this.#send(record)
  }

  #defer(record: StreamRecord): void {
    this.#task.agenda.defer(this.#gate, record.key, () => this.#send(record))
  }

  #send(record: StreamRecord): void {
    try {
      this.#task.send(this.#write(record), this.name)
    } catch (error) {
      this.#task.failed(error, this.name, this.#node.advice)
    }
  }

  #write({ key, value, timestamp, headers }: StreamRecord): OutgoingRecord {
    const { topic: named } = this.#node
    const topic =
      this.#topic ??
      (typeof named === 'string'
        ? named
        : requireSynchronous(named(key, value, this.#task.origin.record), 'the function for the topic'))
    if (!(timestamp >= 0 && timestamp < LONG_MAX))
      throw processingFailed(`A record for ${topic} has the timestamp ${timestamp}`)
    const partition = this.#partition(topic, key, value)
    return {
      topic,
      partition,
      key: toNullableBytes(this.#key, key, topic),
      value: toNullableBytes(this.#value, value, topic),
      timestamp: Math.floor(timestamp),
      headers
    }
  }

  #partition(topic: string, key: unknown, value: unknown): PartitionChoice | undefined {
    const { partitioner } = this.#node
    if (partitioner !== undefined)
      return (count) => requireSynchronous(partitioner(topic, key, value, count), 'a partitioner')
    const placing = this.#partitioningSerde
    if (key === null || placing === undefined) return undefined
    // A processor may change the key before the record is sent.
    const hash = hashKey(key, placing, topic)
    return (count) => hash % count
  }
}

export interface RunningNodes {
  readonly byName: ReadonlyMap<string, RunningNode>
  readonly sources: ReadonlyMap<string, RunningNode>
  /** Parents come before their children. */
  readonly processors: readonly RunningProcessor[]
  /** The processors that may schedule punctuations. */
  readonly userProcessors: readonly RunningProcessor[]
}

export function runNodes(nodes: readonly TopologyNode[], task: NodeHost): RunningNodes {
  const running = new Map<string, RunningNode & { readonly children?: RunningNode[] }>()
  const sources = new Map<string, RunningNode>()
  const processors: RunningProcessor[] = []
  for (const node of nodes) {
    if (node.kind === 'source') sources.set(node.name, new RunningSource(node.name))
    else if (node.kind === 'processor') processors.push(new RunningProcessor(node, task))
    const made =
      node.kind === 'source'
        ? sources.get(node.name)
        : node.kind === 'processor'
          ? processors.at(-1)
          : new RunningSink(node, task)
    running.set(node.name, made as RunningNode)
    for (const parent of node.parents) running.get(parent)?.children?.push(made as RunningNode)
  }
  for (const processor of processors) processor.connectJoins(processors)
  return {
    byName: running,
    sources,
    processors,
    userProcessors: processors.filter(({ gate }) => gate.role === 'processor')
  }
}
