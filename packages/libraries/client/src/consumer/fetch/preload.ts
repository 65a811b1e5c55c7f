// Preloads the data that deserializers need, such as schemas. The consumer awaits `load` before it delivers records, so
// applications need not know about it. If loading fails or times out, the records are delivered anyway, and
// `deserialize` reports the error.
import type { RecordHeader } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { timedOut } from '../../errors.ts'
import { endsWithin, unlessAborted } from '../../network/retry.ts'
import { keepRecords, type RecordRange } from '../consumer-records.ts'
import type { PollWait } from '../poll-wait.ts'
import { type ConsumerRecord, readSource } from '../record.ts'
import type { Deserializers } from './fetched-records.ts'

interface RawRecord {
  readonly rawKey: Buffer | null
  readonly rawValue: Buffer | null
  readonly headers?: readonly RecordHeader[]
}

type Any = Deserializers<unknown, unknown>

/** Records may need any number of schemas, so parallel loads are limited. */
const CONCURRENT_LOADS_MAX = 16
const RELOAD_MS_MAX = 30_000

/** undefined when nothing has to be loaded. The promise never rejects. */
export function preloadDeserializers(
  records: readonly RawRecord[],
  taken: readonly RecordRange[],
  getDeserializers: (topic: string) => Any
): Promise<void> | undefined {
  const loads = missing(records, taken, getDeserializers)
  const { value: first } = loads.next()
  return first === undefined ? undefined : settleAll(first, loads)
}

/** Before a retry, loads the schemas that previously failed to load. Never rejects. */
export async function reloadDeserializers(world: World, record: ConsumerRecord<unknown, unknown>): Promise<void> {
  await findLoadErrors(world, record)
}

/** Loads the record's schemas, and returns the errors. Returns undefined if nothing had to be loaded. */
export async function findLoadErrors(
  world: World,
  record: ConsumerRecord<unknown, unknown>,
  signal?: AbortSignal
): Promise<unknown[] | undefined> {
  const { key, value, topic } = readSource(record)
  const errors: unknown[] = []
  const onError = (error: unknown): void => void errors.push(error)
  const loads = [loadOne(key, record, 'key', topic, onError), loadOne(value, record, 'value', topic, onError)]
  if (loads.every((load) => load === undefined)) return undefined
  const isInTime = await endsWithin(world, unlessAborted(Promise.all(loads), signal), RELOAD_MS_MAX)
  return isInTime ? errors : [timedOut("The deserializer's load", RELOAD_MS_MAX)]
}

function* missing(
  records: readonly RawRecord[],
  taken: readonly RecordRange[],
  getDeserializers: (topic: string) => Any
): Generator<Promise<void>, undefined> {
  for (const { state, from, to } of taken) {
    const { key, value } = getDeserializers(state.topic)
    if (key?.load === undefined && value?.load === undefined) continue
    for (let at = from; at < to; at++) {
      const record = records[at]
      for (const load of [loadOne(key, record, 'key', state.topic), loadOne(value, record, 'value', state.topic)]) {
        if (load !== undefined) yield load
      }
    }
  }
}

function loadOne(
  deserializer: Any['key'],
  record: RawRecord,
  part: 'key' | 'value',
  topic: string,
  onError: (error: unknown) => void = () => {}
): Promise<void> | undefined {
  const bytes = part === 'key' ? record.rawKey : record.rawValue
  if (bytes === null) return undefined
  try {
    return deserializer
      ?.load?.(deserializer.withHeaders?.(bytes, record.headers ?? [], part) ?? bytes, topic, part)
      ?.catch(onError)
  } catch {
    return undefined
  }
}

async function settleAll(first: Promise<void>, loads: Iterable<Promise<void>>): Promise<void> {
  let waiting = [first]
  for (const load of loads) {
    waiting.push(load)
    if (waiting.length < CONCURRENT_LOADS_MAX) continue
    await Promise.all(waiting)
    waiting = []
  }
  await Promise.all(waiting)
}

/**
 * Waits until the data is loaded, the timeout expires or the poll has to end. It never rejects, because the records
 * were already taken.
 */
export async function untilLoaded(
  loading: Promise<void>,
  {
    world,
    wait,
    timeoutMs,
    signal,
    isClosed
  }: { world: World; wait: PollWait; timeoutMs: number; signal?: AbortSignal; isClosed: () => boolean }
): Promise<void> {
  if (signal?.aborted) return
  const { promise, resolve } = Promise.withResolvers<void>()
  const timer = world.timers.schedule(timeoutMs, resolve)
  const onAbort = (): void => resolve()
  signal?.addEventListener('abort', onAbort, { once: true })
  wait.onWake(() => {
    if (wait.isWokenUp || isClosed()) resolve()
  })
  void loading.then(resolve)
  await promise
  wait.onWake(undefined)
  signal?.removeEventListener('abort', onAbort)
  timer.cancel()
}

/**
 * Keeps the records out of commits while they wait. Removes those that may no longer be delivered, after a seek, a
 * pause or the end of the poll, and returns the ranges of the others.
 */
export async function holdUntilLoaded(
  loading: Promise<void>,
  records: { readonly offset: number; readonly leaderEpoch: number | undefined }[],
  taken: readonly RecordRange[],
  waiting: Parameters<typeof untilLoaded>[1]
): Promise<RecordRange[]> {
  for (const { state, from } of taken)
    state.loadingFrom ??= { offset: records[from].offset, epoch: records[from].leaderEpoch ?? -1 }
  await untilLoaded(loading, waiting)
  const isEnded = waiting.signal?.aborted || waiting.wait.isWokenUp || waiting.isClosed()
  for (const { state } of taken) {
    if (isEnded || !state.canDeliver) state.dropFetched()
  }
  const kept = keepRecords(records, taken, (_, state) => state.loadingFrom !== undefined)
  for (const { state } of taken) state.loadingFrom = undefined
  return kept
}
