// What the service must produce from its orders, and the comparison with what it has produced. The functions are pure.
import type { Part } from './parts.ts'

export interface Order {
  readonly id: number
  readonly customer: string
  readonly product: string
  readonly cents: number
  readonly timeMs: number
}

/** A row of the table `orders`. `writer` is the instance that has placed it. */
export interface PlacedOrder extends Order {
  readonly writer: string
}

export interface Entry {
  readonly key: string
  readonly value: string
}

/** A row of the table `results`. */
export interface Result extends Entry {
  readonly instance: string
  readonly at: Date
}

/** What has happened in the run, and can excuse a repetition. */
export interface Events {
  readonly restarts: readonly { readonly fromMs: number; readonly toMs: number }[]
  /** These have stopped for lack of an upgrade step. */
  readonly failedInstances: readonly string[]
}

/** A job that has finished this shortly before a node stops may not be acknowledged yet. */
const ACKNOWLEDGEMENT_MS = 3000

/** Each order advances the event time by one step, and takes about as long. */
export const TIMES = { stepMs: 100, windowMs: 2000, graceMs: 5000 }

interface Rule {
  /** The parts that an order passes on its way to the output. The last one notes the results. */
  readonly path: readonly Part[]
  /** The entries of one key are in the order in which they must arrive. */
  expect(orders: readonly PlacedOrder[]): Entry[]
}

const forEachOrder =
  (toEntry: (order: PlacedOrder) => [key: unknown, ...values: unknown[]]): Rule['expect'] =>
  (orders) =>
    orders.map(toEntry).flatMap(([key, ...values]) => values.map((value) => ({ key: `${key}`, value: `${value}` })))

export const OUTPUTS = {
  clicks: {
    path: ['shop', 'tracker'],
    expect: forEachOrder(({ id, writer, customer }) => [`${writer} ${customer}`, id])
  },
  invoices: {
    path: ['shop', 'billing'],
    expect: forEachOrder(({ id, customer, cents }) => [customer, `${id} ${cents}`])
  },
  jobs: {
    path: ['shop', 'worker'],
    expect: forEachOrder(({ id, customer, cents }) => [
      id,
      `${cents} ${id % 4 === 1 ? 5 : undefined} ${id % 4 === 2 ? customer : undefined}`
    ])
  },
  receipts: {
    path: ['shop', 'worker', 'reports', 'audit'],
    expect: forEachOrder(({ id, customer, cents }) => [id, `${customer} ${cents}`])
  },
  totals: { path: ['shop', 'reports', 'audit'], expect: sumClosedWindows },
  changes: {
    path: ['shop', 'worker', 'connect', 'audit'],
    expect: forEachOrder(({ id, cents }) => [id, `c ${cents} open`, `u ${cents} paid`])
  }
} as const satisfies Record<string, Rule>

export type Output = keyof typeof OUTPUTS

/** Returns the event time that closes the window. */
const closingTimeMs = (startMs: number): number => startMs + TIMES.windowMs + TIMES.graceMs

function sumClosedWindows(orders: readonly Order[]): Entry[] {
  const endMs = orders.at(-1)?.timeMs ?? 0
  const sums = new Map<string, number>()
  for (const { product, cents, timeMs } of orders) {
    const startMs = timeMs - (timeMs % TIMES.windowMs)
    const key = `${product} ${startMs}`
    if (closingTimeMs(startMs) <= endMs) sums.set(key, (sums.get(key) ?? 0) + cents)
  }
  return Array.from(sums, ([key, sum]) => ({ key, value: String(sum) }))
}

/**
 * Every record must arrive once, with two exceptions. A job may run again if a node has restarted before its
 * acknowledgement. An instance that lacks a step may handle one record before it stops, and that record is repeated.
 */
export function compareOutput(
  output: Output,
  { expected, results }: { expected: readonly Entry[]; results: readonly Result[] },
  { restarts, failedInstances }: Events
): string[] {
  const isNearRestart = (atMs: number): boolean =>
    restarts.some(({ fromMs, toMs }) => atMs >= fromMs - ACKNOWLEDGEMENT_MS && atMs <= toMs)
  const mayRepeat = ({ instance, at }: Result): boolean =>
    failedInstances.includes(instance) || (output === 'jobs' && isNearRestart(at.getTime()))
  const lateStops = failedInstances.flatMap((name) => {
    const count = results.filter(({ instance }) => instance === name).length
    return count > 1 ? `${name} has stopped only after ${count} records` : []
  })
  return [...lateStops, ...findDifferences(expected, results, mayRepeat)]
}

/** Returns a line for each key whose results are missing, repeated, changed, unexpected or out of order. */
export function findDifferences<Found extends Entry>(
  expected: readonly Entry[],
  results: readonly Found[],
  mayRepeat: (result: Found) => boolean = () => false
): string[] {
  const [wanted, found] = [Map.groupBy(expected, ({ key }) => key), Map.groupBy(results, ({ key }) => key)]
  return [...new Set([...wanted.keys(), ...found.keys()])].flatMap((key) => {
    const values = wanted.get(key)?.map(({ value }) => value) ?? []
    const actual = (found.get(key) ?? [])
      .filter((result, at, all) => !(mayRepeat(result) && all[at + 1]?.value === result.value))
      .map(({ value }) => value)

    const at = [...values, undefined].findIndex((value, index) => value !== actual[index])
    if (at < 0) return []
    const [is, shouldBe] = [actual[at], values[at]].map((value) => (value === undefined ? 'nothing' : `"${value}"`))
    return `key "${key}", result ${at + 1}: expected ${shouldBe}, but found ${is}`
  })
}
