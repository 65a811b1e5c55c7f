// Records that a log is tiered. If tiering is switched off while the broker is stopped, nothing else shows startup that
// the log's first segments were deleted on purpose.

import { isDiskFull } from '../directory/disk-full.ts'
import { TIERED_LOG_FILE } from '../directory/own-files.ts'
import { unlinkIfThere } from '../segment/segment-files.ts'
import { saveEpochs } from './log-flush.ts'
import type { OpenLog } from './open-log.ts'

/** Resolves to false on a full disk. The sync before the next deletion of a local segment makes the file durable. */
export async function saveTieredFile({ node, path }: OpenLog): Promise<boolean> {
  const { disk } = node.world
  const file = `${path}/${TIERED_LOG_FILE}`
  try {
    if (!(await disk.exists(file))) await disk.writeFileAtomic(file, Buffer.alloc(0), { sync: false })
    return true
  } catch (error) {
    if (!isDiskFull(error)) throw error
    return false
  }
}

/** Once the leader epochs begin at the new log start, startup can detect lost segments again. */
export async function removeTieredFile(log: OpenLog): Promise<void> {
  try {
    await saveEpochs(log, true)
    await unlinkIfThere(log.node, `${log.path}/${TIERED_LOG_FILE}`)
  } catch (error) {
    if (!isDiskFull(error)) throw error
  }
}
