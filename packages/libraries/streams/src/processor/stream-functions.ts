// Stateless stream processors, which transform, split or drop a record. Their user functions may return anything that
// `await` accepts, and the task then preserves the record's position in the output (agenda.ts).
import { isThenable, requireSynchronous } from '../errors.ts'
import type { Change, StreamRecord } from './record.ts'
import { taskContext } from './table.ts'
import type { NodeSupplier, ProcessorContext, StreamFunction, TaskContext } from './types.ts'

type Forwarder<K, V, T> = (context: TaskContext, record: StreamRecord<K, V>, result: T) => void

/**
 * The node whose user function is on the stack, for `currentSignal()`. The signal is not passed as a third argument,
 * because that argument would also reach optional parameters and variadic functions such as `console.log`.
 */
let currentContext: TaskContext | undefined

/**
 * Returns the AbortSignal of the running stream function. Call it before the function's first `await`. The signal
 * aborts when the task fails, is lost, or is closed without waiting.
 */
export function currentSignal(): AbortSignal {
  if (currentContext !== undefined) return currentContext.signal
  throw new TypeError(
    'currentSignal() can only be called in a stream function, before its first await. Processors have context.signal'
  )
}

/** `call` runs for each record, and `forward` gets its result. */
function eachRecord<K, V, T>(
  call: StreamFunction<K, V, T>,
  isPerKey: boolean,
  forward: Forwarder<K, V, T>
): NodeSupplier {
  return {
    traits: { role: 'function', isPerKey },
    get() {
      let context: TaskContext
      return {
        init(given) {
          context = taskContext(given)
        },
        process(given) {
          const record = given as StreamRecord<K, V>
          const outer = currentContext
          let result: T | PromiseLike<T>
          currentContext = context
          try {
            result = call(record.key, record.value)
          } finally {
            currentContext = outer
          }
          if (!isThenable(result)) forward(context, record, result)
          else forwardSettled(context, record, result as PromiseLike<T>, forward)
        }
      }
    }
  }
}

/** A separate function, because a closure in `process` would cost an allocation for every record. */
function forwardSettled<K, V, T>(
  context: TaskContext,
  record: StreamRecord<K, V>,
  result: PromiseLike<T>,
  forward: Forwarder<K, V, T>
): void {
  context.await(result, record.key, (settled) => forward(context, record, settled))
}

/** A processor that calls no user function, and keeps the key. */
function passThroughOperator(process: (context: ProcessorContext, record: StreamRecord) => void): NodeSupplier {
  return {
    traits: { role: 'operator', isPerKey: true },
    get() {
      let context: ProcessorContext
      return {
        init(given) {
          context = given
        },
        process: (record) => process(context, record)
      }
    }
  }
}

export function passThrough(): NodeSupplier {
  return passThroughOperator((context, record) => context.forward(record))
}

export function dropNullKeys(isWanted: () => boolean): NodeSupplier {
  return passThroughOperator((context, record) => {
    if (record.key !== null || !isWanted()) context.forward(record)
  })
}

export function changesToValues(tombstones: 'keep' | 'drop'): NodeSupplier {
  return passThroughOperator((context, record) => {
    const { newValue } = record.value as Change<unknown>
    if (tombstones === 'keep' || (newValue !== null && newValue !== undefined))
      context.forward(record.withValue(newValue))
  })
}

/** Keeps the records for which `predicate` returns `keeps`. */
export function filterStream<K, V>(predicate: StreamFunction<K, V, boolean>, keeps: boolean): NodeSupplier {
  return eachRecord(predicate, true, (context, record, result) => {
    if (Boolean(result) === keeps) context.forward(record)
  })
}

export function mapStream<K, V, KOut, VOut>(mapper: StreamFunction<K, V, readonly [KOut, VOut]>): NodeSupplier {
  return eachRecord(mapper, false, (context, record, pair) => context.forward(withPair(record, pair)))
}

export function flatMapStream<K, V, KOut, VOut>(
  mapper: StreamFunction<K, V, Iterable<readonly [KOut, VOut]>>
): NodeSupplier {
  return eachRecord(mapper, false, (context, record, pairs) =>
    context.forEach(pairs, (pair) => context.forward(withPair(record, pair)), record.key)
  )
}

export function selectKeyStream<K, V, KOut>(mapper: StreamFunction<K, V, KOut>): NodeSupplier {
  return eachRecord(mapper, false, (context, record, key) => context.forward(record.withKey(key)))
}

export function mapValuesStream<K, V, VOut>(mapper: StreamFunction<K, V, VOut>): NodeSupplier {
  return eachRecord(mapper, true, (context, record, value) => context.forward(record.withValue(value)))
}

export function flatMapValuesStream<K, V, VOut>(mapper: StreamFunction<K, V, Iterable<VOut>>): NodeSupplier {
  return eachRecord(mapper, true, (context, record, values) =>
    context.forEach(values, (value) => context.forward(record.withValue(requireSynchronous(value, PARTS))), record.key)
  )
}

export function forEachRecord<K, V>(action: StreamFunction<K, V, unknown>, goesOn: boolean): NodeSupplier {
  return eachRecord(action, true, (context, record) => {
    if (goesOn) context.forward(record)
  })
}

/**
 * Forwards to the child of the first matching predicate, or to the default child, which is the last one, when none
 * matches.
 */
export function branchStream<K, V>(
  predicates: readonly ((key: K, value: V) => boolean)[],
  children: readonly string[]
): NodeSupplier {
  return eachRecord(
    (key: K, value: V) => predicates.findIndex((predicate) => requireSynchronous(predicate(key, value))),
    true,
    (context, record, at) => {
      if (at >= 0) context.forward(record, children[at])
      else if (children.length > predicates.length) context.forward(record, children[predicates.length])
    }
  )
}

const PARTS = 'the keys and values inside a result'

function withPair(record: StreamRecord, pair: readonly [unknown, unknown]): StreamRecord {
  const [key, value] = requireSynchronous(pair, PARTS)
  return record.withKey(requireSynchronous(key, PARTS)).withValue(requireSynchronous(value, PARTS))
}
