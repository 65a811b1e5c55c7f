// Commits one snapshot. All attempts use the same snapshot id, which identifies the commit after a lost response.
// Manifests of similar size are merged, so a manifest list grows logarithmically with the number of commits.

import { isDeepStrictEqual } from 'node:util'
import { integer, type Settings } from '@odradek/connect'
import { findColumn } from '../data/schema.ts'
import { FileContent } from '../data/types.ts'
import { fileRange, overlaps } from './key-ranges.ts'
import {
  countRows,
  type Entry,
  isData,
  type Manifest,
  readFiles,
  readManifest,
  readManifestList,
  Status,
  type TableFile,
  withoutStatistics,
  writeManifest,
  writeManifestList
} from './manifests.ts'
import { branchHead, currentSchema, findSpec, type Snapshot, type SnapshotId, type Update } from './metadata.ts'
import { ConflictError, type Table } from './table.ts'

const MERGED_MANIFESTS = 8
/** A manifest with this many files is not merged again, which limits the memory of a commit. */
const FULL_MANIFEST_FILES = 512

/** The files that have the same effect as a commit's equality deletes. */
export interface Conversion {
  readonly added: readonly TableFile[]
  /** The paths of the files that they replace, including those deletes. */
  readonly removes: ReadonlySet<string>
}

export interface Change {
  readonly branch: string
  readonly added: readonly TableFile[]
  readonly truncates?: boolean
  readonly removes?: ReadonlySet<string> | undefined
  /** Called at each attempt, since positions are valid for one head only. Undefined keeps the equality deletes. */
  readonly convert?: ((deletes: readonly TableFile[]) => Promise<Conversion | undefined>) | undefined
  /** The added files have the rows of these, with the deletes up to `sequence` applied. */
  readonly replaces?: { readonly paths: ReadonlySet<string>; readonly sequence: number }
  /** The files of this snapshot are added too, and keep their data sequence numbers. */
  readonly adopts?: Snapshot | undefined
  /** Metadata updates in the same commit. The snapshot gets the resulting schema. */
  readonly updates?: readonly Update[]
  readonly summary?: Settings
  /** Called at each attempt. Throws a ConflictError, or returns table properties that change with the snapshot. */
  check(): Settings | Promise<Settings>
}

interface Attempt {
  readonly id: SnapshotId
  readonly sequence: number
  /** The manifest list, and then the other files that were written for this attempt. */
  readonly paths: string[]
  /** The added files that the snapshot does not need. */
  readonly needless: readonly TableFile[]
}

const countFiles = (manifest: Manifest): number => manifest.added_files_count + manifest.existing_files_count

/** The number of times that `factor` equal parts were merged to reach `size`. */
export const sizeTier = (size: number, factor: number): number => Math.floor(Math.log(size + 0.5) / Math.log(factor))

/** A `check` for a change that is only valid for the current snapshots, schemas and column bindings of the table. */
export function createFence(table: Table): (properties?: Settings) => Settings {
  const describe = () => {
    const { refs, schemas, properties, 'current-schema-id': schemaId, 'partition-specs': specs } = table.metadata
    const own = Object.entries(properties).filter(([key]) => key.startsWith('odradek.'))
    return [refs, schemaId, schemas.length, specs.length, Object.fromEntries(own)]
  }

  const before = describe()
  return (properties = {}) => {
    if (!isDeepStrictEqual(describe(), before)) throw new ConflictError(`another writer has changed ${table.name}`)
    return properties
  }
}

