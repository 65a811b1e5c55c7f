// Fills the global stores from their topics. Every instance has a complete copy of each global store.
import type { StateStore } from '../state/state-store.ts'
import type { TaskStorage } from '../state/task-storage.ts'
import type { NodeGroup, SourceNode } from '../topology/topology-builder.ts'
import type { RawRecord } from './record.ts'
import { GLOBAL, StreamTask } from './task.ts'
import type { TaskOptions } from './task-options.ts'

export type GlobalOptions = Omit<TaskOptions, 'id' | 'nodes' | 'globalStores' | 'send' | 'openStorage' | 'onReady'>

export class GlobalTask {
  readonly topics: readonly string[]
  readonly #options: GlobalOptions
  readonly #nodes: NodeGroup['nodes']
  #task: StreamTask | undefined
  #hasStarted = false
  /** Defined while the stores are rebuilt. Tasks and queries must not read them until it has resolved. */
  rebuilding: Promise<void> | undefined

  constructor(options: GlobalOptions) {
    this.#options = options
    this.#nodes = options.topology.groups().flatMap(({ isGlobal, nodes }) => (isGlobal ? nodes : []))
    this.topics = this.#nodes
      .filter((node): node is SourceNode => node.kind === 'source')
      .flatMap((node) => node.topics)
  }

  open(
    storage: TaskStorage,
    events: Pick<TaskOptions, 'observer' | 'onDropped' | 'onFailure' | 'onReady' | 'timeSlicer'>
  ): void {
    if (this.#nodes.length === 0) return
    const openStorage = storage.open.bind(storage)
    // The global stores are the local stores of an inner task that runs only the global nodes.
    this.#task = new StreamTask({
      ...this.#options,
      ...events,
      id: GLOBAL,
      nodes: this.#nodes,
      globalStores: new Map(),
      openStorage,
      send() {}
    })
  }

  get isRebuilding(): boolean {
    return this.rebuilding !== undefined
  }

  /** Starts the processors. */
  start(): void {
    this.#hasStarted = true
    this.#task?.start()
  }

  /** True when the stores reflect all records received so far, and no call is unfinished. */
  get isIdle(): boolean {
    return this.#task === undefined || !(this.#task.isBusy || this.#task.queues.hasRecords)
  }

  /** True when `work` can make progress without waiting for a call. */
  get canWork(): boolean {
    return this.#task !== undefined && (this.#task.agenda.isReady || this.#task.canProcess)
  }

  has(topic: string): boolean {
    return this.topics.includes(topic)
  }

  load(topic: string, records: readonly RawRecord[]): Promise<void> | undefined {
    return this.#task?.load(topic, records)
  }

  add(record: RawRecord): void {
    this.#task?.queues.add(record)
  }

  punctuate(): void {
    this.#task?.punctuateWallClock()
  }

  /** Processes records until one has to wait, or until the time slice ends. */
  work(): void {
    const task = this.#task
    if (task === undefined) return
    task.runDueSteps()
    while (task.process() && task.options.timeSlicer?.isSliceOver() !== true) {}
  }

  get(name: string): StateStore | undefined {
    return this.#task?.store(name)
  }

  *stores(): IterableIterator<[string, StateStore]> {
    if (this.#task !== undefined) yield* this.#task.stores()
  }

  close(): Promise<unknown> | undefined {
    return this.#task?.close(this.#hasStarted)
  }
}
