// Produce: appends records to the partitions that this broker leads, and responds when they are acknowledged.
//
// A request passes three steps: its batches are validated, a transaction's batches are verified with the coordinator,
// and all are appended. Each waits only if it must, so the common request needs no promise before its last append.
// A log copies a batch, or borrows the request's memory until it is written. With acks=0 there is no response, and an
// error closes the connection.

import { pushed, type Uuid, ZERO_UUID } from '@odradek/base'
import { ErrorCode, ExtensionValue, type Input, ProduceRequest, ProduceResponse, RecordBatch } from '@odradek/protocol'
import { CLUSTER_NAME } from '@odradek/security'
import { RecordsLoan } from '@odradek/storage'
import type { Pause } from '@odradek/world'
import { ALTER, CLUSTER, forEachItem, inOrder, needs, TRANSACTIONAL_ID, topicCode, WRITE } from '../access/access.ts'
import { currentLeader, isLeaderError, leaderEndpoints } from '../cluster/current-leader.ts'
import { isInternalTopic } from '../cluster/internal-topics.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { acknowledgeIfStored } from '../produce/late-retries.ts'
import { ProduceAcks } from '../produce/produce-acks.ts'
import { isCheap, type ValidatedBatches, validateBatchesAhead } from '../produce/produce-ahead.ts'
import { checkProduceRecords, isTransactional, type ProducedBatch } from '../produce/produce-records.ts'
import { failed, invalidRecords, type PartitionResponse, rejected, setAckResult } from '../produce/produce-responses.ts'
import { readSentBatch, type SentBatch } from '../produce/refused-batches.ts'
import { answerRestoreProbe, isBeingRestored, restoreBatches } from '../produce/restored-batches.ts'
import { checkDelayCondition, confirmDelayCheck } from '../queue/delivery/delay-conditions.ts'
import { findCommandCheck } from '../queue/delivery/stray-commands.ts'
import type { Partition } from '../replica/partition.ts'
import type { LocalTopic } from '../replica/replica-manager.ts'
import { missingPartitionCode, missingTopicCode } from '../replica/topic-lookup.ts'
import {
  CLOSE_CONNECTION,
  defineHandler,
  type HandlerResponse,
  NO_RESPONSE,
  type RequestContext
} from '../request/handler.ts'
import { dedupePartitions, type PartitionAccessors } from '../request/repeated-partitions.ts'
import { type VerifiedBatches, verifyBatches } from '../transactions/produce-verification.ts'

type ProduceRequestTopicProduceData = ProduceRequest['topicData'][number]
type ProduceRequestPartitionProduceData = ProduceRequest['topicData'][number]['partitionData'][number]
type Outcome = HandlerResponse<ProduceResponse> | Promise<HandlerResponse<ProduceResponse>>

const TOPIC_IDS_VERSION = 13
const CURRENT_LEADER_VERSION = 10
/** These errors compare a batch with the producer's state in the log. Some clients treat them as fatal. */
const PRODUCER_STATE_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.UNKNOWN_PRODUCER_ID
])
/** The minimum timeout of a request. Apache Kafka starts the timeout only after the local write. */
const LOCAL_WRITE_MS = 1_000
/** Only Kafka's own admin client may write to internal topics. */
const ADMIN_CLIENT_ID = '__admin_client'
const BEHIND_REFUSED_BATCH = 'An earlier batch of this producer was refused with this error, and must be retried first'

export const produceHandler = defineHandler<BrokerContext, ProduceRequest, ProduceResponse>(
  ProduceRequest,
  ProduceResponse,
  handleProduce,
  {
    access: inOrder(
      needs(ALTER, CLUSTER, ({ acks }) => (acks === ExtensionValue.RESTORE_ACKS ? CLUSTER_NAME : undefined)),
      needs(WRITE, TRANSACTIONAL_ID, ({ transactionalId }) => transactionalId),
      forEachItem('topicData', topicCode(WRITE, TOPIC_IDS_VERSION))
    ),
    mayOverlap: true,
    failure: (request, errorCode, context) => (request.acks === 0 ? undefined : failAll(request, errorCode, context))
  }
)

