// Read access to the local stores by name, across all tasks of this instance.
import { errorText } from '@odradek/base'
import { rejectUnknownNames, type World } from '@odradek/world'
import { storeUnavailable } from '../errors.ts'
import type { GlobalTask } from '../processor/global-task.ts'
import type { StreamTask } from '../processor/task.ts'
import { hasChangelog, storeChangelogTopic } from '../processor/task-stores.ts'
import { plainValues } from '../state/plain-values.ts'
import type { StateStore } from '../state/state-store.ts'
import type { StreamThread } from '../thread/stream-thread.ts'
import type { TopologyBuilder } from '../topology/topology-builder.ts'
import { localStore, type StoreView } from './local-stores.ts'
import { NO_RESULT, type Position, type QueryResult, type StateQueryResult, type StoreQueryRequest } from './queries.ts'

export interface ReadStoreOptions {
  /** Default: all local partitions. */
  readonly partition?: number
  /** Also reads standbys and stores that are still being restored: they may lag behind. Default false. */
  readonly staleStores?: boolean
}

interface LocalPartition {
  readonly partition: number
  readonly isActive: boolean
  readonly isRestoring?: boolean
  readonly store: StateStore
  readonly position: Position
}

/** The lag of a store of this instance behind its changelog. */
export interface StorePosition {
  readonly store: string
  readonly partition: number
  readonly changelog: string
  /** The next changelog offset that the store needs. */
  readonly offset: number
  readonly isActive: boolean
}

interface Instance {
  readonly global: GlobalTask
  readonly threads: Iterable<StreamThread>
  readonly world: World
  isClosing(): boolean
  isGlobalLoaded(): boolean
  /** The partitions of a store for which the metadata sends queries to this instance. */
  expectedPartitions(store: string): readonly number[]
}

const EMPTY_POSITION: Position = new Map()
/** How long a task may take to move between two threads of this instance. */
const HANDOVER_MS = 10_000

export class LocalState {
  readonly #topology: TopologyBuilder
  readonly #applicationId: string
  readonly #global: GlobalTask
  readonly #threads: Iterable<StreamThread>
  readonly #instance: Instance
  /** The partitions that have been active here, by store. The value is the time at which the partition was removed. */
  readonly #seen = new Map<string, Map<number, number | undefined>>()

  constructor(topology: TopologyBuilder, applicationId: string, instance: Instance) {
    this.#topology = topology
    this.#applicationId = applicationId
    this.#global = instance.global
    this.#threads = instance.threads
    this.#instance = instance
  }

