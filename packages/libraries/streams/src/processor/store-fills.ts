// Fills a task's derived stores before the task takes records. upgrade/derived-stores.ts decides which stores need it.
//
// Each commit records, in its offset metadata, the input offsets up to which a filled store was maintained. A version
// without the store copies these markers unchanged, so they fall behind the offsets that it commits.
import { assert } from '@odradek/base'
import type { Windowed } from '../dsl/windows.ts'
import { KeyValueBase } from '../state/key-value-store.ts'
import { SessionBase } from '../state/session-store.ts'
import type { StateStore } from '../state/state-store.ts'
import { SuppressBuffer } from '../state/suppress-buffer.ts'
import { VersionedKeyValueStore } from '../state/versioned-store.ts'
import { WindowBase } from '../state/window-store.ts'
import { type Derivation, TableLineage } from '../topology/table-lineage.ts'
import { FILL_MARKER_PREFIX, fillMarker } from '../upgrade/description.ts'
import { fillUnmatched } from './joins/stream-join.ts'
import { noHeaders, StreamRecord } from './record.ts'
import type { RecordQueues } from './record-queues.ts'
import { type NodeHost, RunningProcessor } from './running-nodes.ts'
import type { TableOperator, TableReader, TableView } from './table.ts'

export interface StoreFill {
  readonly store: string
  /** Stores that one replay fills have the same id. */
  readonly id: string
  /** True if this instance found the store unfilled when it started. */
  readonly isNew: boolean
}

export interface FillOptions {
  readonly stores: readonly StoreFill[]
  /** True if a tool has set the task's offsets, which erases the markers. */
  readonly hasLostMarkers: boolean
  onGap(store: string): void
  onFilled(): void
}

interface Fill extends StoreFill, Derivation {
  /** The marker for each input topic. */
  readonly markers: ReadonlyMap<string, string>
}

type FillHost = NodeHost & { readonly partition: number; readonly queues: RecordQueues }
type View = TableView<unknown, unknown>

/** Brokers limit offset metadata to 4 KB, so only this many markers of other versions are kept. */
const FOREIGN_MARKERS_MAX = 32
const UNTRACKED = ''
const isTable = (supplier: object): supplier is TableOperator => 'view' in supplier
/** The marker that counts the rows of an unfinished replay. */
const cursorMarker = ({ id }: Fill): string => fillMarker(id, '')
/** The cursor of a completed fill. A task merges the metadata of its partitions by taking the maximum. */
const FILLED = Number.MAX_SAFE_INTEGER

export class StoreFills {
  /** True if the markers must be committed even if the offsets have not moved. */
  hasUncommittedWork = false
  readonly #task: FillHost
  readonly #maintained: Fill[] = []
  /** Its markers show whether the parent has changed during an interruption. */
  #replaying: Fill | undefined
  #steps: Iterator<void> | undefined
  #onFilled = (): void => {}

  constructor(task: FillHost) {
    this.#task = task
  }

  get isActive(): boolean {
    return this.#steps !== undefined
  }

  /** A `groupBy` can feed several topics. A replay writes only to the one that is being filled. */
  isMuted(topic: string): boolean {
    const target = this.#replaying?.topic
    return target !== undefined && topic !== this.#task.topicName(target)
  }

  /** Call it when the task has its committed offsets and their metadata. */
  plan({ stores, hasLostMarkers, onGap, onFilled }: FillOptions): void {
    const task = this.#task
    const lineage = new TableLineage(task.options.topology)
    const fills = [...Map.groupBy(stores, ({ id }) => id).values()].flatMap(([each]): Fill[] => {
      const derivation = lineage.derivation(each.store)
      if (!task.options.nodes.includes(derivation.node)) return []
      const topics = lineage.inputTopics(derivation.node)
      const markers = new Map(topics.map((topic) => [task.topicName(topic), fillMarker(each.id, topic)]))
      return [{ ...each, ...derivation, markers }]
    })
    this.#dropForeignMarkers(fills)

    const due = this.#emptyUnlogged(lineage)
    for (const fill of fills) {
      const isFilled = task.metadata.get(cursorMarker(fill)) === FILLED
      const hasGap = [...fill.markers].some(
        ([topic, marker]) => (task.metadata.get(marker) ?? this.#offset(topic)) !== this.#offset(topic)
      )
      // A second replay would count every row twice.
      const isDue = isFilled ? hasGap && fill.topic === undefined : fill.isNew || !hasLostMarkers
      if (hasGap && fill.topic !== undefined) onGap(fill.store)
      if (isDue) due.push(fill)
      else this.#maintained.push(fill)
    }
    // Parents come before their children.
    due.sort((a, b) => task.options.nodes.indexOf(a.node) - task.options.nodes.indexOf(b.node))
    this.#onFilled = onFilled
    if (due.length > 0) this.#steps = this.#run(due, lineage)
  }

  /** Handles one row. The task may commit between any two steps. */
  step(): void {
    this.hasUncommittedWork = true
    if (!this.#steps?.next().done) return
    this.#steps = undefined
    this.#task.wantsCommit = true
    this.#onFilled()
  }

  /** Call it before the task's offsets are committed. */
  updateMarkers(): void {
    const { metadata } = this.#task
    for (const fill of this.#maintained) metadata.set(cursorMarker(fill), FILLED)
    for (const fill of this.#maintained.concat(this.#replaying ?? [])) {
      for (const [topic, marker] of fill.markers) metadata.set(marker, this.#offset(topic))
    }
  }

  /** Markers would follow the task to another instance, but a store without a changelog does not. */
  #emptyUnlogged(lineage: TableLineage): Fill[] {
    return [...this.#task.options.topology.stores].flatMap(([store, { changelog }]) => {
      const local = this.#task.store(store)
      if (changelog !== undefined || local === undefined) return []
      const derivation = lineage.derivation(store)
      if (derivation.method !== 'compute') return []
      const [first] = keysOf(local).all()
      return first === undefined ? { ...derivation, store, id: UNTRACKED, isNew: true, markers: new Map() } : []
    })
  }

  #offset(topic: string): number {
    return [...this.#task.queues.progress()].find((each) => each.topic === topic)?.offset ?? 0
  }

  #dropForeignMarkers(fills: readonly Fill[]): void {
    const { metadata } = this.#task
    const own = new Set(fills.flatMap((fill) => [cursorMarker(fill), ...fill.markers.values()]))
    const foreign = [...metadata.keys()].filter((name) => name.startsWith(FILL_MARKER_PREFIX) && !own.has(name))
    for (const name of foreign.slice(0, -FOREIGN_MARKERS_MAX)) metadata.delete(name)
  }

  *#run(fills: readonly Fill[], lineage: TableLineage): Generator<void> {
    for (const fill of fills) {
      const context = this.#task.node(fill.node.name)
      assert(context instanceof RunningProcessor, 'a store is filled at a processor')
      const join = this.#task.options.topology.outerJoins.get(fill.store)
      this.#setOrigin(fill)

      if (join !== undefined) yield* fillUnmatched(join, context)
      else if (fill.topic === undefined) yield* this.#compute(fill, context)
      else {
        const [{ supplier }] = lineage.parents(fill.node)
        assert(isTable(supplier), 'only the rows of a table are replayed')
        yield* this.#replay(fill, supplier.view(), context)
      }
      if (fill.id !== UNTRACKED) this.#maintained.push(fill)
    }
  }

