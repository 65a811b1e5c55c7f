// The offset below which the metadata log of a controller is committed and synced, in a file beside the log. A power loss can leave valid
// batches after a torn one, so only this offset tells damage from the end of a crash. Committed records are never truncated: the offset
// only grows, an older value is still true, and the file needs no sync. Apache Kafka ignores the file.
import type { BrokerConfig } from '@odradek/config'
import { parseSnapshotFileName } from '@odradek/raft'
import { METADATA_TOPIC, offsetName, type PartitionLog, partitionName, type RequiredRecords } from '@odradek/storage'
import type { Disk, DiskFile } from '@odradek/world'
import { isSingleNode } from './formatted-directories.ts'
import { MetadataImage } from './image/metadata-image.ts'

const FILE = 'committed-offset'

export class CommittedOffsetFile {
  readonly #log: PartitionLog
  #file: DiskFile | undefined
  #offset = 0
  #image = MetadataImage.EMPTY
  /** The end of the records that have made `#image`. */
  #changedOffset = 0
  #writing: Promise<void> | undefined

  constructor(log: PartitionLog) {
    this.#log = log
  }

  /** NoOp records do not count, so that a copy of the folder of a running node does not name more than its log has. */
  onCommitted(image: MetadataImage): void {
    const parts = Object.keys(image) as (keyof MetadataImage)[]
    if (parts.some((part) => part !== 'provenance' && image[part] !== this.#image[part]))
      this.#changedOffset = image.provenance.offset + 1
    this.#image = image
    const offset = Math.min(this.#changedOffset, this.#log.state.syncedOffset)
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
      this.#file ??= await node.world.disk.open(`${path}/${FILE}`, 'create')
      for (let written = 0; written < this.#offset; ) {
        written = this.#offset
        // The second copy shows a damaged digit.
        await this.#file.write(0, [Buffer.from(`${offsetName(written)}\n`.repeat(2))])
      }
    } catch (error) {
      directory.failUnlessFull(error, `write to ${path}/${FILE}`)
    }
    this.#writing = undefined
  }
}

/**
 * The records without which a controller must not start. A voter that has lost them could elect a leader that lacks them too. A broker
 * without that role only copies them again.
 */
export async function readRequiredRecords(disk: Disk, config: BrokerConfig): Promise<RequiredRecords | undefined> {
  const folder = `${config.metadataLogDir}/${partitionName(METADATA_TOPIC, 0)}`
  if (!config.isController || !(await disk.exists(folder))) return undefined
  const names = await disk.readdir(folder)
  const text = names.includes(FILE) ? String(await disk.readFile(`${folder}/${FILE}`)) : ''
  const committed = Number(/^(\d{20})\n\1\n/.exec(text)?.[1] ?? 0)
  const isInSnapshot = names.some((name) => (parseSnapshotFileName(name)?.offset ?? 0) >= committed)
  const isOnlyCopy = isSingleNode(config)
  const accept = `delete ${folder}/${FILE} and ${config.metadataLogDir}/.kafka_cleanshutdown, where they exist`
  const restore = `Restore ${folder} from a backup. To start without the topics, settings and ACLs from that offset on, ${accept}`
  const remedy = isOnlyCopy
    ? `No other node has the metadata. ${restore}`
    : `A vote of this controller could lose those records. When the other controllers have a leader (kafka-metadata-quorum describe --status), ${accept}: this one then copies the records from it. If there are no others: ${restore}`
  return { endOffset: isInSnapshot ? 0 : committed, isOnlyCopy, remedy }
}
