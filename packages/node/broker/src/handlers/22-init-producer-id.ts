// InitProducerId: an idempotent producer gets its id from this broker's blocks, a transactional one from its
// coordinator.

import { ErrorCode, InitProducerIdRequest, InitProducerIdResponse, type Input } from '@odradek/protocol'
import { CLUSTER_NAME } from '@odradek/security'
import {
  type AccessContext,
  CLUSTER,
  IDEMPOTENT_WRITE,
  TOPIC,
  TRANSACTIONAL_ID,
  TWO_PHASE_COMMIT,
  WRITE,
  whole
} from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'
import { fencedCode } from '../transactions/fenced-code.ts'

const NO_PRODUCER_ID = -1
const NO_PRODUCER_EPOCH = -1
/** The first version whose clients know PRODUCER_FENCED. */
const FENCED_VERSION = 4

type Response = Input<InitProducerIdResponse>

export const initProducerIdHandler = defineHandler<BrokerContext, InitProducerIdRequest, InitProducerIdResponse>(
  InitProducerIdRequest,
  InitProducerIdResponse,
  handleInitProducerId,
  { access: whole(authorizeProducer), failure: (_, errorCode) => failed(errorCode) }
)

/** A client that may write to any topic may use an idempotent producer. */
function authorizeProducer(
  { transactionalId, enable2Pc }: InitProducerIdRequest,
  { gate }: AccessContext<BrokerContext>
): number {
  if (transactionalId !== null) {
    const errorCode = gate.codeFor(WRITE, TRANSACTIONAL_ID, transactionalId)
    return errorCode !== ErrorCode.NONE || !enable2Pc
      ? errorCode
      : gate.codeFor(TWO_PHASE_COMMIT, TRANSACTIONAL_ID, transactionalId)
  }
  return gate.allowsSome(WRITE, TOPIC) ? ErrorCode.NONE : gate.codeFor(IDEMPOTENT_WRITE, CLUSTER, CLUSTER_NAME)
}

function handleInitProducerId(
  broker: BrokerContext,
  request: InitProducerIdRequest,
  context: RequestContext
): Response | Promise<Response> {
  const { transactionalId, producerId, producerEpoch } = request
  if (transactionalId === '') return failed(ErrorCode.INVALID_REQUEST)
  if ((producerId === NO_PRODUCER_ID) !== (producerEpoch === NO_PRODUCER_EPOCH))
    return failed(ErrorCode.INVALID_REQUEST)
  if (transactionalId !== null) return initTransactional(broker, request, context)
  const id = broker.producerIds.next()
  if (typeof id === 'number') return given(id)
  return id.then(given, (error) => {
    broker.world.logger.log(
      'WARN',
      'org.apache.kafka.coordinator.transaction.RPCProducerIdManager',
      'No block of producer ids is available',
      error
    )
    return failed(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  })
}

async function initTransactional(
  broker: BrokerContext,
  request: InitProducerIdRequest,
  context: RequestContext
): Promise<Response> {
  const response = await broker.transactions.coordinator.initProducerId(context, request)
  return { ...response, errorCode: fencedCode(response.errorCode, context.apiVersion >= FENCED_VERSION) }
}

function given(producerId: number): Response {
  return { errorCode: ErrorCode.NONE, producerId, producerEpoch: 0 }
}

function failed(errorCode: number): Response {
  return { errorCode, producerId: NO_PRODUCER_ID, producerEpoch: NO_PRODUCER_EPOCH }
}
