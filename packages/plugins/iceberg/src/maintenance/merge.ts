// Compacts the sink's small files, and converts its equality deletes to position deletes, which more readers support. A
// file is rewritten once enough of its rows are deleted. New files get the sequence number up to which deletes were
// applied, so concurrent deletes still reach their rows. Files of other writers are left alone, as are files that their
// deletes may refer to.
//
// A batch does this inside its own commit (`createConverter`). `mergeFiles` commits separately, for appends and for the
// equality deletes that a table already has.

import { errorText } from '@odradek/base'
import { RetriableError } from '@odradek/connect'
import { tupleText } from '../data/primitives.ts'
import { findColumn } from '../data/schema.ts'
import { FileContent } from '../data/types.ts'
import { createWriter, type SinkEnvironment, storeFiles } from '../sink-environment.ts'
import { MissingFileError } from '../table/files.ts'
import { countRows, isData, type LiveFile, listFiles, type TableFile } from '../table/manifests.ts'
import { branchHead, currentSchema } from '../table/metadata.ts'
import { type Change, type Conversion, commitSnapshot, sizeTier } from '../table/snapshots.ts'
import { ConflictError, type Table } from '../table/table.ts'
import { isOwnPositions, TableRows } from '../table/table-rows.ts'
import { POSITION_DELETES_PROPERTY } from '../table-columns.ts'
import { EqualityDeletes } from './equality-deletes.ts'

const MERGED_FILES = 5
/** The memory for one deleted key. */
const KEY_BYTES = 100

interface Plan {
  readonly sequence: number
  readonly small: ReadonlySet<LiveFile>
  /** The small files, and those that may get or lose position deletes. */
  readonly inputs: readonly LiveFile[]
  /** The equality deletes to apply. */
  readonly deletes: readonly LiveFile[]
  /** No file outside of the inputs is older than one of the deletes. */
  readonly dropsDeletes: boolean
  readonly hasMoreDeletes: boolean
}

interface Job {
  readonly environment: SinkEnvironment
  readonly table: Table
  readonly plan: Plan
  readonly rows: TableRows
  readonly deletes: EqualityDeletes
  /** By data file, the positions that these deletes hit. */
  readonly hits: Map<string, number[]> | undefined
  readonly added: TableFile[]
  readonly removed: TableFile[]
}

const partitionText = ({ specId, partition }: LiveFile): string => `${specId} ${tupleText(partition)}`

function isOwnKeys(table: Table, file: LiveFile): boolean {
  const hasKey = file.equality_ids?.every((id) => findColumn(currentSchema(table.metadata), id)) === true
  return file.content === FileContent.EQUALITY_DELETES && hasKey && table.isOwn(file.file_path)
}

const isForeignDelete = (table: Table, file: LiveFile): boolean =>
  !isData(file) && !isOwnKeys(table, file) && !isOwnPositions(table, file)

function planMerge({ settings }: SinkEnvironment, table: Table, files: readonly LiveFile[]): Plan {
  const { 'iceberg.buffer.bytes': memoryBytes, writeProperties } = settings
  const targetBytes = Number({ ...table.metadata.properties, ...writeProperties }['write.target-file-size-bytes'])
  const smallBytes = Math.min(memoryBytes / 2, targetBytes || memoryBytes) / 4
  const foreignUpTo = files.findLast((file) => isForeignDelete(table, file))?.sequence ?? -1
  const isMergeable = (file: LiveFile): boolean => table.isOwn(file.file_path) && file.sequence > foreignUpTo
  const data = files.filter(isData)
  // Only files of similar size are merged, so each row is rewritten only a few times.
  const findSmall = (given: readonly LiveFile[]): LiveFile[] => {
    const small = given.filter((file) => isMergeable(file) && file.file_size_in_bytes < smallBytes)
    const alike = Map.groupBy(small, (file) => `${sizeTier(file.record_count, MERGED_FILES)} ${partitionText(file)}`)
    return [...alike.values()].filter((group) => group.length >= MERGED_FILES).flat()
  }
  const dropsDeletes = data.every(isMergeable)
  const oldest = dropsDeletes ? -1 : findSmall(data).reduce((low, file) => Math.min(low, file.sequence), Infinity)
  const relevant = files.filter((file) => isOwnKeys(table, file) && file.sequence > oldest)
  let keys = 0
  const last = relevant.find((file) => {
    keys += file.record_count
    return keys * KEY_BYTES > memoryBytes / 2
  })
  const sequence = (last ?? files.at(-1))?.sequence ?? 0
  const deletes = relevant.filter((file) => file.sequence <= sequence)
  const small = new Set(findSmall(data.filter((file) => file.sequence <= sequence)))
  const inputs = data.filter((file) => small.has(file) || (dropsDeletes && file.sequence <= sequence))
  return { sequence, small, inputs, deletes, dropsDeletes, hasMoreDeletes: deletes.length < relevant.length }
}

/** Release 0.4 left no delete files, so the readers of a table that has no position deletes may not support them. */
function chooseDeletedPercent({ settings }: SinkEnvironment, { metadata }: Table): number {
  const allowsDeletes =
    settings.hasDeletedPercent ||
    metadata.properties[POSITION_DELETES_PROPERTY] === 'true' ||
    metadata.snapshots.some(({ summary }) => Number(summary?.['total-position-deletes']) > 0)
  return allowsDeletes ? settings['iceberg.upkeep.deleted-percent'] : 0
}

