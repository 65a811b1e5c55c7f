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

/** Anything that `await` waits for: also a promise of another realm, or the query of a database library. */
export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return (
    ((typeof value === 'object' && value !== null) || typeof value === 'function') &&
    typeof (value as Partial<PromiseLike<unknown>>).then === 'function'
  )
}

/** The `then` of a query would start it, so only real promises are touched. */
export function ignoreRejection(thenable: PromiseLike<unknown>): void {
  if (Object.prototype.toString.call(thenable) === '[object Promise]') thenable.then(undefined, () => {})
}

/** A promise would be written as `{}`, and would count as true. `caller` names the function that has returned it. */
export function requireSettled<T>(result: T, caller = 'functions of tables, joins, aggregations and branches'): T {
  if (!isThenable(result)) return result
  ignoreRejection(result)
  throw new TypeError(`${caller} cannot be async: do that work in mapValues of a stream`)
}

export { errorText as messageOf }