const named: PartitionAccessors<ProduceRequestTopicProduceData, ProduceRequestPartitionProduceData> = {
  topicName: ({ name, topicId }) => name || topicId,
  topicPartitions: ({ partitionData }) => partitionData,
  partitionIndex: ({ index }) => index,
  withPartitions: (topic, partitionData) => ({ ...topic, partitionData })
}

function handleProduce(broker: BrokerContext, given: ProduceRequest, context: RequestContext): Outcome {
  // If the request lists a partition twice, the last entry wins.
  const topicData = dedupePartitions(given.topicData, named)
  const request = topicData === given.topicData ? given : { ...given, topicData: [...topicData] }

  const { acks } = request
  if (acks === ExtensionValue.RESTORE_ACKS) return append(broker, request, context, {})
  if (request.transactionalId === null && hasTransactionalRecords(request)) {
    return acks === 0 ? CLOSE_CONNECTION : failAll(request, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, context)
  }

  if (hasOnlyCheapBatches(broker, request, context)) return verifyAndAppend(broker, request, context)

  const validation = validateBatchesAhead(broker, localBatches(broker, request, context), context)
  if (!(validation instanceof Promise)) return verifyAndAppend(broker, request, context, validation)

  context.expectLaterWork()
  return validation.then((validated) => verifyAndAppend(broker, request, context, validated))
}

/** Asks the transaction coordinator whether the partitions belong to the producer's transaction (KIP-890). */
function verifyAndAppend(
  broker: BrokerContext,
  request: ProduceRequest,
  context: RequestContext,
  validated?: ValidatedBatches
): Outcome {
  const { transactionalId } = request
  if (transactionalId === null) return append(broker, request, context, { validated })

  const verification = verifyBatches(broker, transactionalId, localBatches(broker, request, context), context)
  if (!(verification instanceof Promise)) return append(broker, request, context, { validated, verified: verification })

  context.expectLaterWork()
  return verification.then((verified) => append(broker, request, context, { validated, verified }))
}

function hasOnlyCheapBatches(broker: BrokerContext, request: ProduceRequest, context: RequestContext): boolean {
  for (const topicData of request.topicData) {
    const topic = findTopic(broker, topicData, context)
    for (const { index, records } of topicData.partitionData) {
      const partition = topic?.partitions[index]
      if (partition !== undefined && !isCheap(partition, records, context)) return false
    }
  }
  return true
}

/** The batches for partitions that this broker leads. */
function localBatches(broker: BrokerContext, request: ProduceRequest, context: RequestContext): ProducedBatch[] {
  const batches: ProducedBatch[] = []
  for (const topicData of request.topicData) {
    const topic = findTopic(broker, topicData, context)
    for (const data of topicData.partitionData) {
      const partition = topic?.partitions[data.index]
      if (partition?.checkLeader() === ErrorCode.NONE) batches.push({ partition, data })
    }
  }
  return batches
}

interface TopicResponse {
  readonly name: string
  readonly topicId: Uuid
  partitionResponses: PartitionResponse[]
}

/** The appends of one request. */
interface Appends {
  readonly request: ProduceRequest
  readonly context: RequestContext
  readonly validated: ValidatedBatches | undefined
  /** Undefined without a transactional id. */
  readonly verified: VerifiedBatches | undefined
  readonly loan: RecordsLoan
  readonly acks: ProduceAcks
  /** One entry for each partition that is done, in the order of the request. */
  responses: TopicResponse[]
  /** Searches for late retries. They run after the acknowledgements, and complete their responses. */
  readonly searches: (() => Promise<void>)[]
  readonly startMs: number
  /** Undefined for a single batch. */
  readonly betweenSlices: Pause | undefined
}

/** Appends to every partition of the request, then waits for the acknowledgement that `acks` asks for. */
function append(
  broker: BrokerContext,
  request: ProduceRequest,
  context: RequestContext,
  { validated, verified }: { validated?: ValidatedBatches; verified?: VerifiedBatches }
): Outcome {
  const { clock, scheduler } = broker.world
  const timeoutMs = request.acks === 0 ? undefined : Math.max(LOCAL_WRITE_MS, request.timeoutMs)
  const isSingle = request.topicData.length === 1 && request.topicData[0].partitionData.length === 1
  return continueAppends(broker, {
    request,
    context,
    validated,
    verified,
    loan: new RecordsLoan(context.releaseRequest),
    acks: new ProduceAcks(broker.replicas, timeoutMs),
    responses: [],
    searches: [],
    startMs: clock.monotonicMs(),
    betweenSlices: isSingle ? undefined : scheduler.slices('appends')
  })
}

