// A producer's state for one partition: its unsent batches in order, and the sequence numbers of those in flight.
import type { ProducerBatch, ProducerIdentity } from './producer-batch.ts'

export class PartitionQueue {
  readonly topic: string
  readonly partition: number
  /** The oldest batch is first. Only the last one may be open. */
  readonly batches: ProducerBatch[] = []
  /** Batches whose results are not reported yet, in the order of their records. */
  readonly unreported: ProducerBatch[] = []
  /** The number of batches in flight. */
  inFlight = 0
  /** The size of the last batch, to allocate the next one. */
  sizeHint = 0
  /** Compressed size divided by uncompressed size, from the last batches. */
  compressionRatio = 1
  /** True if the broker has rejected a batch as too large. */
  wasTooLarge = false

  // ---- state that identity.ts maintains
  identity: ProducerIdentity | undefined
  nextSequence = 0
  lastAckedSequence = -1
  /** The number of batches that have been assigned a sequence number. */
  numbered = 0
  /** Unfinished batches with a sequence, in order: in flight or waiting for a retry. */
  readonly outstanding: ProducerBatch[] = []
  isUnresolved = false

  constructor(topic: string, partition: number) {
    this.topic = topic
    this.partition = partition
  }
}
