// Checks the batch of a producer with an id against what the log knows of that producer.

import { ErrorCode, type RecordBatch } from '@odradek/protocol'
import { parseEndTxnMarker } from '../producers/control-record.ts'
import type { ProducerRejection } from '../producers/producer-state.ts'
import type { AppendOptions } from './log-types.ts'
import type { OpenLog } from './open-log.ts'

/** Undefined when the log may append the batch. */
export function checkProducer(
  log: OpenLog,
  batches: readonly RecordBatch[],
  options: AppendOptions
): ProducerRejection | undefined {
  if (batches.length > 1) {
    return { errorCode: ErrorCode.INVALID_RECORD, message: 'a producer with an id appends one batch at a time' }
  }
  const batch = batches[0]
  const { producers } = log.state

  if (batch.isControl) {
    const marker = parseEndTxnMarker(batch)
    return marker && producers.checkMarker(batch, marker.coordinatorEpoch, options.transactionVersion ?? 0)
  }

  const isClient = options.origin === 'client'
  const rejection = producers.checkData(batch, isClient, options.verification)
  if (rejection?.errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER) {
    // A copy of a compacted log can learn an outdated sequence from a surviving batch.
    const compactedOffset = log.state.successors.endOffset
    const expiredMs = options.now - log.node.producerIdExpirationMs
    const isNext = batch.baseSequence <= (options.verification?.lowestSequence ?? batch.baseSequence)
    if (isNext && producers.mayFollowRemoved(batch, { compactedOffset, expiredMs }))
      return producers.checkData(batch, false)
  }
  if (rejection !== undefined) return rejection

  // A new producer of a client needs room in the node's memory.
  const isNewClient = isClient && producers.entry(batch.producerId) === undefined
  return isNewClient ? log.node.producerMemory?.admit(log, batch, options) : undefined
}
