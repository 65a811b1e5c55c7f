// The error classes of kafkajs, and the conversion from native client errors.
import { isError } from '@odradek/base'
import { KafkaError, PartialFailureError } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'

interface Like {
  readonly message?: string
  readonly retriable?: boolean
  readonly type?: string
  readonly code?: number | string
  readonly stack?: string
}

type Reason = Error | string

const reasonText = (reason: Reason): string => (typeof reason === 'string' ? reason : reason.message)
const reasonFields = (reason: Reason): Like => (typeof reason === 'string' ? {} : (reason as Like))

export interface KafkaJSErrorMetadata {
  retriable?: boolean
  cause?: unknown
}

export class KafkaJSError extends Error {
  override name = 'KafkaJSError'
  readonly retriable: boolean
  readonly helpUrl?: string
  override readonly cause?: Error

  constructor(reason: Reason, { retriable = true, cause }: KafkaJSErrorMetadata = {}) {
    super(reasonText(reason))
    this.retriable = retriable
    if (isError(cause)) this.cause = cause
  }
}

export class KafkaJSNonRetriableError extends KafkaJSError {
  override name = 'KafkaJSNonRetriableError'
  constructor(reason: Reason, { cause }: KafkaJSErrorMetadata = {}) {
    super(reason, { retriable: false, cause })
  }
}

/** An error from a broker. `type` is Kafka's name for the error, and `code` is its number. */
export class KafkaJSProtocolError extends KafkaJSError {
  override name = 'KafkaJSProtocolError'
  readonly type: string
  readonly code: number
  constructor(reason: Reason, { retriable = reasonFields(reason).retriable }: { retriable?: boolean } = {}) {
    super(reason, { retriable })
    this.type = reasonFields(reason).type ?? ''
    this.code = Number(reasonFields(reason).code ?? -1)
  }
}

export class KafkaJSAggregateError extends Error {
  override name = 'KafkaJSAggregateError'
  readonly errors: readonly (Error | string)[]
  constructor(reason: Reason, errors: readonly (Error | string)[]) {
    super(reasonText(reason))
    this.errors = errors
  }
}

export class KafkaJSOffsetOutOfRange extends KafkaJSProtocolError {
  override name = 'KafkaJSOffsetOutOfRange'
  readonly topic: string
  readonly partition: number
  constructor(reason: Reason, { topic = '', partition = -1 }: { topic?: string; partition?: number } = {}) {
    super(reason)
    this.topic = topic
    this.partition = partition
  }
}

export class KafkaJSAlterPartitionReassignmentsError extends KafkaJSProtocolError {
  override name = 'KafkaJSAlterPartitionReassignmentsError'
  readonly topic?: string
  readonly partition?: number
  constructor(reason: Reason, topic?: string, partition?: number) {
    super(reason)
    this.topic = topic
    this.partition = partition
  }
}

export class KafkaJSCreateTopicError extends KafkaJSProtocolError {
  override name = 'KafkaJSCreateTopicError'
  readonly topic: string
  constructor(reason: Reason, topic: string) {
    super(reason)
    this.topic = topic
  }
}

export class KafkaJSNumberOfRetriesExceeded extends KafkaJSNonRetriableError {
  override name = 'KafkaJSNumberOfRetriesExceeded'
  readonly retryCount: number
  readonly retryTime: number
  constructor(reason: Reason, { retryCount, retryTime }: { retryCount: number; retryTime: number }) {
    super(reason, { cause: reason })
    this.stack = `${this.name}\n  Caused by: ${reasonFields(reason).stack}`
    this.retryCount = retryCount
    this.retryTime = retryTime
  }
}

export class KafkaJSConnectionError extends KafkaJSError {
  override name = 'KafkaJSConnectionError'
  readonly broker: string
  readonly code?: string
  constructor(reason: Reason, { broker = '', code }: { broker?: string; code?: string } = {}) {
    super(reason)
    this.broker = broker
    this.code = code
  }
}

export interface KafkaJSRequestTimeoutErrorMetadata {
  broker: string
  clientId: string
  correlationId: number
  createdAt: number
  sentAt: number
  pendingDuration: number
}

export class KafkaJSRequestTimeoutError extends KafkaJSError {
  override name = 'KafkaJSRequestTimeoutError'
  readonly broker: string
  readonly correlationId: number
  readonly createdAt: number
  readonly sentAt: number
  readonly pendingDuration: number
  constructor(reason: Reason, metadata: Partial<KafkaJSRequestTimeoutErrorMetadata> = {}) {
    super(reason)
    this.broker = metadata.broker ?? ''
    this.correlationId = metadata.correlationId ?? -1
    this.createdAt = metadata.createdAt ?? 0
    this.sentAt = metadata.sentAt ?? 0
    this.pendingDuration = metadata.pendingDuration ?? 0
  }
}