/** Appends to the partitions that have no response yet. Other connections are served between the slices of that work. */
function continueAppends(broker: BrokerContext, appends: Appends): Outcome {
  const { context } = appends
  const { clock } = broker.world
  const hasWaited = context.laterWorkMs !== undefined
  const sliceBeganMs = hasWaited ? clock.monotonicMs() : 0

  // Other requests may have appended while this one waited, and the log append time must not go back.
  const isFirstTurn = !hasWaited && appends.validated === undefined
  const pause = appendSlice(broker, appends, isFirstTurn ? context.now : clock.now())

  // Work after a wait counts for the request quota too.
  if (hasWaited) context.addLaterWork(clock.monotonicMs() - sliceBeganMs)
  if (pause === undefined) return acknowledge(broker, appends)

  appends.acks.watch()
  context.expectLaterWork()
  return pause.then(() => continueAppends(broker, appends))
}

/** Returns the pause before the next slice, or undefined when all partitions are done. */
function appendSlice(broker: BrokerContext, appends: Appends, now: number): Promise<void> | undefined {
  const { request, context } = appends
  let hasAppended = false

  for (let index = Math.max(0, appends.responses.length - 1); index < request.topicData.length; index++) {
    const topicData = request.topicData[index]
    const topic = findTopic(broker, topicData, context)
    if (index === appends.responses.length) {
      const name = topic?.name ?? (topicData.name || broker.image.topicById(topicData.topicId)?.name || '')
      appends.responses = pushed(appends.responses, { name, topicId: topicData.topicId, partitionResponses: [] })
    }

    const response = appends.responses[index]
    while (response.partitionResponses.length < topicData.partitionData.length) {
      const pause = hasAppended ? appends.betweenSlices?.() : undefined
      if (pause !== undefined) return pause

      const data = topicData.partitionData[response.partitionResponses.length]
      const appended = appendPartition(broker, appends, { topicData, topic, data, now })
      response.partitionResponses = pushed(response.partitionResponses, appended)
      hasAppended = true
    }
  }
  return undefined
}

function acknowledge(broker: BrokerContext, appends: Appends): Outcome {
  const { request, context, acks, responses } = appends
  appends.verified?.end()
  const hasLoanEnded = appends.loan.release()
  if (!hasLoanEnded) context.releaseRequest('lent')

  if (request.acks === 0) return withoutResponse(acks, responses)
  if (acks.waits.length === 0) return withLeaders(broker, responses, context)

  // The request gives up its memory before it waits for followers, because their fetches need memory too.
  const waitsForFollowers = acks.waits.some(({ partition, isForAll }) => isForAll && partition.replicas.length > 1)
  if (waitsForFollowers) void acks.whenWritten().then(() => context.releaseRequest('stored'))

  return new Promise((resolve) =>
    acks.whenDone(() => {
      const nowMs = broker.world.clock.monotonicMs()
      broker.replicas.ackTimes.record(nowMs - appends.startMs, nowMs)
      resolve(
        appends.searches.length === 0 ? withLeaders(broker, responses, context) : searchAndRespond(broker, appends)
      )
    })
  )
}

async function searchAndRespond(
  broker: BrokerContext,
  { searches, responses, context }: Appends
): Promise<Input<ProduceResponse>> {
  for (const search of searches) await search()
  return withLeaders(broker, responses, context)
}

/**
 * Completes an acks=0 request. The request still waits for the disk, so that a fast producer cannot exhaust the memory.
 * An error closes the connection, which is the only way to notify the client.
 */
function withoutResponse(acks: ProduceAcks, responses: readonly TopicResponse[]): Outcome {
  const outcome = () => (hasErrors(responses) ? CLOSE_CONNECTION : NO_RESPONSE)
  if (acks.waits.length === 0 || hasErrors(responses)) return outcome()
  return new Promise((resolve) => acks.whenDone(() => resolve(outcome())))
}

