// ShareFetch: a member of a share group acknowledges records and gets new ones. Its session belongs to its connection.
import { topicIdPartitionKey } from '@odradek/base'

import {
  decodeLockRequests,
  ErrorCode,
  ExtensionTag,
  encodeLockResults,
  extensionField,
  HOLD_REASONS,
  hasExtension,
  type Input,
  readExtension,
  readShareWorker,
  ShareFetchRequest,
  ShareFetchResponse
} from '@odradek/protocol'
import { sleep } from '@odradek/world'
import { GROUP, needs, READ } from '../access/access.ts'
import { createGate } from '../access/gate.ts'
import { currentLeader, isLeaderError, leaderEndpoints } from '../cluster/current-leader.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { serveLockRequests } from '../queue/workers/lock-requests.ts'
import { CLOSE_CONNECTION, defineHandler, type RequestContext } from '../request/handler.ts'
import { acknowledge, hasAcknowledgements } from '../share/acknowledgements.ts'
import { askEarly, type SharedRead, ShareFetch } from '../share/share-fetch.ts'
import { FINAL_EPOCH, INITIAL_EPOCH, type SharedTopicPartition, type ShareSession } from '../share/share-sessions.ts'
import { shareSettings } from '../share/share-settings.ts'
import { hasShareGroups, NO_SHARE_GROUPS } from '../share/share-version.ts'
import type { AcquiredRange } from '../share/shared-records.ts'

type Response = Input<ShareFetchResponse>
type PartitionData = Input<ShareFetchResponse['responses'][number]['partitions'][number]> & { partitionIndex: number }

const MEMBER_ID_LENGTH_MAX = 36
const RECORD_LIMIT = 1
const MISSING_PARTITIONS_MAX = 1_000
/** The request stays in memory for this time, also after its connection has closed. */
const REFUSAL_DELAY_MS_MAX = 2_000
const NO_RECORDS = Buffer.alloc(0)

export const shareFetchHandler = defineHandler<BrokerContext, ShareFetchRequest, ShareFetchResponse>(
  ShareFetchRequest,
  ShareFetchResponse,
  handleShareFetch,
  { access: needs(READ, GROUP, ({ groupId }) => groupId) }
)

export function memberProblem({
  groupId,
  memberId
}: {
  readonly groupId: string | null
  readonly memberId: string | null
}): string | undefined {
  if (groupId === null) return 'Invalid group id in the request.'
  const isValid = memberId !== null && memberId !== '' && memberId.length <= MEMBER_ID_LENGTH_MAX
  return isValid ? undefined : 'Invalid member id in the request.'
}

