// Moves one target table from state to state. Each transition changes the tables and the stored state in one
// transaction, before any row that depends on it is written.

import { assert } from '@odradek/base'
import {
  afterSwap,
  decideGeneration,
  decodeInitialValue,
  formatResnapshot,
  type Generation,
  type GenerationDecision,
  type GenerationState,
  hasEmptySnapshot,
  isRequested,
  passLostStaging,
  type Shape,
  type SinkRecord,
  type TopicEnds,
  type TopicProgress
} from '@odradek/connect'
import { type Database, quoteName, quoteNames } from '../../database.ts'
import { type Columns, describeTable, ignoredDeletesError } from '../sink-catalog.ts'
import { hasType } from '../sink-misfits.ts'
import type { Cell, Row } from '../sink-rows.ts'
import type { SinkSettings } from '../sink-settings.ts'
import { newColumnType, requireAutoCreate, withColumnNames } from '../sink-tables.ts'
import { inCalendar, inZone, plainTarget, sqlColumnType, toSqlText } from '../sink-types.ts'
import { addColumn, alterInPlace, type NewColumn } from './alter.ts'
import { type OnSkipped, ORIGIN } from './bisect.ts'
import { allCells, identify, type Layout, renumber, sourceColumnNames } from './layout.ts'
import { holdTarget, type Target, type TargetState, updateTarget } from './store.ts'
import { swapIn } from './swap.ts'

export interface Change {
  readonly record: SinkRecord
  /** Undefined for a record that the settings ignore. */
  readonly row: Row | undefined
  readonly generation: Generation | undefined
  readonly shape: Shape | undefined
}

export interface TransitionContext {
  readonly database: Database
  readonly settings: SinkSettings
  readonly progress: TopicProgress | undefined
  warn(message: string): void
  /** If present, a swap skips the rows that the target rejects. */
  readonly onSkipped?: OnSkipped
  /** Runs a transaction that replaces the table's rows, so that the loss checks do not report it. */
  replacing(target: Target, transaction: () => Promise<Target>): Promise<Target>
}

/** A row with the table's spelling of its column names, and the layout that it requires. */
interface Sample {
  readonly row: Row
  readonly next: Layout
  readonly columns: Columns | undefined
}

/** Applies the record's generation: starts or completes staging, or adopts the table. */
export async function enterGeneration(context: TransitionContext, target: Target, change: Change): Promise<Target> {
  const { database, settings, warn } = context
  const { generation } = change
  if (generation === undefined) return target

  const stored = target.state.generations
  const { action, state: generations } = nextGenerations(context, stored, { ...change, generation })
  if (generations === stored) return target
  if (action === 'adopt' && settings.canTruncate && settings.canDelete)
    warn(
      `${target.table} keeps its rows, because the sink has not received the whole current snapshot of ${target.topic}. Some rows may be outdated. To replace them, run \`${formatResnapshot(target.topic)}\``
    )
  else if (
    generations.visible !== stored.visible &&
    isRequested(change.record) &&
    (await hasRows(database, target.table))
  )
    warnOfKeptRows(context, target.table, change)

  // The layouts of a later generation do not apply to a topic that was restored from a backup.
  const isRestored = action !== 'ignore' && generation.id < (stored.staged?.id ?? stored.visible ?? 0)
  const state: Partial<TargetState> = isRestored ? {} : target.state
  return await updateTarget(database, target, async () => {
    const keepsStaging = generations.staged?.id === stored.staged?.id
    if (!keepsStaging) await database.query(`DROP TABLE IF EXISTS ${target.staging}`)
    return { ...state, generations, stagedLayout: keepsStaging ? state.stagedLayout : undefined }
  })
}

export async function hasRows(database: Database, table: string): Promise<boolean> {
  if ((await describeTable(database, table)) === undefined) return false
  return (await database.query(`SELECT FROM ${table} LIMIT 1`)).length > 0
}

/** Call it for a change that is written in place. Warns if its snapshot was requested to replace the table's rows. */
export function warnOfKeptRows(
  { settings, warn }: TransitionContext,
  table: string,
  { record, row, generation }: Change
): void {
  if (!settings.canTruncate || generation === undefined || !isRequested(record) || row?.action === 'truncate') return

  const command = `${formatResnapshot(record.originalTopic ?? record.topic)} --truncate`
  warn(
    `${table} keeps any rows that the source lacks, because the sink cannot swap in the requested snapshot ${generation.id}. To remove them, run \`${command}\`. That needs a source with skipped.operations=none, and a table that only this topic writes to`
  )
}

