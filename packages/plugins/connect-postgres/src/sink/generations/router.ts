// Routes the records of one delivery. `advance` first applies the generations and shapes of all records. `route` then
// places each row according to the final state, exactly as it would place a late row from a slower partition.

import {
  decideGeneration,
  formatResnapshot,
  GENERATION_HEADER,
  inheritGeneration,
  isAbandoned,
  list,
  type Settings,
  type Shape,
  type SinkRecord
} from '@odradek/connect'
import { describeTable } from '../sink-catalog.ts'
import type { Row } from '../sink-rows.ts'
import { withExistingAliases } from './alter.ts'
import { ORIGIN } from './bisect.ts'
import { createProjection, type Layout } from './layout.ts'
import { holdTarget, loadTarget, type Target, updateTarget } from './store.ts'
import {
  type Change,
  checkStaging,
  discardStaging,
  enterGeneration,
  enterShape,
  hasRows,
  nextGenerations,
  type TransitionContext,
  warnOfKeptRows
} from './transitions.ts'

interface Options extends TransitionContext {
  readonly connectorSettings: Settings
  sharesTable(record: SinkRecord): boolean
}

interface Entry {
  target: Target
  hasStaging?: boolean
  readonly projections: Map<Shape, (row: Row) => Row>
}

const entryKey = ({ topic, originalTopic = topic }: SinkRecord, table: string): string => `${originalTopic} ${table}`

export class GenerationRouter {
  readonly #options: Options
  /** Undefined for a table that is written without generations. */
  readonly #entries = new Map<string, Entry | undefined>()
  /** The topic and table of the last record without an entry. */
  #untracked: { readonly topic: string; readonly table: string } | undefined

  constructor(options: Options) {
    this.#options = options
  }

