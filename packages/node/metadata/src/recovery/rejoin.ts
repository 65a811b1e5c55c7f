// Prepares a voter of an earlier generation for the recovered cluster. It keeps the logs of its partitions, and becomes
// a controller that has lost its metadata log: it does not vote until it has copied the leader's.
import { LOST_LOG_FILE } from '@odradek/storage'
import type { Disk } from '@odradek/world'
import { clearSuperseded, keepOldFiles, keptFolder, metadataFolder, readSuperseded } from './recovery-files.ts'
import { readIdentity, refused, whileStopped } from './stopped-node.ts'

export interface RejoinRequest {
  /** The directory with the node's metadata log, then those of its further cores. */
  readonly directories: readonly string[]
  readonly isDryRun?: boolean
}

/** `keptIn` is undefined if the node was prepared before. */
export function prepareRejoin(disk: Disk, request: RejoinRequest): Promise<{ nodeId: number; keptIn?: string }> {
  const { directories, isDryRun } = request

  return whileStopped(disk, directories, async () => {
    const { nodeId } = await readIdentity(disk, directories[0])
    const folders = directories.map(metadataFolder)
    const lostLogFile = `${folders[0]}/${LOST_LOG_FILE}`
    const generation = Math.max(...(await Promise.all(folders.map((folder) => readSuperseded(disk, folder)))))

    if (generation === 0) {
      if (await disk.exists(lostLogFile)) return { nodeId }
      throw refused(
        `Node ${nodeId} has not connected to a recovered quorum, so its metadata may still be needed. ` +
          'Start it while the recovered cluster runs: it exits with a message if it has to rejoin'
      )
    }

    if (!isDryRun) {
      for (const folder of folders) await keepOldFiles(disk, folder, generation)
      await disk.writeFileAtomic(lostLogFile, Buffer.alloc(0))
      for (const folder of folders) await clearSuperseded(disk, folder)
    }
    return { nodeId, keptIn: keptFolder(folders[0], generation) }
  })
}
