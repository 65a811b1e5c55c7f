import { encodeEndTransactionMarker } from '@odradek/protocol'

export interface EndTransactionMarker {
  readonly producerId: number
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
  readonly isCommit: boolean
}

/** The control batch that ends a producer's transaction in a partition. */
export function encodeEndMarker(marker: EndTransactionMarker, baseOffset: number, timestamp: number): Buffer {
  const { producerId, producerEpoch, coordinatorEpoch, isCommit } = marker
  return encodeEndTransactionMarker({
    type: isCommit ? 'COMMIT' : 'ABORT',
    producerId,
    producerEpoch,
    coordinatorEpoch,
    baseOffset,
    timestamp
  })
}
