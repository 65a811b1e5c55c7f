// Takes the folder of a log out of use. Its new name is longer and may need a block, which a full disk does not have.

import { randomUuid } from '@odradek/base'
import { isFileInUse } from '@odradek/world'
import { isDiskFull } from '../directory/disk-full.ts'
import { LOG_SUFFIX, renamedDirectory, type TopicPartition } from '../directory/layout.ts'
import type { LogDirectory } from '../directory/log-directory.ts'

export interface LogFolder {
  readonly directory: LogDirectory
  readonly path: string
  readonly topicPartition: TopicPartition
}

/** Returns the new path, or undefined when the disk is sound and yet cannot rename the folder now. */
export async function renameAway(
  { directory, path, topicPartition }: LogFolder,
  kind: 'delete' | 'stray'
): Promise<string | undefined> {
  const { files, world } = directory.node
  const unique = randomUuid((size) => world.random.bytes(size))
  const target = `${directory.path}/${renamedDirectory(topicPartition.topic, topicPartition.partition, unique, kind)}`
  try {
    await files.rename(path, target)
    return target
  } catch (error) {
    // A reader that stays in the folder prevents its rename on Windows, but often not its removal.
    if (isDiskFull(error) || isFileInUse(error)) return undefined
    throw error
  }
}

/** The newest segment goes first, so that a crash leaves a shorter log and no hole. */
export async function removeInPlace({ directory, path }: LogFolder): Promise<void> {
  const { disk } = directory.node.world
  for (const name of (await disk.readdir(path)).toReversed())
    if (name.endsWith(LOG_SUFFIX)) await disk.unlink(`${path}/${name}`)
  await disk.syncDir(path)
  await disk.removeTree(path)
}
