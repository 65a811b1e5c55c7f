// Presents a staged generation as an ordinary table, so that batches, schema evolution and maintenance work on it
// unchanged. A commit to this view never changes the rows or the schema that readers see:
//
// - Snapshots go to the staging branch. In a catalog without branches, the staged snapshot is kept in a property.
// - The schema and the column bindings go to properties. The schema is also registered, to reserve its field ids.
// - All other properties, such as the offsets, are shared with the visible table.

import { assert } from '@odradek/base'
import { type Settings, withPrefix } from '@odradek/connect'
import { findColumn } from '../data/schema.ts'
import type { TableSchema } from '../data/types.ts'
import {
  ancestry,
  branchHead,
  currentSchema,
  findEqualSchema,
  findSpec,
  formatJson,
  nextSchemaId,
  parseJson,
  type Snapshot,
  type TableMetadata,
  type Update,
  unpartitionedSpecId
} from '../table/metadata.ts'
import { stagedPrefix, stagingBranch } from '../table/staging-names.ts'
import { ConflictError, type Table } from '../table/table.ts'
import { readGenerations } from './state.ts'

export const COLUMNS_PROPERTY = 'odradek.columns'
/** The partition fields after the swap, if they differ from those of the visible table. */
export const PARTITIONS_PROPERTY = 'odradek.partitions'
const SCHEMA = 'schema'
const SNAPSHOT = 'snapshot'

/** Undefined if nothing is staged. The view throws a ConflictError once its generation is swapped in or discarded. */
export function openStaging(table: Table, branch: string): Table | undefined {
  const readId = (metadata: TableMetadata) => {
    const { staged, abandoned } = readGenerations(metadata, branch)
    return staged?.id === abandoned ? undefined : staged?.id
  }
  const id = readId(table.metadata)
  if (id === undefined) return undefined

  return createStagingView(table, branch, (metadata) => {
    if (readId(metadata) !== id) throw new ConflictError(`generation ${id} of ${table.name} is no longer staged`)
  })
}

export function createStagingView(table: Table, branch: string, check?: (metadata: TableMetadata) => void): Table {
  return table.withView({
    project: (metadata) => {
      check?.(metadata)
      return project(metadata, branch)
    },
    translate: (metadata, updates) => updates.flatMap((update) => translate(metadata, branch, update))
  })
}

/** Newest first. */
export function stagedSnapshots(metadata: TableMetadata, branch: string): Snapshot[] {
  const name = stagingBranch(metadata, branch)
  if (name !== undefined) return Object.hasOwn(metadata.refs, name) ? ancestry(metadata, name) : []

  const text = metadata.properties[stagedPrefix(branch) + SNAPSHOT]
  return text === undefined ? [] : [parseJson<Snapshot>(text)]
}

/**
 * The snapshots are removed with their branch. Another program that expired them later could treat them as rolled back,
 * and delete the files that they added.
 */
export function removeStaging(metadata: TableMetadata, branch: string): Update[] {
  const name = stagingBranch(metadata, branch)
  const removals = Object.keys(metadata.properties).filter((key) => key.startsWith(stagedPrefix(branch)))
  const updates: Update[] = removals.length > 0 ? [{ action: 'remove-properties', removals }] : []
  if (name === undefined) return updates

  updates.push({ action: 'remove-snapshot-ref', 'ref-name': name })
  const held = new Set(Object.keys(metadata.refs).flatMap((ref) => (ref === name ? [] : ancestry(metadata, ref))))
  for (const snapshot of stagedSnapshots(metadata, branch)) {
    if (!held.has(snapshot)) updates.push({ action: 'remove-snapshots', 'snapshot-ids': [snapshot['snapshot-id']] })
  }
  return updates
}

function stagedSchema(metadata: TableMetadata, branch: string): TableSchema {
  const text = metadata.properties[stagedPrefix(branch) + SCHEMA]
  if (text === undefined) return currentSchema(metadata)

  const schema = parseJson<TableSchema>(text)
  return findEqualSchema(metadata, schema) ?? { ...schema, 'schema-id': nextSchemaId(metadata) }
}

function project(metadata: TableMetadata, branch: string): TableMetadata {
  const { [SCHEMA]: _, [SNAPSHOT]: __, ...properties } = withPrefix(metadata.properties, stagedPrefix(branch))
  const schema = stagedSchema(metadata, branch)
  const snapshots = stagedSnapshots(metadata, branch)

  // A catalog validates a new partition spec against the current schema, so the spec has to wait for the swap.
  const keepsSpec = findSpec(metadata).fields.every(
    (field) => field.transform === 'void' || findColumn(schema, field['source-id'])
  )
  const specId = keepsSpec ? metadata['default-spec-id'] : unpartitionedSpecId(metadata)
  assert(specId !== undefined, 'an upsert table has an unpartitioned spec')

  return {
    ...metadata,
    properties: { ...metadata.properties, ...properties },
    schemas: metadata.schemas.includes(schema) ? metadata.schemas : [...metadata.schemas, schema],
    'current-schema-id': schema['schema-id'],
    'default-spec-id': specId,
    snapshots: snapshots.toReversed(),
    refs: snapshots.length === 0 ? {} : { [branch]: { type: 'branch', 'snapshot-id': snapshots[0]['snapshot-id'] } }
  }
}

function translate(metadata: TableMetadata, branch: string, update: Update): Update[] {
  const prefix = stagedPrefix(branch)
  const name = stagingBranch(metadata, branch)
  const set = (updates: Settings): Update => ({ action: 'set-properties', updates })

  switch (update.action) {
    case 'add-schema': {
      const store = set({ [prefix + SCHEMA]: formatJson(update.schema) })
      return findEqualSchema(metadata, update.schema) ? [store] : [update, store]
    }
    case 'set-current-schema': {
      const schema = metadata.schemas.find((each) => each['schema-id'] === update['schema-id'])
      return schema === undefined ? [] : [set({ [prefix + SCHEMA]: formatJson(schema) })]
    }
    case 'set-properties': {
      const rename = (key: string) => (key === COLUMNS_PROPERTY || key === PARTITIONS_PROPERTY ? prefix + key : key)
      return [set(Object.fromEntries(Object.entries(update.updates).map(([key, value]) => [rename(key), value])))]
    }
    case 'add-snapshot':
      if (name !== undefined) return [update]
      return [repeatHead(metadata, branch, update.snapshot), set({ [prefix + SNAPSHOT]: formatJson(update.snapshot) })]
    case 'set-snapshot-ref':
      // Without its own limit, the branch would expire by the table's `history.expire.max-ref-age-ms`.
      return [name === undefined ? update : { ...update, 'ref-name': name, 'max-ref-age-ms': Number.MAX_SAFE_INTEGER }]
    default:
      return [update]
  }
}

/** A visible snapshot with unchanged rows. It reserves the sequence number, and makes the commit conditional. */
function repeatHead(metadata: TableMetadata, branch: string, staged: Snapshot): Update {
  const head = branchHead(metadata, branch)
  assert(head !== undefined, 'a staged generation replaces a visible snapshot')

  const totals = Object.entries(head.summary ?? {}).filter(([key]) => key.startsWith('total-'))
  const snapshot = {
    ...staged,
    'parent-snapshot-id': head['snapshot-id'],
    'manifest-list': head['manifest-list'],
    'schema-id': metadata['current-schema-id'],
    summary: { operation: 'replace', ...Object.fromEntries(totals) }
  }
  return { action: 'add-snapshot', snapshot }
}