function hasErrors(responses: readonly TopicResponse[]): boolean {
  return responses.some(({ partitionResponses }) =>
    partitionResponses.some(({ errorCode }) => errorCode !== ErrorCode.NONE)
  )
}

function hasTransactionalRecords(request: ProduceRequest): boolean {
  return request.topicData.some(({ partitionData }) => partitionData.some(({ records }) => isTransactional(records)))
}

/** Adds the new leaders of partitions that have moved. */
function withLeaders(
  broker: BrokerContext,
  responses: TopicResponse[],
  context: RequestContext
): Input<ProduceResponse> {
  if (context.apiVersion < CURRENT_LEADER_VERSION || !hasErrors(responses)) return { responses }

  const leaderIds: number[] = []
  for (const { name, partitionResponses } of responses) {
    for (const response of partitionResponses) {
      const leader = isLeaderError(response.errorCode) ? currentLeader(broker, name, response.index) : undefined
      if (leader === undefined) continue
      response.currentLeader = leader
      leaderIds.push(leader.leaderId)
    }
  }

  return { responses, nodeEndpoints: leaderEndpoints(broker, leaderIds, context) }
}

function findTopic(
  broker: BrokerContext,
  data: ProduceRequestTopicProduceData,
  context: RequestContext
): LocalTopic | undefined {
  return context.apiVersion >= TOPIC_IDS_VERSION
    ? broker.replicas.topicById(data.topicId)
    : broker.replicas.topic(data.name)
}

interface PartitionAppend {
  readonly topicData: ProduceRequestTopicProduceData
  readonly topic: LocalTopic | undefined
  readonly data: ProduceRequestPartitionProduceData
  readonly now: number
}

function appendPartition(broker: BrokerContext, appends: Appends, append: PartitionAppend): PartitionResponse {
  const { request, context } = appends
  const { topicData, topic, data } = append
  const { index } = data
  const { refusedBatches } = broker
  const partition = topic?.partitions[index]
  if (request.acks === ExtensionValue.RESTORE_ACKS) {
    if (index === ExtensionValue.RESTORE_PROBE_PARTITION) return answerRestoreProbe(broker, context)
    if (partition === undefined) return failed(index, missingCode(broker, topicData, index, context))
    return restoreBatches(partition, data, appends, append.now)
  }

  const sent = readSentBatch(topicData.name || topicData.topicId, index, data.records)
  const refusal = refuse(appends, append, partition)
  let response: PartitionResponse
  if (refusal !== undefined) {
    response = { ...failed(index, refusal.errorCode, refusal.message), logStartOffset: refusal.logStartOffset ?? -1 }
  } else if (partition === undefined) {
    response = failed(index, missingCode(broker, topicData, index, context))
  } else if (request.acks < -1 || request.acks > 1) {
    response = failed(index, ErrorCode.INVALID_REQUIRED_ACKS)
  } else {
    const earlierError = refusedBatches.check(context, sent, partition.log)
    if (earlierError !== ErrorCode.NONE) return failed(index, earlierError, BEHIND_REFUSED_BATCH)
    response = appendBatch(broker, appends, append, partition, sent)
  }

  if (response.errorCode !== ErrorCode.NONE) refusedBatches.add(context, sent, response.errorCode)
  confirmDelayCheck(data, response)
  return response
}

