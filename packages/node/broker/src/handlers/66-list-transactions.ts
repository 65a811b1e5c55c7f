import { ListTransactionsRequest, ListTransactionsResponse } from '@odradek/protocol'
import { DESCRIBE, filterAuthorized, TRANSACTIONAL_ID } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler } from '../request/handler.ts'

export const listTransactionsHandler = defineHandler<BrokerContext, ListTransactionsRequest, ListTransactionsResponse>(
  ListTransactionsRequest,
  ListTransactionsResponse,
  (broker, request) => broker.transactions.coordinator.list(request),
  {
    access: filterAuthorized('transactionStates', ({ transactionalId }, gate) =>
      gate.shows(DESCRIBE, TRANSACTIONAL_ID, transactionalId)
    )
  }
)
