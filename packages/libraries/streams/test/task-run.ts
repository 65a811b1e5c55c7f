// One task with all nodes of a topology, for tests that decide on commits, time and storage themselves.
import { string } from '@odradek/client'
import { CustomMetrics } from '../src/processor/custom-metrics.ts'
import type { OutgoingRecord } from '../src/processor/record.ts'
import { StreamTask } from '../src/processor/task.ts'
import type { TaskOptions } from '../src/processor/task-options.ts'
import { MemoryStorage, type TaskStorage } from '../src/state/task-storage.ts'
import type { Topology } from '../src/topology/topology.ts'

export class TaskRun {
  readonly task: StreamTask
  readonly sent: OutgoingRecord[] = []
  readonly #storage: TaskStorage
  readonly #offsets = new Map<string, number>()
  #wake = (): void => {}

  constructor({ builder }: Topology, options: Partial<TaskOptions> = {}, storage: TaskStorage = new MemoryStorage()) {
    this.#storage = storage
    this.task = new StreamTask({
      id: '0_0',
      applicationId: 'test',
      appConfigs: {},
      metrics: CustomMetrics.forTest(() => 0),
      topology: builder,
      nodes: [...builder.nodes.values()],
      serdes: { key: string(), value: string() },
      emitIntervalMs: 0,
      callsMax: 100,
      globalStores: new Map(),
      openStorage: (...args) => storage.open(...args),
      now: () => 0,
      send: (record) => void this.sent.push(record),
      onReady: () => this.#wake(),
      ...options
    })
  }

  add(topic: string, key: Buffer | string | null, value: Buffer | string | null, timestamp: number): void {
    const offset = this.#offsets.get(topic) ?? 0
    const bytes = (given: Buffer | string | null) => (typeof given === 'string' ? Buffer.from(given) : given)
    this.#offsets.set(topic, offset + 1)
    this.task.queues.add({ topic, partition: 0, offset, timestamp, key: bytes(key), value: bytes(value), headers: [] })
  }

  /** Finishes all records that were added. */
  async work(): Promise<void> {
    const { task } = this
    while (task.isBusy || task.queues.hasRecords) {
      if (task.runDueSteps() || task.process() || task.agenda.isReady || !task.isBusy) continue
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
  }

  async commit(): Promise<void> {
    await this.work()
    this.task.flush()
    await this.work()
    this.#storage.commit(new Map())
  }

  /** Like the real drivers, closes the task and then its storage, which owns the entries of in-memory stores. */
  async close(): Promise<void> {
    await this.task.close()
    await this.#storage.close()
  }
}