function appendBatch(
  broker: BrokerContext,
  appends: Appends,
  { topic, data, now }: PartitionAppend,
  partition: Partition,
  sent: SentBatch | undefined
): PartitionResponse {
  const { request, context, verified } = appends
  const { index } = data

  // An earlier validation counts only for the same partition: the topic may have been created again since.
  const records = data.records as Buffer
  const validation = appends.validated?.get(data)
  const checked = validation?.partition === partition ? validation : undefined
  if (partition.log.config.schemaRules !== undefined || checked?.refusal !== undefined) {
    const invalid = broker.schemaValidation.refusal(partition, records, checked)
    if (invalid !== undefined) return invalidRecords(index, invalid)
  }

  const result = partition.clientLog.append(records, {
    origin: 'client',
    owner: context.identity.owner,
    now,
    loan: appends.loan,
    verification: verified?.verificationState(data),
    validated: checked?.validated,
    rewrite: findCommandCheck(partition)
  })
  broker.replicas.traffic.onAppend(result, records.length)
  topic?.traffic.onAppend(result, records.length)
  if (result.errorCode !== ErrorCode.NONE) {
    const rejection = rejected(index, result, records.length > partition.log.config.maxMessageBytes)
    if (!PRODUCER_STATE_ERRORS.has(result.errorCode)) return rejection

    // The next leader may have the batches that are missing before this one.
    const batch = new RecordBatch(records, 0)
    if (mayBeReplaced(broker, partition) && !partition.log.state.producers.hasPassed(batch)) {
      return failed(index, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    }
    if (request.acks === -1 && broker.config.get('odradek.failover.rules.enable')) {
      acknowledgeIfStored(appends, partition, batch, rejection)
    }
    return rejection
  }

  const response: PartitionResponse = {
    index,
    errorCode: ErrorCode.NONE,
    baseOffset: result.baseOffset,
    logAppendTimeMs: result.logAppendTimeMs,
    logStartOffset: partition.log.logStartOffset
  }
  const isUnconfirmed = request.acks === 1 && needsConfirmation(broker, partition)
  appends.acks.add({
    partition,
    offset: result.lastOffset + 1,
    isForAll: request.acks === -1 || isUnconfirmed,
    isUnconfirmed,
    bytes: records.length,
    onResult: (errorCode) => {
      setAckResult(response, errorCode)
      // A full disk or another leader can still remove the batch from the log.
      if (errorCode !== ErrorCode.NONE) broker.refusedBatches.add(context, sent, errorCode)
    }
  })
  return response
}

function needsConfirmation(broker: BrokerContext, partition: Partition): boolean {
  return mayBeReplaced(broker, partition) && !broker.config.get('odradek.acks.one.without.quorum.enable')
}

/** True if another replica may have become the leader without this broker's knowledge. Its log then proves nothing. */
function mayBeReplaced({ metadata }: BrokerContext, { isr }: Partition): boolean {
  return isr.length > 1 && metadata.isIsolated
}

interface AppendError {
  readonly errorCode: number
  readonly message?: string
  readonly logStartOffset?: number
}

/** Returns the reason to refuse the append before it reaches the log, if there is one. */
function refuse(
  { request, context, verified }: Appends,
  { topic, data, now }: PartitionAppend,
  partition: Partition | undefined
): AppendError | undefined {
  const malformed = checkProduceRecords(data.records, context.apiVersion)
  if (malformed !== undefined) return malformed

  const isInternal = topic !== undefined && isInternalTopic(topic.name)
  if (isInternal && context.clientId !== ADMIN_CLIENT_ID) return { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION }
  if (partition === undefined) return undefined

  const errorCode = partition.checkLeader()
  if (errorCode !== ErrorCode.NONE) return { errorCode }
  const unverified = verified?.findRefusal(partition, data)
  if (unverified !== undefined) return unverified

  // Producers retry NOT_ENOUGH_REPLICAS, so they resume after the restore.
  if (isBeingRestored(partition)) {
    return { errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, message: 'The topic is being restored' }
  }
  if (request.acks === -1 && partition.isUnderMinIsr) {
    return { errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, logStartOffset: partition.log.logStartOffset }
  }
  return checkDelayCondition(data, partition.log.config, now)
}

function missingCode(
  broker: BrokerContext,
  data: ProduceRequestTopicProduceData,
  index: number,
  context: RequestContext
): number {
  if (context.apiVersion >= TOPIC_IDS_VERSION) {
    const topic = broker.image.topicById(data.topicId)
    return topic === undefined ? ErrorCode.UNKNOWN_TOPIC_ID : missingPartitionCode(broker, topic, index)
  }
  return missingTopicCode(broker, data.name, index)
}

function failAll(request: ProduceRequest, errorCode: number, context: RequestContext): Input<ProduceResponse> {
  const byId = context.apiVersion >= TOPIC_IDS_VERSION
  return {
    responses: request.topicData.map(({ name, topicId, partitionData }) => ({
      name: byId ? '' : name,
      topicId: byId ? topicId : ZERO_UUID,
      partitionResponses: partitionData.map(({ index }) => failed(index, errorCode))
    }))
  }
}
