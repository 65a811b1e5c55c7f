// The files with which a voter (a controller or a ZooKeeper server) detects that it has lost records. Apache Kafka
// ignores them.
//
// One file holds an offset below which the log is committed and synced. A power failure can leave valid batches after a
// torn batch, so only this offset distinguishes corruption from a crash's torn tail. An older value is still correct,
// so the file needs no sync.
//
// A second file, next to the log's folder, distinguishes a deleted folder from a new one. A third file, inside the
// folder, records that the log was lost until it has been replicated again.
import { parseSnapshotFileName } from '@odradek/raft'
import { COMMITTED_OFFSET_FILE, HAS_RUN_FILE, LOST_LOG_FILE, offsetName, type PartitionLog } from '@odradek/storage'
import type { Disk, DiskFile } from '@odradek/world'

const LOGGER = 'org.apache.kafka.raft.KafkaRaftClient'
const EMPTY = Buffer.alloc(0)

export class CommittedOffsetWriter {
  readonly #log: PartitionLog
  #file: DiskFile | undefined
  #offset = 0
  #writing: Promise<void> | undefined

  constructor(log: PartitionLog) {
    this.#log = log
  }

  advance(committedOffset: number): void {
    const offset = Math.min(committedOffset, this.#log.state.syncedOffset)
    if (offset <= this.#offset) return
    this.#offset = offset
    this.#writing ??= this.#write()
  }

  async close(): Promise<void> {
    await this.#writing
    await this.#file?.close()
  }

  async #write(): Promise<void> {
    const { node, path, directory } = this.#log
    try {
      this.#file ??= await node.world.disk.open(`${path}/${COMMITTED_OFFSET_FILE}`, 'create')
      for (let written = 0; written < this.#offset;) {
        written = this.#offset
        // The offset is written twice, so that a corrupt digit is detected.
        await this.#file.write(0, [Buffer.from(`${offsetName(written)}\n`.repeat(2))])
      }
    } catch (error) {
      directory.failUnlessFull(error, `write to ${path}/${COMMITTED_OFFSET_FILE}`)
    }
    this.#writing = undefined
  }
}

/** The end of the committed records in the log's folder; 0 when a snapshot has them all. */
export async function readRequiredOffset(disk: Disk, folder: string): Promise<number> {
  const names = await disk.readdir(folder)
  const text = names.includes(COMMITTED_OFFSET_FILE)
    ? String(await disk.readFile(`${folder}/${COMMITTED_OFFSET_FILE}`))
    : ''
  const committed = Number(/^(\d{20})\n\1\n/.exec(text)?.[1] ?? 0)
  const isInSnapshot = names.some((name) => (parseSnapshotFileName(name)?.offset ?? 0) >= committed)
  return isInSnapshot ? 0 : committed
}

/** `hasOtherTraces` looks for further evidence of an earlier run. */
export async function detectLostLog(
  log: PartitionLog,
  isEmpty: boolean,
  hasOtherTraces?: () => Promise<boolean>
): Promise<boolean> {
  const { disk } = log.node.world
  const names = await disk.readdir(log.path)
  const hasRun = await disk.exists(`${log.directory.path}/${HAS_RUN_FILE}`)
  const isNewFolder = isEmpty && !names.includes(COMMITTED_OFFSET_FILE)
  const isLost = isNewFolder && (hasRun || (await hasOtherTraces?.()) === true)
  if (isLost) await disk.writeFileAtomic(`${log.path}/${LOST_LOG_FILE}`, EMPTY)
  if (isNewFolder) await disk.writeFileAtomic(`${log.path}/${COMMITTED_OFFSET_FILE}`, EMPTY)
  if (!hasRun) {
    await disk.syncDir(log.directory.path)
    await disk
      .writeFileAtomic(`${log.directory.path}/${HAS_RUN_FILE}`, EMPTY)
      .catch((error: unknown) => log.directory.failUnlessFull(error, `writing ${HAS_RUN_FILE}`))
  }
  return isLost || names.includes(LOST_LOG_FILE)
}

export async function onLogCopied({ node, path, directory }: PartitionLog): Promise<void> {
  const { disk, logger } = node.world
  try {
    await disk.removeTree(`${path}/${LOST_LOG_FILE}`)
    await disk.syncDir(path)
    logger.log('INFO', LOGGER, 'This controller has the metadata log again, and takes part in elections')
  } catch (error) {
    directory.failUnlessFull(error, `removing ${path}/${LOST_LOG_FILE}`)
  }
}