export class KafkaJSMetadataNotLoaded extends KafkaJSError {
  override name = 'KafkaJSMetadataNotLoaded'
}

export class KafkaJSTopicMetadataNotLoaded extends KafkaJSMetadataNotLoaded {
  override name = 'KafkaJSTopicMetadataNotLoaded'
  readonly topic: string
  constructor(reason: Reason, { topic = '' }: { topic?: string } = {}) {
    super(reason)
    this.topic = topic
  }
}

export class KafkaJSStaleTopicMetadataAssignment extends KafkaJSError {
  override name = 'KafkaJSStaleTopicMetadataAssignment'
  readonly topic: string
  readonly unknownPartitions: unknown
  constructor(reason: Reason, { topic = '', unknownPartitions }: { topic?: string; unknownPartitions?: unknown } = {}) {
    super(reason)
    this.topic = topic
    this.unknownPartitions = unknownPartitions
  }
}

export class KafkaJSServerDoesNotSupportApiKey extends KafkaJSNonRetriableError {
  override name = 'KafkaJSServerDoesNotSupportApiKey'
  readonly apiKey: number
  readonly apiName: string
  constructor(reason: Reason, { apiKey = -1, apiName = '' }: { apiKey?: number; apiName?: string } = {}) {
    super(reason)
    this.apiKey = apiKey
    this.apiName = apiName
  }
}

export class KafkaJSBrokerNotFound extends KafkaJSError {
  override name = 'KafkaJSBrokerNotFound'
}

export class KafkaJSPartialMessageError extends KafkaJSNonRetriableError {
  override name = 'KafkaJSPartialMessageError'
}

export class KafkaJSSASLAuthenticationError extends KafkaJSNonRetriableError {
  override name = 'KafkaJSSASLAuthenticationError'
}

export class KafkaJSGroupCoordinatorNotFound extends KafkaJSNonRetriableError {
  override name = 'KafkaJSGroupCoordinatorNotFound'
}

export class KafkaJSNotImplemented extends KafkaJSNonRetriableError {
  override name = 'KafkaJSNotImplemented'
}

export class KafkaJSTimeout extends KafkaJSNonRetriableError {
  override name = 'KafkaJSTimeout'
}

export class KafkaJSLockTimeout extends KafkaJSTimeout {
  override name = 'KafkaJSLockTimeout'
}

export class KafkaJSUnsupportedMagicByteInMessageSet extends KafkaJSNonRetriableError {
  override name = 'KafkaJSUnsupportedMagicByteInMessageSet'
}

export class KafkaJSConnectionClosedError extends KafkaJSConnectionError {
  override name = 'KafkaJSConnectionClosedError'
  readonly host?: string
  readonly port?: number
  constructor(reason: Reason, { host, port }: { host?: string; port?: number } = {}) {
    super(reason, { broker: `${host}:${port}` })
    this.host = host
    this.port = port
  }
}

export class KafkaJSNoBrokerAvailableError extends KafkaJSError {
  override name = 'KafkaJSNoBrokerAvailableError'
  constructor() {
    super('No broker is available')
  }
}

export class KafkaJSMemberIdRequired extends KafkaJSProtocolError {
  override name = 'KafkaJSMemberIdRequired'
  readonly memberId?: string
  constructor(reason: Reason, { memberId }: { memberId?: string } = {}) {
    super(reason)
    this.memberId = memberId
  }
}

export class KafkaJSInvariantViolation extends KafkaJSNonRetriableError {
  override name = 'KafkaJSInvariantViolation'
}

// As in kafkajs, these three have the names of their base classes.
export class KafkaJSInvalidVarIntError extends KafkaJSNonRetriableError {}
export class KafkaJSInvalidLongError extends KafkaJSNonRetriableError {}
export class KafkaJSFetcherRebalanceError extends Error {}

export interface DeleteGroupsResult {
  groupId: string
  errorCode?: number
  error?: KafkaJSProtocolError
}

export class KafkaJSDeleteGroupsError extends KafkaJSError {
  override name = 'KafkaJSDeleteGroupsError'
  readonly groups: DeleteGroupsResult[]
  constructor(reason: Reason, groups: DeleteGroupsResult[] = []) {
    super(reason)
    this.groups = groups
  }
}

export interface KafkaJSDeleteTopicRecordsErrorTopic {
  topic: string
  partitions: { partition: number; offset: string; error: KafkaJSError }[]
}

