// The settings, catalog and file writing that the components of a task share.

import type { ReasonOptions } from '@odradek/base'
import { type Checkpoint, type SinkContext, type SinkPartition, withPrefix } from '@odradek/connect'
import type { World } from '@odradek/world'
import type { Advise } from './columns/rules.ts'
import type { Parquet } from './data/parquet.ts'
import { TableWriter } from './data/table-writer.ts'
import type { WrittenFile } from './data/types.ts'
import type { Source } from './offsets.ts'
import type { IcebergSettings } from './settings.ts'
import { FolderCatalog } from './table/folder-catalog.ts'
import { type TableFile, toTableFile } from './table/manifests.ts'
import { currentSchema, findSpec, unpartitionedSpecId } from './table/metadata.ts'
import { RestCatalog } from './table/rest-catalog.ts'
import { type Catalog, Table } from './table/table.ts'

const PARALLEL_WRITES = 8

/** The extensions of a worker's context that `odradek table` provides. */
export interface TableContext extends SinkContext {
  readonly advise?: Advise | undefined
  /** Adds what the command knows about this reason to a warning. */
  readonly explain?: (message: string, reason: ReasonOptions) => string
  /** If set, messages omit the table name. */
  readonly hasOneTable?: boolean
  /**
   * Whether the table's offsets pass a rejected record even when no row follows it. In Connect the group's offsets do.
   */
  readonly passesRejected?: boolean
  /** The offsets of the generation at which the command has resumed. The next commit stores them. */
  readonly resumedAt?: ReadonlyMap<Source, number> | undefined
  /** The checkpoint to store with a partition's offset, so that the next run detects lost records. */
  checkpoint?(partition: SinkPartition, offset: number): Checkpoint | undefined
}

export interface SinkEnvironment {
  readonly world: World
  readonly settings: IcebergSettings
  readonly catalog: Catalog
  readonly parquet: Parquet
  readonly context: TableContext
  readonly advise: Advise
}

export function openCatalog(world: World, { isRest, catalog }: IcebergSettings, advise?: Advise): Catalog {
  return isRest ? new RestCatalog(world, catalog, advise) : new FolderCatalog(world, catalog)
}

export const loadTable = ({ world, catalog }: SinkEnvironment, name: string) => Table.load(world, catalog, name)

export const givenProperties = ({ catalog, createProperties }: IcebergSettings) => ({
  ...withPrefix(catalog, 'table-default.'),
  ...createProperties,
  ...withPrefix(catalog, 'table-override.')
})

/** Deletes under a spec without fields apply to all partitions, so a row may move from one to another. */
export function addUnpartitionedSpec(table: Table): Promise<void> {
  return table.update(() => {
    const id = Math.max(...table.metadata['partition-specs'].map((spec) => spec['spec-id'])) + 1
    return unpartitionedSpecId(table.metadata) === undefined
      ? [{ action: 'add-spec', spec: { 'spec-id': id, fields: [] } }]
      : []
  })
}

export function createWriter(
  { parquet, settings }: SinkEnvironment,
  table: Table,
  keyIds?: readonly number[]
): TableWriter {
  const { metadata } = table
  return new TableWriter({
    parquet,
    schema: currentSchema(metadata),
    spec: findSpec(metadata),
    properties: { ...metadata.properties, ...settings.writeProperties },
    newPath: () => table.newPath('data'),
    upserts: keyIds && { keyIds, unpartitionedSpecId: unpartitionedSpecId(metadata) ?? 0 }
  })
}

/** Appends to `stored` before each write, so that the caller knows what to discard after a failure. */
export async function storeFiles(table: Table, files: Iterable<WrittenFile>, stored: TableFile[]): Promise<void> {
  const queue = Iterator.from(files)
  const lanes = Array.from({ length: PARALLEL_WRITES }, async () => {
    for (const { description, bytes } of queue) {
      stored.push(toTableFile(description))
      await table.files.write(description.path, bytes)
    }
  })
  await Promise.allSettled(lanes)
  await Promise.all(lanes)
}