/** Only a sink that applies truncates replaces rows, and a first snapshot without a truncate only adds rows. */
export function nextGenerations(
  { settings, progress }: Pick<TransitionContext, 'settings' | 'progress'>,
  state: GenerationState,
  { record, row, generation }: Change & { generation: Generation }
): GenerationDecision {
  const { canTruncate, canDelete, sharesTopics } = settings
  const { topic, originalTopic = topic, topicId, partition, offset } = record
  const isTruncate = row?.action === 'truncate'
  const skips = progress?.skips?.(originalTopic)
  const decision = decideGeneration(state, generation, { topicId, partition, offset, isTruncate, ...skips })
  if (decision.action !== 'restage' || state.staged !== undefined) return decision

  // Records arrive in time order, so a generation that starts complete has delivered no snapshot, unless the source
  // states that the snapshot had no rows.
  const hasSnapshot = !generation.isComplete || sharesTopics || hasEmptySnapshot(record)
  const replacesRows = isTruncate || (canTruncate && canDelete && hasSnapshot && state.visible !== undefined)
  return replacesRows ? decision : { action: 'apply', state: { ...state, topicId, visible: generation.id } }
}

/** Applies the record's shape to the staging table or to the target, if the shape is newer than their layout. */
export async function enterShape(context: TransitionContext, target: Target, change: Change): Promise<Target> {
  const { database, settings } = context
  const { state } = target
  const { staged, visible } = state.generations
  const { row: given, generation, shape = { version: 0, columns: [] } } = change
  if (given === undefined || given.action === 'delete' || given.action === 'truncate') return target
  if (generation === undefined || generation.id !== (staged?.id ?? visible)) return target
  const current = staged === undefined ? state.layout : state.stagedLayout
  if (current?.generation === generation.id && current.version >= shape.version) return target
  if (!(await checkStaging(context, target))) return target

  const columns = await describeTable(database, target.table)
  if (columns === undefined) requireAutoCreate(target.table, settings)
  const row = settings.prefersLowerCase ? withColumnNames(given, columns) : given
  const sample = { row, columns, next: withoutStaleInitials(identify(row, shape, generation.id)) }

  const update = (apply: () => Promise<Partial<TargetState>>): Promise<Target> =>
    updateTarget(database, target, async () => ({ ...state, ...(await apply()) }))
  if (staged !== undefined) return await update(async () => ({ stagedLayout: await stage(context, target, sample) }))
  if (!state.awaitsFirstRow) {
    warnOfTransformedDefaults(context, target, { shape, next: sample.next })
    return await update(async () => ({ layout: await alterTarget(context, target, sample) }))
  }

  return await context.replacing(target, () =>
    update(async () => {
      const layout = await replaceRows(context, target, await stage(context, target, sample))
      return { layout, awaitsFirstRow: false }
    })
  )
}

/** The target keeps its rows. The generation stays staged, so that its redelivered records do not reach the target. */
export async function discardStaging({ database }: TransitionContext, target: Target, change: Change): Promise<Target> {
  const { staging, state } = target
  if (state.stagedLayout === undefined || state.generations.staged?.id !== change.generation?.id) return target

  return await updateTarget(database, target, async () => {
    await database.query(`DROP TABLE IF EXISTS ${staging}`)
    return { ...state, stagedLayout: undefined }
  })
}

/** False if someone has dropped the staging table, and a later generation follows. Throws if none does. */
export async function checkStaging({ database, progress }: TransitionContext, target: Target): Promise<boolean> {
  const { table, staging, topic, state } = target
  if (state.stagedLayout === undefined || (await describeTable(database, staging)) !== undefined) return true

  // Another task's swap also drops the staging table.
  await holdTarget(database, target)
  await passLostStaging(progress, { table, topic, generationId: state.stagedLayout.generation })
  return false
}

/** Makes the staged generation visible. */
export function swap(context: TransitionContext, target: Target, ends: TopicEnds): Promise<Target> {
  const { database } = context
  const { table, state } = target
  return context.replacing(target, () =>
    updateTarget(database, target, async () => {
      const { layout, stagedLayout } = state
      const generations = afterSwap(state.generations, ends)
      if (stagedLayout !== undefined) return { generations, layout: await replaceRows(context, target, stagedLayout) }

      const columns = await describeTable(database, table)
      const refusal = ignoredDeletesError(table, columns, 'truncate')
      if (columns !== undefined) await database.query(`DELETE FROM ${table}`)
      if (refusal !== undefined && (await hasRows(database, table))) throw refusal
      return { generations, layout, awaitsFirstRow: true }
    })
  )
}

async function replaceRows(
  { database, settings, onSkipped }: TransitionContext,
  target: Target,
  next: Layout
): Promise<Layout> {
  const { table, staging, state } = target
  const exists = (await describeTable(database, table)) !== undefined
  const current = exists && state.layout ? renumber({ current: state.layout, next }) : next
  return await swapIn(database, { table, staging, current, next, ...allowedChanges(settings), onSkipped })
}