export class KafkaJSDeleteTopicRecordsError extends KafkaJSError {
  override name = 'KafkaJSDeleteTopicRecordsError'
  readonly partitions: KafkaJSDeleteTopicRecordsErrorTopic['partitions']
  constructor({ topic, partitions }: KafkaJSDeleteTopicRecordsErrorTopic) {
    // The error is retriable only when the errors of all partitions are.
    super(
      `Error while deleting records of topic ${topic}: ${partitions.map(({ error }) => error.message).join('; ')}`,
      {
        retriable: partitions.every(({ error }) => error.retriable)
      }
    )
    this.partitions = partitions
  }
}

const authenticationErrors = new Set(['SASL_AUTHENTICATION_FAILED', 'SASL_LOGIN_FAILED', 'UNSUPPORTED_SASL_MECHANISM'])

/** Errors for which kafkajs uses older names than Kafka. */
const olderNames: Readonly<Record<string, string>> = {
  UNKNOWN_SERVER_ERROR: 'UNKNOWN',
  NOT_LEADER_OR_FOLLOWER: 'NOT_LEADER_FOR_PARTITION',
  COORDINATOR_LOAD_IN_PROGRESS: 'GROUP_LOAD_IN_PROGRESS',
  COORDINATOR_NOT_AVAILABLE: 'GROUP_COORDINATOR_NOT_AVAILABLE',
  NOT_COORDINATOR: 'NOT_COORDINATOR_FOR_GROUP'
}

/** Maps errors to those that brokers return for the older request versions that kafkajs sends. */
const olderErrors: Readonly<Record<string, readonly [string, number]>> = {
  PRODUCER_FENCED: ['INVALID_PRODUCER_EPOCH', ErrorCode.INVALID_PRODUCER_EPOCH],
  TRANSACTION_ABORTABLE: ['INVALID_TXN_STATE', ErrorCode.INVALID_TXN_STATE],
  UNKNOWN_TOPIC_ID: ['UNKNOWN_TOPIC_OR_PARTITION', ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
}

export function protocolError(error: KafkaError): KafkaJSProtocolError {
  const { message, retriable } = error
  const [code, errorCode] = olderErrors[error.code] ?? [error.code, error.errorCode]
  return new KafkaJSProtocolError(
    Object.assign(new Error(message), { type: olderNames[code] ?? code, code: errorCode, retriable })
  )
}

/** Converts an error of the native client to one of kafkajs; other errors remain unchanged. */
export function toKafkaJSError(error: unknown): Error {
  if (error instanceof PartialFailureError) {
    const [first] = error.errors.values()
    // Per-item errors come from brokers. Elsewhere, INVALID_CONFIG means that the native client has rejected an
    // argument.
    return first.code === 'INVALID_CONFIG' ? protocolError(first) : toKafkaJSError(first)
  }
  if (!(error instanceof KafkaError)) return isError(error) ? error : new KafkaJSError(String(error))
  const { code, message, cause } = error
  if (authenticationErrors.has(code)) return new KafkaJSSASLAuthenticationError(message, { cause: error })
  // A call that timed out because one of its steps did has the cause of that step.
  if (
    code === 'REQUEST_TIMED_OUT' &&
    cause instanceof KafkaError &&
    cause.code === code &&
    cause.cause instanceof KafkaError
  )
    return toKafkaJSError(cause)
  if (code === 'REQUEST_TIMED_OUT' && cause instanceof KafkaError)
    return new KafkaJSNumberOfRetriesExceeded(toKafkaJSError(cause), { retryCount: 0, retryTime: 0 })
  if (code === 'REQUEST_TIMED_OUT') return new KafkaJSRequestTimeoutError(message)
  if (code === 'NETWORK_EXCEPTION' || code === 'BROKER_NOT_AVAILABLE') {
    // Foreign text: an error without a cause may still quote Node's message, such as "read ECONNRESET".
    return new KafkaJSConnectionError(message, { code: findSystemCode(cause) ?? /\bE[A-Z]{4,}\b/.exec(message)?.[0] })
  }
  if (code === 'INVALID_CONFIG' || (error.errorCode < 0 && (code !== 'UNKNOWN_SERVER_ERROR' || cause !== undefined)))
    return error.retriable
      ? new KafkaJSError(message, { cause: error })
      : new KafkaJSNonRetriableError(message, { cause: error })
  return protocolError(error)
}

/** The code of the socket or DNS error among the causes, such as ECONNREFUSED. */
function findSystemCode(error: unknown, depthMax = 8): string | undefined {
  if (!isError(error) || depthMax === 0) return undefined
  const code = 'code' in error ? String(error.code) : ''
  return /^E(AI_)?[A-Z]{4,}$/.test(code) ? code : findSystemCode(error.cause, depthMax - 1)
}

export async function translated<T>(work: PromiseLike<T> | (() => PromiseLike<T>)): Promise<T> {
  try {
    return await (typeof work === 'function' ? work() : work)
  } catch (error) {
    throw toKafkaJSError(error)
  }
}
