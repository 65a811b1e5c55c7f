// DescribeTransactions and ListTransactions.
import {
  type DescribeTransactionsResponse,
  ErrorCode,
  type Input,
  type ListTransactionsRequest
} from '@odradek/protocol'
import { compileRe2, matchCost, matchesWhole, SLICE_STEPS } from '../re2.ts'
import { TRANSACTION_STATES, type TransactionMetadata } from './transaction-metadata.ts'

type Described = Input<DescribeTransactionsResponse['transactionStates'][number]>

export function describeTransaction(transactionalId: string, metadata: TransactionMetadata | undefined): Described {
  if (metadata === undefined) return { transactionalId, errorCode: ErrorCode.TRANSACTIONAL_ID_NOT_FOUND }
  return {
    transactionalId,
    errorCode: ErrorCode.NONE,
    transactionState: metadata.state,
    transactionTimeoutMs: metadata.timeoutMs,
    transactionStartTimeMs: metadata.startMs,
    producerId: metadata.producerId,
    producerEpoch: metadata.producerEpoch,
    topics: Array.from(metadata.partitions, ([topic, partitions]) => ({ topic, partitions: [...partitions] }))
  }
}

/** Ids can be a hundred times as long as topic names, and one match cannot be interrupted. */
const ID_STEPS_MAX = 3 * SLICE_STEPS

const USUAL_ID_LENGTH_MAX = 1_024

/**
 * Returns the entries whose whole id matches, or undefined if the expression is too expensive for one of the ids. An
 * unusually long id is omitted instead, so that its owner cannot make other clients' listings fail.
 */
export async function matchIds<Entry extends { readonly transactionalId: string }>(
  entries: readonly Entry[],
  pattern: string,
  pause: () => Promise<void>
): Promise<Entry[] | undefined> {
  const expression = compileRe2(pattern)
  const found: Entry[] = []
  let sliceSteps = 0
  for (const entry of entries) {
    const steps = matchCost(expression, entry.transactionalId)
    if (steps > ID_STEPS_MAX && entry.transactionalId.length > USUAL_ID_LENGTH_MAX) continue
    if (steps > ID_STEPS_MAX) return undefined
    if (matchesWhole(expression, entry.transactionalId)) found.push(entry)
    sliceSteps += steps
    if (sliceSteps < SLICE_STEPS) continue
    sliceSteps = 0
    await pause()
  }
  return found
}

export function listingFilter(
  request: ListTransactionsRequest,
  now: number
): (metadata: TransactionMetadata) => boolean {
  const producerIds = new Set(request.producerIdFilters)
  const states = new Set(request.stateFilters)
  return ({ producerId, state, startMs }) =>
    (producerIds.size === 0 || producerIds.has(producerId)) &&
    (states.size === 0 || states.has(state)) &&
    (request.durationFilter < 0 || now - startMs > request.durationFilter)
}

export function unknownStates(stateFilters: readonly string[]): string[] {
  return stateFilters.filter((name) => !TRANSACTION_STATES.some((state) => state === name))
}