export async function commitSnapshot(table: Table, change: Change): Promise<void> {
  const id = integer(table.world.random.bytes(8).readBigUInt64BE() >> 1n)
  const attempts: Attempt[] = []
  // Only another snapshot with its sequence number proves that an attempt has not been applied, and never will be.
  const isLost = ({ sequence, paths }: Attempt): boolean =>
    table.metadata.snapshots.some((each) => each['sequence-number'] === sequence && each['manifest-list'] !== paths[0])
  try {
    await table.update(async () => {
      if (table.metadata.snapshots.some((snapshot) => snapshot['snapshot-id'] === id)) return []
      const properties = await change.check()
      const needless = await findNeedlessDeletes(table, change)
      const deletes = change.added.filter((file) => !isData(file) && !needless.includes(file))
      const conversion = deletes.length > 0 ? await change.convert?.(deletes) : undefined
      if (conversion !== undefined) needless.push(...deletes)

      const { added: converted = [], removes } = conversion ?? {}
      const added = [...change.added.filter((file) => !needless.includes(file)), ...converted]
      const paths = [table.newPath('metadata'), ...converted.map((file) => file.file_path)]
      const sequence = table.metadata['last-sequence-number'] + 1
      const attempt = { id, sequence, paths, needless }
      const updates = await prepareSnapshot(
        table.preview(change.updates ?? []),
        { ...change, added, removes },
        attempt
      ).catch(async (error) => {
        await table.discard(attempt.paths)
        throw error
      })
      attempts.push(attempt)
      if (Object.keys(properties).length > 0) updates.push({ action: 'set-properties', updates: properties })
      return [...(change.updates ?? []), ...updates]
    })
  } catch (error) {
    if (attempts.every(isLost)) await table.discard(change.added.map((file) => file.file_path))
    throw error
  } finally {
    await table.discard(attempts.filter(isLost).flatMap(({ paths }) => paths))
  }

  const lists = new Set(table.metadata.snapshots.map((snapshot) => snapshot['manifest-list']))
  const applied = attempts.find(({ paths }) => lists.has(paths[0]))
  await table.discard(applied?.needless.map((file) => file.file_path) ?? [])
}

/** Equality deletes whose keys are outside the bounds of all data files, as those of inserts with growing keys are. */
async function findNeedlessDeletes(table: Table, { branch, added, truncates }: Change): Promise<TableFile[]> {
  let needless = added.filter((file) => file.content === FileContent.EQUALITY_DELETES && file.lower_bounds)
  if (needless.length === 0 || truncates) return needless

  for await (const data of readFiles(table, branchHead(table.metadata, branch), 'data')) {
    needless = needless.filter((file) => {
      const keyIds = file.equality_ids ?? []
      return !overlaps(fileRange(table, file, keyIds), fileRange(table, data, keyIds))
    })
    if (needless.length === 0) break
  }
  return needless
}

async function prepareSnapshot(table: Table, change: Change, attempt: Attempt): Promise<Update[]> {
  const { metadata } = table
  const { branch, added, replaces, removes = replaces?.paths } = change
  const { id, sequence, paths } = attempt
  if (metadata.refs[branch]?.type === 'tag') throw new Error(`${branch} is a tag of ${table.name}, and not a branch`)
  const write = (entries: readonly Entry[]): Promise<Manifest> => {
    paths.push(table.newPath('metadata'))
    return writeManifest(table, entries, { path: paths[paths.length - 1], id, sequence })
  }
  const parent = branchHead(metadata, branch)
  const inherited = (await readManifestList(table, parent)).filter((manifest) => countFiles(manifest) > 0)
  const manifests: Manifest[] = []
  const removed: TableFile[] = []
  for (const files of Map.groupBy(added, (file) => `${isData(file)} ${file.specId}`).values()) {
    const numbers = { snapshot_id: id, sequence_number: replaces?.sequence ?? sequence, file_sequence_number: sequence }
    manifests.push(await write(files.map((file) => ({ status: Status.ADDED, ...numbers, data_file: file }))))
  }

  const adopted: TableFile[] = []
  for (const manifest of await readManifestList(table, change.adopts)) {
    const entries = await readManifest(table, manifest)
    const numbers = { status: Status.ADDED, snapshot_id: id, file_sequence_number: sequence }
    if (entries.length > 0) manifests.push(await write(entries.map((entry) => ({ ...entry, ...numbers }))))
    for (const entry of entries) adopted.push(withoutStatistics(entry.data_file))
  }

  const isRemoved = ({ data_file }: Entry) => change.truncates || removes?.has(data_file.file_path)
  for (const group of groupManifests(table, inherited)) {
    const isRead = group.length > 1 || change.truncates || removes !== undefined
    const entries = isRead ? (await Promise.all(group.map((each) => readManifest(table, each)))).flat() : []
    for (const entry of entries.filter(isRemoved)) removed.push(withoutStatistics(entry.data_file))
    if (change.truncates && !hasPartitionColumns(table, group[0])) continue
    const marked = entries.map((each) =>
      isRemoved(each) ? { ...each, status: Status.DELETED, snapshot_id: id } : each
    )
    manifests.push(group.length > 1 || entries.some(isRemoved) ? await write(marked) : group[0])
  }
  const snapshot: Snapshot = {
    'snapshot-id': id,
    'parent-snapshot-id': parent?.['snapshot-id'],
    'sequence-number': sequence,
    // Readers refuse a history that goes back in time, and the clocks of workers differ.
    'timestamp-ms': Math.max(table.world.clock.now(), metadata['last-updated-ms']),
    'manifest-list': paths[0],
    'schema-id': metadata['current-schema-id'],
    summary: summarize({ ...change, added: [...added, ...adopted] }, removed, parent)
  }
  await writeManifestList(table, snapshot, manifests)
  return [
    { action: 'add-snapshot', snapshot },
    { ...metadata.refs[branch], action: 'set-snapshot-ref', 'ref-name': branch, type: 'branch', 'snapshot-id': id }
  ]
}