async function handleShareFetch(
  broker: BrokerContext,
  request: ShareFetchRequest,
  context: RequestContext
): Promise<Response | typeof CLOSE_CONNECTION> {
  if (!hasShareGroups(broker)) return { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: NO_SHARE_GROUPS }
  const errorMessage = memberProblem(request) ?? renewalProblem(request)
  if (errorMessage !== undefined) return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage }

  const worker = readShareWorker(request)
  const lockData = worker && readExtension(request, ExtensionTag.SHARE_LOCKS)
  const locks = lockData === undefined ? [] : decodeLockRequests(lockData)
  if (locks === undefined) return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'Invalid lock requests.' }

  const begun = beginSession(broker, request, context)
  if (typeof begun === 'number') {
    dropPartitions(request)
    // Delays the refusal, because the client would retry immediately.
    if (begun === ErrorCode.SHARE_SESSION_LIMIT_REACHED)
      await sleep(broker.world, Math.min(Math.max(0, request.maxWaitMs), REFUSAL_DELAY_MS_MAX))
    return { errorCode: begun }
  }
  const { session, added } = begun
  const { apiVersion } = context
  const { isRenewAck } = request
  const { epoch } = session
  const gate = createGate(broker, context)
  const isFinal = request.shareSessionEpoch === FINAL_EPOCH
  const { minBytes, maxBytes, maxRecords, batchSize, shareAcquireMode } = request
  const endDemand = worker && maxRecords > 0 && !isFinal ? askEarly(broker, session, maxRecords) : undefined
  const acknowledging = acknowledge(broker, session, request.topics, { apiVersion, isRenewAck, gate })
  const acknowledged = await (endDemand === undefined ? acknowledging : acknowledging.finally(endDemand))
  dropPartitions(request)
  if (locks.length > 0) broker.sharing.partitions.onLockRequest(session, broker.world.clock.monotonicMs())
  const { results = [], areCancelled = [] } =
    locks.length === 0 ? {} : await serveLockRequests(broker, session, locks, gate)

  const isOvertaken = worker !== undefined && session.epoch !== epoch
  const isInterrupted = session.interruptedEpoch === request.shareSessionEpoch
  const maxWaitMs = isOvertaken || isInterrupted || locks.length > 0 ? 0 : request.maxWaitMs
  const isStrict = shareAcquireMode === RECORD_LIMIT
  const hasAskedEarly = endDemand !== undefined
  const options = { maxWaitMs, minBytes, maxBytes, maxRecords, batchSize, isStrict, added, worker, hasAskedEarly }
  const fetch = isFinal || isRenewAck ? undefined : new ShareFetch(broker, session, options, context)
  const reads = fetch === undefined ? [] : await fetch.run()

  if (isFinal || hasTooManyMissing(broker, session)) {
    await broker.sharing.partitions.end(session, { isUnseen: hasExtension(request, ExtensionTag.SHARE_UNSEEN) })
  }

  if (maxWaitMs > 0 && !isFinal && isRedirected(broker, session, { acknowledged, reads })) return CLOSE_CONNECTION
  const response = respond(broker, session, { acknowledged, reads }, context)
  if (worker === undefined) return response

  const fields = [extensionField(ExtensionTag.SHARE_WORKER)]
  if (lockData !== undefined) {
    fields.push(
      extensionField(ExtensionTag.SHARE_LOCKS, encodeLockResults({ nowMs: broker.world.clock.now(), results }))
    )
  }
  if (areCancelled.includes(true))
    fields.push(extensionField(ExtensionTag.CANCELLED_JOBS, Buffer.from(areCancelled.map(Number))))
  if (fetch?.isLimited) fields.push(toLimitsField(fetch, reads))
  response.unknownTaggedFields = fields
  return response
}

function toLimitsField(fetch: ShareFetch, reads: readonly SharedRead[]) {
  const heldBy = reads.some(({ acquiredRecords }) => acquiredRecords.length > 0) ? undefined : fetch.heldBy
  return extensionField(ExtensionTag.QUEUE_LIMITS, heldBy && Buffer.of(HOLD_REASONS.indexOf(heldBy)))
}

function withAttempts(range: AcquiredRange) {
  if (range.attempts === undefined) return range

  const data = Buffer.alloc(4)
  data.writeUInt32BE(range.attempts)
  return { ...range, unknownTaggedFields: [extensionField(ExtensionTag.SHARE_LOCKS, data)] }
}

/** The dispatcher keeps the request for as long as its client wants to wait. */
function dropPartitions(request: ShareFetchRequest): void {
  request.topics.length = 0
  request.forgottenTopicsData.length = 0
}

/** Each request can add nonexistent partitions to a session. A client whose topics were deleted opens a new session. */
function hasTooManyMissing({ image }: BrokerContext, { partitions }: ShareSession): boolean {
  if (partitions.size <= MISSING_PARTITIONS_MAX) return false
  let count = 0
  for (const { topicId, partition } of partitions.values()) {
    if (image.topicById(topicId)?.partitions.get(partition) === undefined) count++
  }
  return count > MISSING_PARTITIONS_MAX
}

/** A renewal of a lock must not wait for records. */
function renewalProblem({
  isRenewAck,
  maxBytes,
  minBytes,
  maxRecords,
  maxWaitMs
}: ShareFetchRequest): string | undefined {
  if (!isRenewAck) return undefined
  const wrong = Object.entries({ maxBytes, minBytes, maxRecords, maxWaitMs }).filter(([, value]) => value !== 0)
  return wrong.length === 0
    ? undefined
    : `${wrong.map(([name]) => `${name} must be set to 0, `).join('')}if isRenewAck is true.`
}

