// The tables of a task whose staged generation is complete, and waits for the task to pass its barrier.

import { GenerationBarrier, type TopicEnds } from '@odradek/connect'
import { loadTable, type SinkEnvironment } from '../sink-environment.ts'
import type { Table } from '../table/table.ts'
import { readGenerations, type TableGenerations } from './state.ts'
import { swapGeneration } from './swap.ts'

export class PendingSwaps {
  readonly #environment: SinkEnvironment
  readonly #onLoad: (table: Table) => void
  readonly #states = new Map<string, TableGenerations>()
  #barrier: GenerationBarrier | undefined

  constructor(environment: SinkEnvironment, onLoad: (table: Table) => void) {
    this.#onLoad = onLoad
    this.#environment = environment
  }

  has(topic: string): boolean {
    return this.#states.values().some((state) => state.topic === topic)
  }

  update(table: string, state: TableGenerations): void {
    if (state.staged?.isComplete) this.#states.set(table, state)
    else this.#states.delete(table)
  }

  /** Call when uncommitted records are dropped. */
  reset(): void {
    this.#states.clear()
    this.#barrier = undefined
  }

  /** By table, the barriers that the task has passed. */
  async findDue(): Promise<Map<string, TopicEnds>> {
    const { settings, context } = this.#environment
    const due = new Map<string, TopicEnds>()
    if (!settings.upserts || context.progress === undefined) return due

    if (this.#barrier === undefined) await this.#load()
    this.#barrier ??= new GenerationBarrier(context.progress)
    for (const [table, state] of this.#states) {
      const ends = await this.#barrier.findPassed(state.topic ?? '', state)
      if (ends !== undefined) due.set(table, ends)
    }
    return due
  }

  /** Call after committing the table's batch. */
  async swap(name: string, ends: TopicEnds): Promise<void> {
    const table = await loadTable(this.#environment, name)
    const staged = table && readGenerations(table.metadata, this.#environment.settings.forTable(name).branch).staged
    const isStillDue = staged?.isComplete && staged.id === this.#states.get(name)?.staged?.id
    if (table && isStillDue) await swapGeneration(this.#environment, table, ends)
    this.#states.delete(name)
  }

  /** A crash may have come between the last record of a quiet table and its swap. */
  async #load(): Promise<void> {
    const { routes, forTable } = this.#environment.settings
    for (const { name } of routes) {
      const table = this.#states.has(name) ? undefined : await loadTable(this.#environment, name)
      if (table === undefined) continue
      this.#onLoad(table)
      this.update(name, readGenerations(table.metadata, forTable(name).branch))
    }
  }
}
