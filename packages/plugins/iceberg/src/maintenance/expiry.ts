// Expires the oldest snapshots of a branch. A file is removed after the commit, and only if the sink has written it for
// this table, an expired snapshot has used it, and no remaining snapshot does. No file is removed because a listing
// shows it.

import { type Manifest, readManifest, readManifestList } from '../table/manifests.ts'
import { ancestry, type Snapshot, type TableMetadata, type Update } from '../table/metadata.ts'
import type { Table } from '../table/table.ts'

/** Iceberg's default. */
const AGE_MS_MAX = 5 * 86_400_000
const EXPIRED_AT_ONCE_MAX = 1000
const REMOVES_VERSIONS = 'write.metadata.delete-after-commit.enabled'
/** Low, because the command waits for maintenance, and giving up loses nothing. */
export const MAINTENANCE_FAILURES_MAX = 4

export const allowsRemoval = ({ properties }: TableMetadata): boolean =>
  properties['gc.enabled']?.toLowerCase() !== 'false'

function findExpired({ metadata, world }: Table, branch: string, countMax: number): Snapshot[] {
  const { properties, refs } = metadata
  if (!allowsRemoval(metadata) || !Object.hasOwn(refs, branch)) return []
  const ageMs = refs[branch]['max-snapshot-age-ms'] ?? properties['history.expire.max-snapshot-age-ms']
  const countMin = Number(
    refs[branch]['min-snapshots-to-keep'] ?? properties['history.expire.min-snapshots-to-keep'] ?? 1
  )
  const others = Object.entries(refs).filter(([name]) => name !== branch)
  const held = new Set(
    others.flatMap(([name, { type }]) => ancestry(metadata, name).slice(0, type === 'tag' ? 1 : undefined))
  )
  const history = ancestry(metadata, branch)
  // A query may have begun on a snapshot until the next one came, so its age counts from then.
  const isOld = (i: number): boolean =>
    (ageMs === undefined && i >= countMax) ||
    history[i - 1]['timestamp-ms'] < world.clock.now() - Number(ageMs ?? AGE_MS_MAX)
  return history
    .filter((snapshot, i) => i >= Math.max(countMin, 1) && isOld(i) && !held.has(snapshot))
    .slice(-EXPIRED_AT_ONCE_MAX)
}

async function listManifests(table: Table, snapshots: readonly Snapshot[]): Promise<Map<string, Manifest>> {
  const found = new Map<string, Manifest>()
  for (const snapshot of snapshots) {
    for (const manifest of await readManifestList(table, snapshot)) found.set(manifest.manifest_path, manifest)
  }
  return found
}

export async function expireSnapshots(table: Table, branch: string, countMax: number): Promise<void> {
  const offered = new Map<string, Snapshot>()
  await table.update(() => {
    const expired = findExpired(table, branch, countMax)
    for (const snapshot of expired) offered.set(snapshot['manifest-list'], snapshot)
    // Catalogs that are built on Iceberg 1.8 or older take one id in each update.
    const updates = expired.map(
      (each): Update => ({ action: 'remove-snapshots', 'snapshot-ids': [each['snapshot-id']] })
    )
    // Without this property, every commit leaves a metadata file behind permanently.
    if (updates.length > 0 && !Object.hasOwn(table.metadata.properties, REMOVES_VERSIONS))
      updates.push({ action: 'set-properties', updates: { [REMOVES_VERSIONS]: 'true' } })
    return updates
  }, MAINTENANCE_FAILURES_MAX)

  await removeUnusedFiles(table, [...offered.values()])
}

/** Call after the commit that removed these snapshots. */
export async function removeUnusedFiles(table: Table, removed: readonly Snapshot[]): Promise<void> {
  const offered = new Map(removed.map((snapshot) => [snapshot['manifest-list'], snapshot]))
  const { snapshots } = table.metadata
  for (const snapshot of snapshots) offered.delete(snapshot['manifest-list'])
  if (offered.size === 0) return
  const unused = await listManifests(table, [...offered.values()])
  const used = await listManifests(table, snapshots)
  for (const path of used.keys()) unused.delete(path)
  const files = new Set<string>()
  for (const manifest of unused.values()) {
    for (const { data_file } of await readManifest(table, manifest)) files.add(data_file.file_path)
  }
  for (const manifest of used.values()) {
    if (files.size > 0) {
      for (const { data_file } of await readManifest(table, manifest)) files.delete(data_file.file_path)
    }
  }

  await removeFiles(table, [...files, ...unused.keys(), ...offered.keys()])
}

/** Continues after a few failures, because no later expiry would find these files. */
async function removeFiles(table: Table, paths: readonly string[]): Promise<void> {
  const failures: unknown[] = []
  for (const path of paths) {
    if (table.isOwn(path)) await table.files.remove(path).catch((error) => failures.push(error))
    if (failures.length === MAINTENANCE_FAILURES_MAX) break
  }
  if (failures.length > 0) throw failures[0]
}