function beginSession(
  broker: BrokerContext,
  request: ShareFetchRequest,
  { connectionId, identity }: RequestContext
): { session: ShareSession; added: SharedTopicPartition[] } | number {
  const { sessions } = broker.sharing.partitions
  const { shareSessionEpoch, topics, forgottenTopicsData } = request
  const groupId = request.groupId ?? ''
  const memberId = request.memberId ?? ''
  if (shareSessionEpoch === INITIAL_EPOCH && hasAcknowledgements(topics)) return ErrorCode.INVALID_REQUEST
  const session =
    shareSessionEpoch === INITIAL_EPOCH
      ? sessions.create(groupId, memberId, { connectionId, owner: identity.owner })
      : sessions.continue(groupId, memberId, shareSessionEpoch)
  if (typeof session === 'number') return session
  const added: SharedTopicPartition[] = []
  if (shareSessionEpoch === FINAL_EPOCH) return { session, added }

  for (const { topicId, partitions } of topics) {
    for (const { partitionIndex: partition } of partitions) {
      const wanted = { topicId, partition }
      const name = topicIdPartitionKey(wanted)
      if (session.partitions.has(name)) continue
      session.partitions.set(name, wanted)
      added.push(wanted)
    }
  }
  for (const { topicId, partitions } of forgottenTopicsData) {
    for (const partition of partitions) session.partitions.delete(topicIdPartitionKey({ topicId, partition }))
  }
  if (sessions.resize(session)) return { session, added }
  void broker.sharing.partitions.end(session)
  return ErrorCode.SHARE_SESSION_LIMIT_REACHED
}

interface Outcome {
  readonly acknowledged: readonly (SharedTopicPartition & { readonly errorCode: number })[]
  readonly reads: readonly SharedRead[]
}

/** Whether this broker is cut off, and the member waits for records that cannot arrive here. */
function isRedirected(
  { isolation, replicas }: BrokerContext,
  session: ShareSession,
  { acknowledged, reads }: Outcome
): boolean {
  if (!isolation?.isRedirecting) return false
  return (
    reads.every(({ acquiredRecords }) => acquiredRecords.length === 0) &&
    acknowledged.every(({ errorCode }) => errorCode !== ErrorCode.NONE) &&
    session.partitions
      .values()
      .some(({ topicId, partition }) => isolation.isBlocked(replicas.topicById(topicId)?.partitions[partition]))
  )
}

function respond(
  broker: BrokerContext,
  session: ShareSession,
  { acknowledged, reads }: Outcome,
  context: RequestContext
): Response {
  const topics = new Map<string, Map<number, PartitionData>>()
  const leaderIds: number[] = []
  const partitionEntry = ({ topicId, partition }: SharedTopicPartition): PartitionData => {
    const partitions = topics.get(topicId) ?? new Map<number, PartitionData>()
    const entry = partitions.get(partition) ?? { partitionIndex: partition, records: NO_RECORDS }
    topics.set(topicId, partitions.set(partition, entry))
    return entry
  }
  const nameLeader = (wanted: SharedTopicPartition, errorCode: number): void => {
    const topic = isLeaderError(errorCode) ? broker.image.topicById(wanted.topicId)?.name : undefined
    const leader = topic === undefined ? undefined : currentLeader(broker, topic, wanted.partition)
    if (leader === undefined) return
    partitionEntry(wanted).currentLeader = leader
    leaderIds.push(leader.leaderId)
  }
  for (const read of reads) {
    const { errorCode, records, acquiredRecords } = read
    Object.assign(partitionEntry(read), { errorCode, records, acquiredRecords: acquiredRecords.map(withAttempts) })
    nameLeader(read, errorCode)
  }
  for (const outcome of acknowledged) {
    partitionEntry(outcome).acknowledgeErrorCode = outcome.errorCode
    nameLeader(outcome, outcome.errorCode)
  }
  return {
    acquisitionLockTimeoutMs: shareSettings(broker, session.groupId).lockDurationMs,
    responses: Array.from(topics, ([topicId, partitions]) => ({ topicId, partitions: [...partitions.values()] })),
    nodeEndpoints: leaderEndpoints(broker, leaderIds, context)
  }
}