  /** Idempotent, so an interrupted run starts over. The table's rows do not change, so nothing is forwarded. */
  *#compute(fill: Fill, context: RunningProcessor): Generator<void> {
    const { supplier } = fill.node
    const view = isTable(supplier) ? supplier.computedView?.() : undefined
    const store = this.#task.store(fill.store)
    assert(view !== undefined, 'a computed table can be read without its store')
    const isBuffer = store instanceof SuppressBuffer
    assert(
      isBuffer || store instanceof KeyValueBase || store instanceof VersionedKeyValueStore,
      'a table has a key-value store'
    )

    const reader = view.open(context)
    for (const key of this.#keys(isBuffer ? [fill.store] : [fill.store, ...view.storeNames])) {
      yield this.#attempt(fill, () => store.fill(key, this.#read(reader, key)))
    }
  }

  /** The parent does not change before the replay ends, so an interrupted run resumes after its committed rows. */
  *#replay(fill: Fill, view: View, context: RunningProcessor): Generator<void> {
    const task = this.#task
    const reader = view.open(context)
    const cursor = cursorMarker(fill)
    const committedCount = task.metadata.get(cursor) ?? 0
    const send = (key: unknown): void => {
      const row = this.#read(reader, key)
      if (row === undefined) return
      const change = { newValue: row.value, oldValue: null, isLatest: true }
      context.process(new StreamRecord(key, change, row.timestamp, noHeaders))
    }

    let count = 0
    this.#replaying = fill
    for (const key of this.#keys(view.storeNames)) {
      if (++count > committedCount) {
        this.#attempt(fill, () => send(key))
        task.metadata.set(cursor, count)
      }
      yield
    }
    this.#replaying = undefined
  }

  /** A row that is read through a suppress buffer has no timestamp. */
  #read(reader: TableReader<unknown, unknown>, key: unknown) {
    const row = reader.get(key)
    return row === undefined || row.timestamp >= 0 ? row : { ...row, timestamp: this.#task.origin.record.timestamp }
  }

  /** Every key of these stores, once. */
  *#keys(names: readonly string[]): Generator<unknown> {
    const stores = [...new Set(names)].map((name) => keysOf(this.#task.store(name)))
    for (const [at, { all }] of stores.entries()) {
      const earlier = stores.slice(0, at)
      for (const [key] of all()) {
        if (!earlier.some(({ has }) => has(key))) yield key
      }
    }
  }

  #attempt(fill: Fill, action: () => void): void {
    this.#setOrigin(fill)
    try {
      action()
    } catch (error) {
      this.#task.failed(error, fill.node.name)
    }
  }

  /** A stored row has no topic or offset, so a failure is reported under the name of the store. */
  #setOrigin({ store }: Fill): void {
    const { origin, partition, queues } = this.#task
    origin.record = {
      topic: store,
      partition,
      offset: -1,
      timestamp: Math.max(0, queues.streamTime),
      headers: noHeaders
    }
    origin.raw = undefined
  }
}

interface Keys {
  all(): Iterable<readonly [key: unknown, value?: unknown]>
  has(key: unknown): boolean
}

function keysOf(store: StateStore | undefined): Keys {
  if (store instanceof SuppressBuffer)
    return { all: () => store.keys().map((key) => [key] as const), has: (key) => store.prior(key) !== undefined }
  if (store instanceof WindowBase)
    return { all: () => store.all(), has: ({ key, window }: Windowed) => store.fetch(key, window.start) !== undefined }
  if (store instanceof SessionBase) {
    const has = ({ key, window }: Windowed) => store.fetchSession(key, window.start, window.end) !== undefined
    return { all: () => store.all(), has }
  }
  assert(store instanceof KeyValueBase || store instanceof VersionedKeyValueStore, 'a table has a built-in store')
  return { all: () => store.all(), has: (key) => store.get(key) !== undefined }
}