/** For the input files of one partition. */
async function mergePartition(job: Job, files: readonly LiveFile[]): Promise<void> {
  const { environment, table, plan, rows, deletes, added, removed } = job
  const memoryBytes = environment.settings['iceberg.buffer.bytes']
  const percentMax = chooseDeletedPercent(environment, table)
  const writer = createWriter(environment, table)
  for (const file of files) {
    const isRewritten = (deletedRows: number): boolean =>
      plan.small.has(file) || (deletedRows > 0 && 100 * deletedRows >= percentMax * file.record_count)
    const earlier = rows.positionFiles(file)
    if (!deletes.mayHit(file) && !isRewritten(countRows(earlier))) continue

    const deleted = await rows.readPositions(file)
    const countBefore = deleted.count
    const positions = job.hits?.get(file.file_path) ?? (await deletes.findPositions(file))
    job.hits?.set(file.file_path, positions)
    for (const position of positions) deleted.add(position)

    if (isRewritten(deleted.count)) {
      removed.push(file, ...earlier)
      if (deleted.count === file.record_count) continue
      for await (const kept of rows.readKept(file, currentSchema(table.metadata), deleted)) {
        for (const row of kept) writer.add(row)
        await storeFiles(table, writer.takeFiles(memoryBytes / 2), added)
      }
    } else if (deleted.count > countBefore) {
      removed.push(...earlier)
      await storeFiles(table, [await rows.encodePositions(file, deleted)], added)
    }
  }
  await storeFiles(table, writer.finish(), added)
}

/** Position deletes whose data file another writer has removed. */
function findDangling(table: Table, files: readonly LiveFile[]): LiveFile[] {
  const paths = new Set<unknown>(files.map((file) => file.file_path))
  return files.filter((file) => isOwnPositions(table, file) && !paths.has(file.referenced_data_file))
}

async function writeMerge(
  job: Pick<Job, 'environment' | 'table' | 'plan' | 'hits'>,
  files: readonly LiveFile[],
  signal?: AbortSignal
): Promise<Conversion> {
  const { environment, table, plan } = job
  const head = branchHead(table.metadata, environment.settings.forTable(table.name).branch)
  const rows = new TableRows(environment.parquet, table, files, signal)
  const deletes = await EqualityDeletes.load(table, head, plan.deletes, rows)

  const added: TableFile[] = []
  const removed = [...findDangling(table, files), ...(plan.dropsDeletes ? plan.deletes : [])]
  try {
    for (const group of Map.groupBy(plan.inputs, partitionText).values())
      await mergePartition({ ...job, rows, deletes, added, removed }, group)
  } catch (error) {
    await table.discard(added.map((file) => file.file_path))
    throw error
  }
  return { added, removes: new Set(removed.map((file) => file.file_path)) }
}

/** For the attempts of one commit. After a lost race, only the keys of new files are read. */
export function createConverter(environment: SinkEnvironment, table: Table): Change['convert'] {
  const { branch } = environment.settings.forTable(table.name)
  const hitsByDeletes = new Map<string, Map<string, number[]>>()

  return async (deletes) => {
    const sequence = table.metadata['last-sequence-number'] + 1
    const stored = await listFiles(table, branchHead(table.metadata, branch))
    const files = [...stored, ...deletes.map((file) => ({ ...file, sequence }))]
    const plan = planMerge(environment, table, files)
    if (!plan.dropsDeletes || plan.hasMoreDeletes) return undefined

    const key = plan.deletes.map((file) => file.file_path).join()
    const hits = hitsByDeletes.get(key) ?? new Map<string, number[]>()
    hitsByDeletes.set(key, hits)
    try {
      return await writeMerge({ environment, table, plan, hits }, files)
    } catch (error) {
      // A draft cannot be published with equality deletes, and reads only files that it has just written.
      if (table.isDraft || error instanceof RetriableError) throw error
      if (error instanceof MissingFileError && (await table.withView().refresh())) throw error

      environment.context.log(
        `Could not convert the equality deletes of ${table.name}, so some readers cannot open it until table maintenance succeeds: ${errorText(error)}`,
        'WARN'
      )
      return undefined
    }
  }
}

/** True when it has applied deletes, and there were more than fit into memory. */
export async function mergeFiles(environment: SinkEnvironment, table: Table, signal: AbortSignal): Promise<boolean> {
  const { branch } = environment.settings.forTable(table.name)
  const head = () => branchHead(table.metadata, branch)
  const files = await listFiles(table, head())
  const plan = planMerge(environment, table, files)
  const { added, removes: paths } = await writeMerge({ environment, table, plan, hits: undefined }, files, signal)
  if (paths.size === 0) return false

  // Only new rows and the sink's equality deletes may have come meanwhile. New position deletes would miss a merged
  // file.
  const check = async () => {
    const since = new Map((await listFiles(table, head())).map((file) => [file.file_path, file]))
    const hasAll = files.every((file) => since.delete(file.file_path))
    if (!hasAll || since.values().some((file) => !isData(file) && !isOwnKeys(table, file)))
      throw new ConflictError(`another writer has changed the files of ${table.name}`)
    return {}
  }
  await commitSnapshot(table, { branch, added, replaces: { paths, sequence: plan.sequence }, check })
  return plan.dropsDeletes && plan.hasMoreDeletes
}
