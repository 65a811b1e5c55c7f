// Finds the error codes in a response. Kafka counts each of them (ErrorsPerSec), and a success as the error NONE.
import { planMessage, type StructPlan } from './schema.ts'

/** Adds the error codes of a response to `counts`, by code. */
export type ErrorCodeCounter = (response: object, counts: Map<number, number>) => void

/** Counts the error codes in the responses of one message and version. */
export function errorCodeCounter(message: string, version: number): ErrorCodeCounter {
  const countFailures = createErrorCounter(planMessage(message, version, false))
  return (response, counts) => {
    const successes = countFailures?.(response, counts) ?? 0
    if (successes > 0) counts.set(0, (counts.get(0) ?? 0) + successes)
  }
}

/** Adds only failures to `counts`, and returns the number of successes, of which a response can have many thousands. */
type FailureCounter = (value: object, counts: Map<number, number>) => number

/** A struct without error codes at any depth has no counter, so that it costs nothing. */
function createErrorCounter({ fields }: StructPlan): FailureCounter | undefined {
  const present = fields.filter(({ isPresent }) => isPresent)
  const hasErrorCode = present.some(({ name }) => name === 'errorCode')
  const inner = present.flatMap(({ name, struct }) => {
    const count = struct === undefined ? undefined : createErrorCounter(struct)
    return count === undefined ? [] : [{ name, count }]
  })
  if (!hasErrorCode && inner.length === 0) return undefined
  return (response, counts) => {
    const values = response as Record<string, unknown>
    let successes = 0
    if (hasErrorCode) {
      const code = (values.errorCode as number | undefined) ?? 0
      if (code === 0) successes++
      else counts.set(code, (counts.get(code) ?? 0) + 1)
    }
    for (const { name, count } of inner) {
      const value = values[name]
      if (Array.isArray(value)) {
        for (const element of value) successes += count(element, counts)
      } else if (value !== undefined && value !== null) {
        successes += count(value, counts)
      }
    }
    return successes
  }
}
