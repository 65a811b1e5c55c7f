// Persists the offset up to which a controller must still have the metadata log at its next startup.
import type { BrokerConfig } from '@odradek/config'
import { COMMITTED_OFFSET_FILE, METADATA_TOPIC, partitionName, type RequiredRecords } from '@odradek/storage'
import type { Disk } from '@odradek/world'
import { isSingleNode } from './formatted-directories.ts'
import { MetadataImage } from './image/metadata-image.ts'
import { CommittedOffsetWriter, readRequiredOffset } from './voter-files.ts'

export class CommittedOffsetFile extends CommittedOffsetWriter {
  #image = MetadataImage.EMPTY
  /** The end offset of the last records that changed `#image`. */
  #changedOffset = 0

  /**
   * NoOp records do not advance the offset, so that a copy of a running node's folder does not require more records
   * than its log has.
   */
  onCommitted(image: MetadataImage): void {
    const parts = Object.keys(image) as (keyof MetadataImage)[]
    if (parts.some((part) => part !== 'provenance' && image[part] !== this.#image[part]))
      this.#changedOffset = image.provenance.offset + 1
    this.#image = image
    this.advance(this.#changedOffset)
  }
}

/**
 * Returns the records that a controller must have in order to start. A voter that has lost them could help elect a
 * leader that lacks them too. A node without the controller role simply fetches them again.
 */
export async function readRequiredRecords(disk: Disk, config: BrokerConfig): Promise<RequiredRecords | undefined> {
  const folder = `${config.metadataLogDir}/${partitionName(METADATA_TOPIC, 0)}`
  if (!config.isController || !(await disk.exists(folder))) return undefined
  const isOnlyCopy = isSingleNode(config)
  const accept = `delete ${folder}/${COMMITTED_OFFSET_FILE} and ${config.metadataLogDir}/.kafka_cleanshutdown, where they exist`
  const restore = `Restore ${folder} from a backup. To start without the topics, settings and ACLs from that offset on, ${accept}`
  const remedy = isOnlyCopy
    ? `No other node has the metadata. ${restore}`
    : `A vote of this controller could lose those records. When the other controllers have a leader (kafka-metadata-quorum describe --status), ${accept}: this one then copies the records from it. If there are no others: ${restore}`
  return { endOffset: await readRequiredOffset(disk, folder), isOnlyCopy, remedy }
}