function allowedChanges({ canEvolve, followsColumns, stopsAt }: SinkSettings) {
  return { canAdd: canEvolve, followsColumns, stopsAtDrop: stopsAt.drop }
}

function alterTarget(
  { database, settings }: TransitionContext,
  { table, state }: Target,
  sample: Sample
): Promise<Layout> {
  const { next, columns } = sample
  // A table without a layout is adopted: its columns are bound by name, once.
  const adopted = { ...next, version: next.version - 1, columns: next.columns.filter(({ name }) => columns?.has(name)) }
  const { layout = adopted } = state
  const current = layout.generation === next.generation ? layout : renumber({ current: layout, next })
  const define = (name: string): NewColumn => defineAdded(name, sample, settings)
  return alterInPlace(database, { table, current, next, ...allowedChanges(settings) }, define)
}

/** Creates the staging table, or alters it. */
async function stage({ database, settings }: TransitionContext, target: Target, sample: Sample): Promise<Layout> {
  const { staging: table, state } = target
  const { row, next, columns } = sample
  if (state.stagedLayout !== undefined) {
    const alteration = { table, current: state.stagedLayout, next, canAdd: true, followsColumns: true }
    return await alterInPlace(database, alteration, (name) => defineAdded(name, sample, settings))
  }

  const former = state.layout && renumber({ current: state.layout, next })
  await database.query(`CREATE TABLE ${table} (${ORIGIN} text)`)
  for (const cell of allCells(row)) {
    const number = next.columns.find(({ name }) => name === cell.name)?.number
    const bound = former?.columns.find((column) => column.number === number)
    const existing = columns?.get(bound?.name ?? cell.name) ?? columns?.get(cell.name)
    const type = cell.schema && sqlColumnType(cell.schema, null)

    // The target's type may be the user's choice, so it stays unless the field's type has changed.
    const isReused = bound === undefined && former !== undefined && sourceColumnNames(former).includes(cell.name)
    const hasChanged = bound?.type === undefined ? isReused || settings.followsColumns : bound.type !== type
    const isRetyped = settings.canEvolve && hasChanged && type !== null && existing && !hasType(existing, type)
    const column = existing && !isRetyped ? { ...existing, name: cell.name } : defineColumn(cell, row, settings)
    if (column.declared !== undefined) await addColumn(database, { table, canAdd: true }, column)
  }
  await database.query(`ALTER TABLE ${table} ADD PRIMARY KEY (${quoteNames(next.key)})`)
  return next
}

function defineColumn(cell: Cell, row: Row, settings: SinkSettings): NewColumn {
  const { name, schema, value } = cell
  const declared = schema === null && value === null ? undefined : newColumnType(cell, row, settings)
  return { name, declared, holdsValues: schema === null && declared === 'jsonb' }
}

function defineAdded(name: string, { row, next, columns }: Sample, settings: SinkSettings): NewColumn {
  const cell = allCells(row).find((each) => each.name === name)
  const bound = next.columns.find((each) => each.name === name)
  assert(cell !== undefined && bound !== undefined, 'a layout has only the columns of its row')

  const { schema, value } = decodeInitialValue(bound, { hasSchema: cell.schema !== null })
  const column = defineColumn({ ...cell, value: value ?? cell.value }, row, settings)
  const existing = settings.canEvolve ? undefined : columns?.get(name)
  const type = existing ?? plainTarget(column.declared ?? 'text')
  const local = inCalendar(inZone(schema, value, type, settings.zone), settings.hasJulianDates)
  return { ...column, initial: toSqlText(schema, local, type) }
}

/** The header's value does not apply to a field that a transform has converted to another type. */
function withoutStaleInitials(layout: Layout): Layout {
  const columns = layout.columns.map((column) => {
    const { schema } = decodeInitialValue(column, { hasSchema: true })
    const isConverted = schema !== null && column.type !== undefined && column.type !== sqlColumnType(schema, null)
    return isConverted ? { ...column, initial: undefined } : column
  })
  return { ...layout, columns }
}

function warnOfTransformedDefaults(
  { warn, settings }: TransitionContext,
  { table, topic, state }: Target,
  { shape, next }: { shape: Shape; next: Layout }
): void {
  if (state.layout?.generation !== next.generation) return

  const lastNumber = Math.max(...state.layout.columns.map(({ number }) => number))
  for (const { number, name, initial } of shape.columns) {
    const isApplied = next.columns.some((column) => column.number === number && column.initial === initial)
    if (number > lastNumber && initial !== undefined && !isApplied && settings.hasField(topic, name))
      warn(
        `a transform changes the new column ${quoteName(name)}, so the existing rows of ${table} do not get its default. If they need it, run \`${formatResnapshot(topic)}\``
      )
  }
}
