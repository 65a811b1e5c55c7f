// AddOffsetsToTxn: the group's partition of `__consumer_offsets` becomes part of the transaction.

import { AddOffsetsToTxnRequest, AddOffsetsToTxnResponse } from '@odradek/protocol'
import { GROUP, inOrder, needs, READ, TRANSACTIONAL_ID, WRITE } from '../access/access.ts'
import { GROUP_METADATA_TOPIC } from '../cluster/internal-topics.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler } from '../request/handler.ts'
import { fencedCode } from '../transactions/fenced-code.ts'

/** The first version whose clients know PRODUCER_FENCED. */
const FENCED_VERSION = 2

export const addOffsetsToTxnHandler = defineHandler<BrokerContext, AddOffsetsToTxnRequest, AddOffsetsToTxnResponse>(
  AddOffsetsToTxnRequest,
  AddOffsetsToTxnResponse,
  async (broker, { transactionalId, producerId, producerEpoch, groupId }, context) => {
    const partitions = new Map([[GROUP_METADATA_TOPIC, [broker.groups.partitionFor(groupId)]]])
    const write = { transactionalId, producerId, producerEpoch, partitions, clientVersion: 0 }
    const errorCode = await broker.transactions.coordinator.addPartitions(context, write)
    return { errorCode: fencedCode(errorCode, context.apiVersion >= FENCED_VERSION) }
  },
  {
    access: inOrder(
      needs(WRITE, TRANSACTIONAL_ID, ({ transactionalId }) => transactionalId),
      needs(READ, GROUP, ({ groupId }) => groupId)
    )
  }
)
