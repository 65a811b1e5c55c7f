// The files of a recovery, all in the folder of the metadata log. The first two block startup:
//
//   <snapshot>.recovering   the recovered metadata, until every old file has moved. The same command continues from it.
//   odradek-superseded      the generation that was recovered without this voter, until `node rejoin`.
//   before-recovery-<n>/    the files that generation n has replaced. Only an operator deletes them.
import { METADATA_TOPIC, OdradekError } from '@odradek/base'
import {
  BEFORE_RECOVERY_PREFIX,
  LOST_LOG_FILE,
  partitionName,
  RECOVERING_SUFFIX,
  SUPERSEDED_FILE
} from '@odradek/storage'
import type { Disk } from '@odradek/world'

export const metadataFolder = (directory: string): string => `${directory}/${partitionName(METADATA_TOPIC, 0)}`
export const keptFolder = (folder: string, generation: number): string =>
  `${folder}/${BEFORE_RECOVERY_PREFIX}${generation}`

export const listFolder = async (disk: Disk, folder: string): Promise<string[]> =>
  (await disk.exists(folder)) ? disk.readdir(folder) : []

/** The name of the snapshot that an interrupted recovery was installing. */
export async function findPendingSnapshot(disk: Disk, folder: string): Promise<string | undefined> {
  const pending = (await listFolder(disk, folder)).find((name) => name.endsWith(RECOVERING_SUFFIX))
  return pending?.slice(0, -RECOVERING_SUFFIX.length)
}

export const supersededError = (): OdradekError =>
  new OdradekError(
    'QUORUM_SUPERSEDED',
    'The metadata quorum was recovered without this controller, so its metadata is outdated. ' +
      'To bring the node back, run "odradek node rejoin" on this machine, with the --data or --config of the node'
  )

export function markSuperseded(disk: Disk, folder: string, generation: number): Promise<void> {
  return disk.writeFileAtomic(`${folder}/${SUPERSEDED_FILE}`, Buffer.from(`${generation}\n`))
}

/** The generation that has superseded this copy of the metadata, or 0. */
export async function readSuperseded(disk: Disk, folder: string): Promise<number> {
  const path = `${folder}/${SUPERSEDED_FILE}`
  if (!(await disk.exists(path))) return 0
  return Number.parseInt(String(await disk.readFile(path)), 10) || 1
}

export async function clearSuperseded(disk: Disk, folder: string): Promise<void> {
  await disk.removeTree(`${folder}/${SUPERSEDED_FILE}`)
  await disk.syncDir(folder)
}

/** Rejects when the node must not start from this directory. Writes nothing. */
export async function checkRecoveryFiles(disk: Disk, directory: string): Promise<void> {
  // A folder that cannot be read is reported when its log is opened.
  const names = await listFolder(disk, metadataFolder(directory)).catch((): string[] => [])

  if (names.some((name) => name.endsWith(RECOVERING_SUFFIX))) {
    const message = `The recovery of the quorum in ${directory} was interrupted: run "odradek cluster recover" again`
    throw new OdradekError('RECOVERY_REFUSED', message)
  }
  if (names.includes(SUPERSEDED_FILE)) throw supersededError()
}

/** Moves the log, its snapshots and the vote into the folder for that generation. May be repeated. */
export async function keepOldFiles(disk: Disk, folder: string, generation: number): Promise<void> {
  const kept = keptFolder(folder, generation)
  await disk.mkdir(kept)
  await disk.syncDir(folder)
  await disk.removeTree(`${folder}/${LOST_LOG_FILE}`)

  for (const name of await disk.readdir(folder)) {
    const isOfRecovery =
      name.startsWith(BEFORE_RECOVERY_PREFIX) || name.endsWith(RECOVERING_SUFFIX) || name === SUPERSEDED_FILE
    if (isOfRecovery || name === 'partition.metadata') continue

    // The first file of a name is the original. A second one was created after an interruption.
    const target = (await disk.exists(`${kept}/${name}`)) ? `${name}.again` : name
    await disk.rename(`${folder}/${name}`, `${kept}/${target}`)
  }

  await disk.syncDir(kept)
  await disk.syncDir(folder)
}