/** Readers fail on a manifest whose partition column is missing from the schema, even if all its files are deleted. */
function hasPartitionColumns({ metadata }: Table, manifest: Manifest): boolean {
  const { fields } = findSpec(metadata, manifest.partition_spec_id)
  return fields.every((field) => findColumn(currentSchema(metadata), field['source-id']))
}

/** Each group becomes one manifest. */
function groupManifests(table: Table, manifests: readonly Manifest[]): Manifest[][] {
  const isEnabled = table.metadata.properties['commit.manifest-merge.enabled'] !== 'false'
  const alike = Map.groupBy(manifests, (manifest) =>
    isEnabled && table.isOwn(manifest.manifest_path) && countFiles(manifest) < FULL_MANIFEST_FILES
      ? `${manifest.content} ${manifest.partition_spec_id} ${sizeTier(countFiles(manifest), MERGED_MANIFESTS)}`
      : manifest
  )
  return [...alike.values()].flatMap((group) => {
    const merged = group.length >= MERGED_MANIFESTS ? [group.splice(-MERGED_MANIFESTS)] : []
    return [...group.map((manifest) => [manifest]), ...merged]
  })
}

function measure(files: readonly TableFile[]): Record<string, number> {
  const [data, positions, keys] = Object.values(FileContent).map((kind) =>
    files.filter((file) => file.content === kind)
  )
  return {
    'data-files': data.length,
    records: countRows(data),
    'delete-files': files.length - data.length,
    'position-deletes': countRows(positions),
    'equality-deletes': countRows(keys),
    'files-size': files.reduce((sum, file) => sum + file.file_size_in_bytes, 0)
  }
}

function summarize(change: Change, removed: readonly TableFile[], parent: Snapshot | undefined): Settings {
  const isAppend = removed.length === 0 && change.added.every(isData)
  const operation = isAppend ? 'append' : change.added.some(isData) ? 'overwrite' : 'delete'
  // Another program's compaction looks for new position deletes in all snapshots but those called `replace`.
  const isReplace = change.replaces !== undefined && change.added.every(isData)
  const summary: Record<string, string> = {
    operation: isReplace ? 'replace' : operation,
    'engine-name': 'odradek'
  }
  const [plus, minus] = [measure(change.added), measure(removed)]
  for (const name of Object.keys(plus)) {
    const total = Number(parent === undefined ? 0 : parent.summary?.[`total-${name}`]) + plus[name] - minus[name]
    const verb = name === 'data-files' || name === 'records' ? 'deleted' : 'removed'
    if (plus[name] > 0) summary[`added-${name}`] = String(plus[name])
    if (minus[name] > 0) summary[`${verb}-${name}`] = String(minus[name])
    if (total >= 0) summary[`total-${name}`] = String(total)
  }
  return { ...summary, ...change.summary }
}