  get targets(): Target[] {
    return [...this.#entries.values()].flatMap((entry) => entry?.target ?? [])
  }

  /** True only if `advance` and `route` would have no effect, so that the caller can save their promises. */
  ignores({ record, generation }: Change, table: string): boolean {
    const { topic, originalTopic = topic } = record
    return generation === undefined && this.#untracked?.table === table && this.#untracked.topic === originalTopic
  }

  /** Returns the change to route. */
  async advance(given: Change, table: string): Promise<Change> {
    const key = entryKey(given.record, table)
    if (!this.#entries.has(key)) this.#entries.set(key, await this.#load(given, table))
    const entry = this.#entries.get(key)
    if (entry === undefined) {
      this.#untracked = { topic: given.record.originalTopic ?? given.record.topic, table }
      warnOfKeptRows(this.#options, table, given)
      return given
    }

    const { generation = inheritGeneration(entry.target.state.generations, given.record.timestamp) } = given
    const change = { ...given, generation }
    entry.target = await enterGeneration(this.#options, entry.target, change)
    entry.target = isAbandoned(change.record)
      ? await discardStaging(this.#options, entry.target, change)
      : await enterShape(this.#options, entry.target, change)
    return change
  }

  /** Whether the generation that starts with this change replaces the table's rows. */
  async replacesRows(change: Change, table: string): Promise<boolean> {
    const { record, row, generation } = change
    const { sharesTable, settings, database } = this.#options
    if (generation === undefined || sharesTable(record)) return false
    if (row?.action === 'truncate') return true

    const stored = (await this.#load(change, table))?.target.state.generations ?? {}
    if (nextGenerations(this.#options, stored, { ...change, generation }).state.staged?.id === generation.id)
      return true
    if (!settings.canTruncate || stored.visible !== undefined) return false

    // A sink that failed before its first row has no stale rows, so it needs no swap.
    return !(await hasRows(database, table))
  }

  /** Undefined for a row that has no effect. */
  async route({ record, row, generation, shape }: Change, table: string): Promise<Row | undefined> {
    const entry = this.#entries.get(entryKey(record, table))
    if (entry === undefined || row === undefined) return row

    const { staging, state } = entry.target
    const { action } = decideGeneration(state.generations, generation, record)
    // Where no swap replaces the rows, the changes of an older generation still count.
    const { staged, swappedAt } = state.generations
    if (action === 'ignore' && (staged !== undefined || swappedAt !== undefined)) return undefined
    if (generation === undefined) return row

    const isOpening = row.action === 'truncate' && !generation.isComplete
    const isStaged = action === 'stage'
    const layout = isStaged ? state.stagedLayout : state.layout
    const hasNoRows = isStaged ? layout === undefined : state.awaitsFirstRow
    if (isOpening || hasNoRows) return undefined
    entry.hasStaging ??= await checkStaging(this.#options, entry.target)
    if (!entry.hasStaging) return undefined

    const isComparable = shape !== undefined && layout !== undefined && shape.tableId === layout.tableId
    const project =
      isComparable && (entry.projections.get(shape) ?? (await this.#project(entry, { shape, generation, layout })))
    const projected = project ? project(row) : row
    if (!isStaged) return { ...projected, isDescribed: isComparable }

    const origin = { name: ORIGIN, schema: { type: 'STRING' }, value: `${record.partition}:${record.offset}` } as const
    const others = row.action === 'delete' || row.action === 'truncate' ? [] : [...projected.others, origin]
    return { ...projected, others, isDescribed: true, isStaged, table: { existing: [staging], created: [] } }
  }

  /** Call first in the transaction that writes the rows. */
  async hold(): Promise<void> {
    for (const target of this.targets) await holdTarget(this.#options.database, target)
  }

  async #project(
    { target, projections }: Entry,
    { shape, generation, layout }: { shape: Shape; generation: { id: number }; layout: Layout }
  ): Promise<(row: Row) => Row> {
    const hasAliases = layout.columns.some(({ aliases }) => aliases?.length)
    const columns = hasAliases ? await describeTable(this.#options.database, target.table) : undefined
    const version = generation.id < layout.generation ? -1 : shape.version
    const project = createProjection({ ...shape, version }, withExistingAliases(layout, columns))
    projections.set(shape, project)
    return project
  }

  async #load({ record, row, generation }: Change, table: string): Promise<Entry | undefined> {
    const { database, connectorSettings, sharesTable, warn } = this.#options
    const { name: connector = '', topics = '' } = connectorSettings
    const topic = record.originalTopic ?? record.topic
    const canCreate = generation !== undefined && !sharesTable(record)
    const loaded = await loadTarget(database, { table, topic, connector }, { canCreate })
    if (loaded === undefined) {
      if (canCreate && row?.action === 'truncate' && !generation.isComplete)
        warn(
          `readers see ${table} incomplete during this snapshot. For an atomic swap, grant the sink's role CREATE on the schema, and access to its table odradek_generations`
        )
      return undefined
    }

    const { target, others } = loaded
    const isUnsubscribed = (other: (typeof others)[number]): boolean =>
      other.connector === connector && topics !== '' && !list(topics).includes(other.topic)
    if (!sharesTable(record) && others.every(isUnsubscribed)) {
      const isUntracked = generation === undefined && target.revision === 0
      return isUntracked ? undefined : { target, projections: new Map() }
    }

    if ([target, ...others].some(({ state }) => state.generations.staged !== undefined))
      throw new Error(
        `a snapshot is about to replace all rows of ${table}, but several topics write to that table. Give each topic its own table, and run \`${formatResnapshot(topic)}\``
      )
    // Registering this topic tells the table's other writers that they must not replace its rows.
    if (target.revision === 0 && others.length > 0) await updateTarget(database, target, async () => target.state)
    return undefined
  }
}

/** Splits a delivery where a topic's headers begin, so that the earlier rows are in the table before it is altered. */
export function splitAtAdoption(records: readonly SinkRecord[]): SinkRecord[][] {
  const parts: SinkRecord[][] = [[]]
  const headerless = new Set<string>()
  for (const record of records) {
    if (!record.headers.some(({ name }) => name === GENERATION_HEADER)) headerless.add(record.topic)
    else if (headerless.delete(record.topic)) parts.push([])
    parts[parts.length - 1].push(record)
  }
  return parts
}
