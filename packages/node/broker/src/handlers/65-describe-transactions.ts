import { DescribeTransactionsRequest, DescribeTransactionsResponse } from '@odradek/protocol'
import { DESCRIBE, forEachItem, inOrder, TOPIC, TRANSACTIONAL_ID } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler } from '../request/handler.ts'
import { limitRepeats } from '../request/request-limits.ts'

export const describeTransactionsHandler = defineHandler<
  BrokerContext,
  DescribeTransactionsRequest,
  DescribeTransactionsResponse
>(
  DescribeTransactionsRequest,
  DescribeTransactionsResponse,
  (broker, request) => broker.transactions.coordinator.describe(limitRepeats(request.transactionalIds)),
  {
    access: inOrder(
      forEachItem('transactionalIds', (id, { gate }) => gate.codeFor(DESCRIBE, TRANSACTIONAL_ID, id)),
      (request, { gate }) => ({
        rest: request,
        refused: [],
        filter: (response) => ({
          transactionStates: (response.transactionStates ?? []).map((state) => ({
            ...state,
            topics: (state.topics ?? []).filter(({ topic }) => gate.shows(DESCRIBE, TOPIC, topic))
          }))
        })
      })
    ),
    failure: ({ transactionalIds }, errorCode) => ({
      transactionStates: transactionalIds.map((transactionalId) => ({ transactionalId, errorCode }))
    })
  }
)
