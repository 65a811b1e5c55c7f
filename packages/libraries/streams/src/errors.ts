// The errors of this package for invalid topologies and failing user functions. Codes are in docs/reference/errors.md.
import { errorText, OdradekError } from '@odradek/base'

/** The topology is invalid. In Apache Kafka: TopologyException. */
export function topologyInvalid(message: string): OdradekError {
  return new OdradekError('TOPOLOGY_INVALID', message)
}

/** A store does not support the operation, or the processor is not connected to it. */
export function storeUnavailable(message: string): OdradekError {
  return new OdradekError('STORE_UNAVAILABLE', message)
}

/** A function or serde of the application failed on a record. */
export function processingFailed(message: string, cause?: unknown): OdradekError {
  return new OdradekError('PROCESSING_FAILED', message, { cause })
}

/**
 * Matches anything that `await` accepts, including a promise from another realm or a database library's query object.
 */
export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return (
    ((typeof value === 'object' && value !== null) || typeof value === 'function') &&
    typeof (value as Partial<PromiseLike<unknown>>).then === 'function'
  )
}

/** Only handles real promises, because calling `then` on a lazy query object would start the query. */
export function ignoreRejection(thenable: PromiseLike<unknown>): void {
  if (Object.prototype.toString.call(thenable) === '[object Promise]') thenable.then(undefined, () => {})
}

/**
 * Throws if a function that must be synchronous has returned a promise, which would otherwise be serialized as `{}` or
 * count as true. `caller` describes that function in the error message.
 */
export function requireSynchronous<T>(result: T, caller = 'functions of tables, joins, aggregations and branches'): T {
  if (!isThenable(result)) return result
  ignoreRejection(result)
  throw new TypeError(`${caller} cannot be async: do that work in mapValues of a stream`)
}

export { errorText as messageOf }
