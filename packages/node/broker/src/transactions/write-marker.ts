// The end of a transaction in one partition that this broker leads: a control batch, committed before the response.

import type { GroupCoordinator } from '@odradek/coordinator'
import { encodeEndMarker, type TransactionMarker } from '@odradek/coordinator'
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { GROUP_METADATA_TOPIC } from '../cluster/internal-topics.ts'
import { countAppend } from '../instruments/traffic.ts'
import { isBeingRestored } from '../produce/restored-batches.ts'
import type { LocalReplicas } from '../replica/topic-lookup.ts'
import { missingTopicCode } from '../replica/topic-lookup.ts'
import type { TransactionVerification } from './verification.ts'

interface MarkerTarget extends LocalReplicas {
  readonly world: World
  readonly groups: GroupCoordinator
  readonly transactions: { readonly verification: TransactionVerification }
}

/** Resolves to an error code. */
export async function writeMarker(
  broker: MarkerTarget,
  marker: TransactionMarker,
  topic: string,
  index: number
): Promise<number> {
  const partition = broker.replicas.get(topic, index)
  if (partition === undefined) return missingTopicCode(broker, topic, index)
  const errorCode = partition.checkLeader()
  if (errorCode !== ErrorCode.NONE) return errorCode

  broker.transactions.verification.onMarker(partition, marker.producerId, marker.producerEpoch)
  if (topic === GROUP_METADATA_TOPIC) return notReady(await broker.groups.completeTransaction(index, marker))
  // The transaction has no records here, and its marker would take the offset of a restored one.
  if (isBeingRestored(partition)) return ErrorCode.NONE
  if (partition.isUnderMinIsr) return ErrorCode.NOT_ENOUGH_REPLICAS

  const now = broker.world.clock.now()
  const { transactionVersion } = marker
  const batch = encodeEndMarker(marker, 0, now)
  const result = partition.append(batch, { origin: 'coordinator', now, transactionVersion })
  countAppend(broker.replicas, topic, result, batch.length)
  if (result.errorCode !== ErrorCode.NONE) return result.errorCode

  return new Promise((resolve) => partition.whenCommitted(result.lastOffset + 1, resolve))
}

/** A transaction coordinator does not know errors of group coordinators: it retries while one is not available. */
function notReady(errorCode: number): number {
  switch (errorCode) {
    case ErrorCode.COORDINATOR_NOT_AVAILABLE:
    case ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
    case ErrorCode.NOT_COORDINATOR:
      return ErrorCode.NOT_LEADER_OR_FOLLOWER
    default:
      return errorCode
  }
}
