// Decides the `outcome` of a failed admin write. Invariant: a write is reported as not done only if each attempt was
// either never passed to a connection, or refused with an error that brokers return before they change anything.
import { ErrorCode, type Input, type MessageCodec } from '@odradek/protocol'
import { KafkaError, withOutcome, writeError } from '../errors.ts'
import type { Cluster, RequestOptions, Target } from '../network/cluster.ts'

type Body<Q> = Input<Q> | ((version: number) => Input<Q>)

/** A broker can return these after it has appended the change, which a new leader may still commit. */
const inconclusiveErrors: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_SERVER_ERROR,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NETWORK_EXCEPTION,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.NOT_CONTROLLER,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.CONCURRENT_TRANSACTIONS
])

export function isRefusal(result: unknown): boolean {
  return result instanceof KafkaError && !inconclusiveErrors.has(result.errorCode)
}

/** The cluster builds a request's body when it has a connection, immediately before it sends the request. */
export function notifyOnSend<Q>(body: Body<Q>, onSend: () => void): (version: number) => Input<Q> {
  return (version) => {
    const input = body instanceof Function ? body(version) : body
    onSend()
    return input
  }
}

export function toWriteError(error: KafkaError, mayBeApplied: boolean): KafkaError {
  return withOutcome(error, mayBeApplied ? 'unknown' : 'not-done')
}

/** Throws the failure of a whole call. The reason of the caller's signal stays unchanged. */
export function failWrite(error: unknown, mayBeApplied: boolean, signal: AbortSignal | undefined): never {
  throw writeError(error, mayBeApplied ? 'unknown' : 'not-done', signal)
}

/** A write that consists of one request and its retries. */
export class SingleWrite {
  readonly #cluster: Cluster
  /** The attempts that were sent and not refused. */
  #attemptCount = 0

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  call<Q, R>(
    target: Target,
    request: MessageCodec<Q>,
    response: MessageCodec<R>,
    body: Body<Q>,
    options: RequestOptions<R>
  ): Promise<R> {
    const counted = notifyOnSend<Q>(body, () => this.#attemptCount++)
    const findError = (reply: R): KafkaError | undefined => {
      const error = options.findError?.(reply)
      if (isRefusal(error)) this.#attemptCount--
      return error
    }
    return this.#cluster
      .call(target, request, response, counted, { ...options, findError })
      .catch((error) => failWrite(error, this.#attemptCount > 0, options.signal))
  }

  /** Adds the outcome to the error of one item in the response that `call` has returned. */
  toItemError(error: KafkaError): KafkaError {
    return toWriteError(error, this.#attemptCount > 1 || !isRefusal(error))
  }
}
