// Fetches an index of a remote segment. Kafka before 4.0 does not record which segments have no transaction index, so a
// store may need the producer state at the segment's start to tell an index that never existed from a lost one.
import {
  type IndexType,
  isRemoteNotFound,
  type RemoteLogMetadataCache,
  type RemoteSegment,
  type TopicIdPartition
} from '@odradek/remote'
import { parseProducerSnapshot } from '@odradek/storage'
import type { RemoteServices } from '../remote-services.ts'

interface Sources extends Pick<RemoteServices, 'storage' | 'closing'> {
  readonly metadata: { segments(partition: TopicIdPartition): RemoteLogMetadataCache }
}

export function fetchRemoteIndex(sources: Sources, segment: RemoteSegment, type: IndexType): Promise<Buffer> {
  return sources.storage.fetchIndex(segment, type, sources.closing, () => findOpenProducers(sources, segment))
}

async function findOpenProducers(
  { storage, metadata, closing }: Sources,
  { topicIdPartition, segmentId, startOffset }: RemoteSegment
): Promise<Set<number> | undefined> {
  const segments = metadata.segments(topicIdPartition)
  if (segments.segment(segmentId) === undefined) return undefined

  // Before the oldest segment, no record is left that could have been aborted.
  const earlier = segments.segmentsOver({ startOffset: 0, endOffset: startOffset })
  if (earlier.length === 0) return new Set()

  // A snapshot has the state at the end of its segment. Each leader may have made a copy, with its own boundaries.
  const adjacent = earlier.filter(({ endOffset }) => endOffset >= startOffset - 1)
  if (adjacent.length === 0 || adjacent.some(({ endOffset }) => endOffset >= startOffset)) return undefined

  const open = new Set<number>()
  for (const copy of adjacent) {
    const producers = await storage
      .fetchIndex(copy, 'producerSnapshot', closing)
      .then(parseProducerSnapshot, (error) => {
        if (!isRemoteNotFound(error)) throw error
      })
    if (!producers) return undefined
    for (const { producerId, currentTxnFirstOffset } of producers) {
      if (currentTxnFirstOffset >= 0) open.add(producerId)
    }
  }
  return open
}