  /**
   * Records the current location of tasks. `mayHandOver` is true if a removed task may move to another local thread
   * without notice.
   */
  onChange({ mayHandOver }: { readonly mayHandOver: boolean }): void {
    const nowMs = this.#instance.world.clock.monotonicMs()
    for (const name of this.#topology.stores.keys()) {
      const seen = this.#seen.get(name) ?? new Map<number, number | undefined>()
      const goneSinceMs = mayHandOver ? nowMs : Number.NEGATIVE_INFINITY
      for (const [partition, goneMs] of seen) seen.set(partition, goneMs ?? goneSinceMs)
      for (const { partition } of this.#parts(name).filter(({ isActive }) => isActive)) seen.set(partition, undefined)
      this.#seen.set(name, seen)
    }
  }

  read<S>(name: string, options: ReadStoreOptions = {}, viewOf: StoreView = plainValues): S {
    rejectUnknownNames('A query of a store', options, ['partition', 'staleStores'])
    const { partition, staleStores = false } = options
    this.#requireStore(name)
    const isWanted = (part: LocalPartition): boolean =>
      (staleStores || part.isActive || part.isRestoring === true) &&
      (partition === undefined || part.partition === partition)
    const stores = (): StateStore[] => {
      const found = this.#parts(name).filter(isWanted)
      // The other partitions would report that the keys of this one do not exist.
      if (!staleStores && found.some(({ isRestoring }) => isRestoring))
        throw storeUnavailable(
          `${name} is being restored: wait until the application is RUNNING, or read it with staleStores`
        )
      return found.map(({ store }) => store)
    }
    const requireComplete = (): void => {
      if (!staleStores && partition === undefined && !this.#isComplete(name)) throw storeMovingError(name)
    }
    return localStore(name, { parts: stores, viewOf, requireComplete }) as S
  }

  /** False while a partition of the store is moving to this instance, so that its keys would seem not to exist. */
  #isComplete(name: string): boolean {
    if (this.#topology.globalStores.has(name)) return this.#instance.isGlobalLoaded() && !this.#global.isRebuilding

    const parts = this.#parts(name)
    if (parts.some(({ isRestoring }) => isRestoring)) return false
    const threads = [...this.#threads]
    if (threads.length === 0 || this.#instance.isClosing() || threads.some(({ awaitsTasks }) => awaitsTasks))
      return false

    const running = new Set(parts.filter(({ isActive }) => isActive).map(({ partition }) => partition))
    const nowMs = this.#instance.world.clock.monotonicMs()
    const handedOver = [...(this.#seen.get(name) ?? [])].filter(([, goneMs = nowMs]) => nowMs - goneMs < HANDOVER_MS)
    const expected = [...this.#instance.expectedPartitions(name), ...handedOver.map(([partition]) => partition)]
    return expected.every((partition) => running.has(partition))
  }

  query<R>({
    store: name,
    query,
    partitions,
    requireActive = false,
    position,
    executionInfoEnabled
  }: StoreQueryRequest<R>): StateQueryResult<R> {
    this.#requireStore(name)
    if (this.#global.isRebuilding && this.#topology.globalStores.has(name)) throw storeMovingError(name)
    const parts = new Map(this.#parts(name).map((part) => [part.partition, part]))
    const results = new Map<number, QueryResult<R>>()
    for (const partition of partitions ?? [...parts.keys()].sort((a, b) => a - b)) {
      const part = parts.get(partition)
      if (part === undefined)
        results.set(partition, failed('NOT_PRESENT', `Partition ${partition} of ${name} is not on this instance`))
      else if (requireActive && !part.isActive)
        results.set(partition, failed('NOT_ACTIVE', `Partition ${partition} of ${name} is a standby here`))
      else if (!hasReached(part, position))
        results.set(
          partition,
          failed('NOT_UP_TO_BOUND', `Partition ${partition} of ${name} has not reached the requested position yet`)
        )
      else results.set(partition, executionInfoEnabled ? this.#queryWithInfo(part, query) : runQuery(part, query))
    }

    const isIncomplete = partitions === undefined && !this.#isComplete(name)
    return new Results(results, isIncomplete ? name : undefined)
  }

  #queryWithInfo<R>(part: LocalPartition, query: StoreQueryRequest<R>['query']): QueryResult<R> {
    const beginMs = this.#instance.world.clock.monotonicMs()
    const result = runQuery(part, query)
    const nanoseconds = Math.round((this.#instance.world.clock.monotonicMs() - beginMs) * 1e6)
    return { ...result, executionInfo: [`Handled in ${part.store.constructor.name} in ${nanoseconds}ns`] }
  }

  positions(): StorePosition[] {
    return [...this.#threads].flatMap((thread) =>
      thread.slots().flatMap(({ task, positions, state }) =>
        [...positions]
          .filter(([store]) => hasChangelog(this.#topology, store))
          .map(([store, offset]) => ({
            store,
            partition: task.partition,
            changelog: storeChangelogTopic(this.#topology, this.#applicationId, store),
            offset,
            isActive: state === 'running'
          }))
      )
    )
  }

  #parts(name: string): LocalPartition[] {
    const global = this.#global.get(name)
    const isRestoring = this.#global.isRebuilding
    if (global !== undefined)
      return [{ partition: 0, isActive: !isRestoring, isRestoring, store: global, position: EMPTY_POSITION }]
    return [...this.#threads].flatMap((thread) =>
      thread.slots().flatMap(({ task, state }) =>
        [...task.stores()]
          .filter(([each]) => each === name)
          .map(([, store]) => ({
            partition: task.partition,
            isActive: state === 'running' && !task.isFilling,
            isRestoring: state === 'restoring' || task.isFilling,
            store,
            position: taskPosition(task)
          }))
      )
    )
  }

  #requireStore(name: string): void {
    const { stores, globalStores } = this.#topology
    if (stores.has(name) || globalStores.has(name)) return
    throw storeUnavailable(
      `The topology has no store named ${name}: it has ${[...stores.keys(), ...globalStores.keys()].join(', ') || 'none'}`
    )
  }
}

function storeMovingError(name: string): Error {
  return storeUnavailable(`A part of ${name} is being moved or restored: retry shortly`)
}

function taskPosition(task: StreamTask): Position {
  const position = new Map<string, Map<number, number>>()
  for (const { topic, partition, offset } of task.progress())
    position.set(topic, new Map([...(position.get(topic) ?? []), [partition, offset - 1]]))
  return position
}

/** The bound may contain partitions of other tasks, which are ignored. */
function hasReached({ partition, position }: LocalPartition, bound: Position = EMPTY_POSITION): boolean {
  return [...bound].every(([topic, offsets]) => {
    const wanted = offsets.get(partition)
    return wanted === undefined || (position.get(topic)?.get(partition) ?? -1) >= wanted
  })
}

function runQuery<R>({ store, position }: LocalPartition, query: StoreQueryRequest<R>['query']): QueryResult<R> {
  try {
    const result = query.run(store)
    if (result !== NO_RESULT) return { isSuccess: true, result, position }
    return failed(
      'UNKNOWN_QUERY_TYPE',
      `${store.name} is a ${store.constructor.name}, which does not support a ${query.constructor.name}`
    )
  } catch (error) {
    return failed('STORE_EXCEPTION', errorText(error))
  }
}

function failed(
  failureReason: Exclude<QueryResult<unknown>, { isSuccess: true }>['failureReason'],
  failureMessage: string
) {
  return { isSuccess: false, failureReason, failureMessage } as const
}

class Results<R> implements StateQueryResult<R> {
  readonly partitionResults: ReadonlyMap<number, QueryResult<R>>
  /** Set when a missing result does not prove that the key is absent. */
  readonly #incompleteStore: string | undefined

  constructor(results: ReadonlyMap<number, QueryResult<R>>, incompleteStore: string | undefined) {
    this.#incompleteStore = incompleteStore
    this.partitionResults = results
  }

  get onlyPartitionResult(): R | undefined {
    const found = [...this.partitionResults.values()].filter((each) => each.isSuccess && each.result !== undefined)
    if (found.length > 1) throw storeUnavailable(`${found.length} partitions have a result: read partitionResults`)
    if (found[0]?.isSuccess) return found[0].result

    if (this.#incompleteStore !== undefined) throw storeMovingError(this.#incompleteStore)
    for (const [partition, each] of this.partitionResults) {
      if (!each.isSuccess && each.failureReason === 'STORE_EXCEPTION')
        throw storeUnavailable(`The query failed in partition ${partition}: ${each.failureMessage}`)
    }
    return undefined
  }

  get position(): Position {
    const merged = new Map<string, Map<number, number>>()
    for (const result of this.partitionResults.values()) {
      if (result.isSuccess) {
        for (const [topic, offsets] of result.position) {
          merged.set(topic, new Map([...(merged.get(topic) ?? []), ...offsets]))
        }
      }
    }
    return merged
  }
}
