import type { MetadataImage } from '@odradek/metadata'
import { QUEUE_FORMATS_VERSION, QUEUE_LIMITS_FEATURE } from '@odradek/protocol'

/**
 * True if every broker reads the queue formats of release 0.12 (docs/internals/queue.md). A fenced broker counts too,
 * because it may return and become the leader.
 */
export function supportsQueueFormats({ brokers }: MetadataImage): boolean {
  for (const { supportedFeatures } of brokers.values()) {
    if ((supportedFeatures.get(QUEUE_LIMITS_FEATURE)?.maxVersion ?? 0) < QUEUE_FORMATS_VERSION) return false
  }
  return true
}
