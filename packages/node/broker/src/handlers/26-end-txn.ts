import { EndTxnRequest, EndTxnResponse } from '@odradek/protocol'
import { needs, TRANSACTIONAL_ID, WRITE } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler } from '../request/handler.ts'
import { fencedCode } from '../transactions/fenced-code.ts'

/** The first version whose clients know PRODUCER_FENCED. */
const FENCED_VERSION = 2

export const endTxnHandler = defineHandler<BrokerContext, EndTxnRequest, EndTxnResponse>(
  EndTxnRequest,
  EndTxnResponse,
  async (broker, request, context) => {
    const response = await broker.transactions.coordinator.endTransaction(context, request)
    return { ...response, errorCode: fencedCode(response.errorCode, context.apiVersion >= FENCED_VERSION) }
  },
  { access: needs(WRITE, TRANSACTIONAL_ID, ({ transactionalId }) => transactionalId) }
)
