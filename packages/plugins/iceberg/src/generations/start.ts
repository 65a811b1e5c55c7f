// The commits that start a generation. One empties the staging table, and one derives its schema from the first row.
// A generation whose snapshot the sink has missed is adopted instead, and is written to the visible table.

import { formatResnapshot } from '@odradek/connect'
import { canPartition } from '../data/partitions.ts'
import { findColumn, mapFields, typeText } from '../data/schema.ts'
import type { PartitionField, TableSchema } from '../data/types.ts'
import type { SinkEnvironment } from '../sink-environment.ts'
import { currentSchema, findSpec, formatJson, parseJson, setSchema, type TableMetadata } from '../table/metadata.ts'
import { commitSnapshot } from '../table/snapshots.ts'
import { ConflictError, type Table } from '../table/table.ts'
import { type Cause, planTable } from '../table-changes.ts'
import { TableColumns } from '../table-columns.ts'
import { createStagingView, PARTITIONS_PROPERTY, removeStaging } from './staging.ts'
import { formatGenerations, isSameState, readGenerations, type TableGenerations } from './state.ts'
import { removeStagedFiles } from './swap.ts'

/** Discards the rows of an unfinished generation. Its columns stay, since they carry the user's latest column rules. */
export async function restage(
  { settings }: SinkEnvironment,
  table: Table,
  { before, after }: { before: TableGenerations; after: TableGenerations }
): Promise<void> {
  const { branch } = settings.forTable(table.name)
  const staging = createStagingView(table, branch)
  const check = () => {
    if (!isSameState(readGenerations(staging.metadata, branch), before))
      throw new ConflictError(`another writer has changed the generation of ${table.name}`)
    const lastColumnId = before.lastColumnId ?? staging.metadata['last-column-id']
    return formatGenerations({ ...after, lastColumnId, isDamaged: undefined, abandoned: undefined }, branch)
  }
  await commitSnapshot(staging, { branch, added: [], truncates: true, check })
}

export async function adoptGeneration(
  environment: SinkEnvironment,
  table: Table,
  { before, after }: { before: TableGenerations; after: TableGenerations }
): Promise<void> {
  await discardStaging(environment, table, { before, after })
  environment.context.log(
    `${table.name} keeps its rows, because the sink has not received the whole current snapshot of ${after.topic}. Some rows may be outdated. To replace them, run \`${formatResnapshot(after.topic ?? '')}\``,
    'WARN'
  )
}

export async function discardStaging(
  environment: SinkEnvironment,
  table: Table,
  { before, after }: { before: TableGenerations; after: TableGenerations }
): Promise<void> {
  const { branch } = environment.settings.forTable(table.name)
  const { metadata } = table
  await table.update(() => {
    const current = readGenerations(table.metadata, branch)
    if (isSameState(current, after)) return []
    if (!isSameState(current, before))
      throw new ConflictError(`another writer has changed the generation of ${table.name}`)
    const removals = before.staged === undefined ? [] : removeStaging(table.metadata, branch)
    return [...removals, { action: 'set-properties', updates: formatGenerations(after, branch) }]
  })
  await removeStagedFiles(environment, table, metadata)
}

export async function resetSchema(environment: SinkEnvironment, staging: Table, cause: Cause): Promise<void> {
  const { settings, context } = environment
  const { branch } = settings.forTable(staging.name)
  // All branches share one schema, so a generation on another branch must not replace the columns of main.
  const evolves = branch === 'main' ? settings.columnOptions.evolves : false
  const planning = { ...environment, settings: { ...settings, columnOptions: { ...settings.columnOptions, evolves } } }

  let notes: readonly string[] = []
  await staging.update(() => {
    const { metadata } = staging
    const state = readGenerations(metadata, branch)
    if (!state.needsSchema) return []

    const columns = new TableColumns(planning, staging.name, metadata).nextGeneration()
    const plan = planTable(planning, columns, cause)
    const successors = columns.successorIds(plan.schema)
    const { schema, properties } = columns.split(keepUnchangedIds(currentSchema(metadata), plan.schema, successors))
    const partitions = carryPartitions(metadata, schema, successors)
    notes = [...plan.notes, ...partitions.notes]

    const updates = {
      ...properties,
      [PARTITIONS_PROPERTY]: formatJson(partitions.fields),
      ...formatGenerations({ ...state, needsSchema: undefined }, branch)
    }
    return [...setSchema(metadata, schema), { action: 'set-properties', updates }]
  })
  for (const note of new Set(notes)) context.log(`${staging.name}: ${note}`, 'WARN')
}

/** A primitive column keeps its field id unless its type changes, so partition specs and sort orders stay valid. */
function keepUnchangedIds(old: TableSchema, next: TableSchema, successors: ReadonlyMap<number, number>): TableSchema {
  const oldIds = new Map<number, number>()
  for (const [oldId, newId] of successors) {
    const [before, after] = [findColumn(old, oldId), findColumn(next, newId)]
    if (before?.positions.length !== 1 || after === undefined || findColumn(next, oldId)) continue

    const { type } = before.field
    if (typeof type === 'string' && typeText(type) === typeText(after.field.type)) oldIds.set(newId, oldId)
  }

  const restore = (id: number) => oldIds.get(id) ?? id
  const schema = mapFields(next, (field) => ({ ...field, id: restore(field.id) }))
  return { ...schema, 'identifier-field-ids': (next['identifier-field-ids'] ?? []).map(restore) }
}

/** The partition fields for the new schema. Their `field-id` is that of the predecessor until the swap. */
function carryPartitions(metadata: TableMetadata, schema: TableSchema, successors: ReadonlyMap<number, number>) {
  const staged = metadata.properties[PARTITIONS_PROPERTY]
  const fields: PartitionField[] = []
  const notes: string[] = []

  for (const field of staged === undefined ? findSpec(metadata).fields : parseJson<PartitionField[]>(staged)) {
    if (field.transform === 'void') continue
    const id = field['source-id']
    const column = (findColumn(schema, successors.get(id) ?? id) ?? findColumn(schema, id))?.field
    if (column && canPartition(column.type, field.transform)) fields.push({ ...field, 'source-id': column.id })
    else notes.push(`The partition field ${field.name} is removed, because its column was dropped or changed its type`)
  }
  return { fields, notes }
}
