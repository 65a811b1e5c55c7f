// Stream-table joins. Each record looks up its own key in a table, or a key derived from the record in a global table.
import { requireSynchronous } from '../../errors.ts'
import type { StoreBuilder } from '../../state/state-store.ts'
import type { TimeOrderedBuffer } from '../../state/time-ordered-buffer.ts'
import { type RecordBytes, type RecordContext, StreamRecord } from '../record.ts'
import { type TableReader, type TableView, taskContext } from '../table.ts'
import type { ProcessorSupplier, TaskContext } from '../types.ts'

/** `mappedKey` is the key that was looked up in the global table (KIP-1340). */
export type GlobalJoiner<VLeft, VRight, VOut, K = unknown, KMapped = unknown> = (
  left: VLeft,
  right: VRight,
  key: K,
  mappedKey: KMapped
) => VOut

export interface StreamTableJoinOptions {
  readonly view: TableView<unknown, unknown>
  readonly joiner: GlobalJoiner<unknown, unknown, unknown>
  /** Default: the key of the record. */
  readonly keyOf?: (key: unknown, value: unknown) => unknown
  /** Records without a match are forwarded too. */
  readonly isLeft: boolean
  /** Buffers records for the grace period, so that the table can catch up. */
  readonly buffer?: StoreBuilder<TimeOrderedBuffer<unknown, unknown>>
  readonly graceMs?: number
}

export function joinWithTable({
  view,
  joiner,
  keyOf,
  isLeft,
  buffer,
  graceMs = 0
}: StreamTableJoinOptions): ProcessorSupplier {
  const get = () => {
    let context: TaskContext
    let reader: TableReader<unknown, unknown>
    let waiting: TimeOrderedBuffer<unknown, unknown> | undefined
    let streamTime = -1

    const join = (record: StreamRecord, other: unknown): void => {
      const { key, value, timestamp } = record
      const found =
        other === null ? undefined : reader.isVersioned ? reader.getAsOf(other, timestamp) : reader.get(other)
      if (isLeft || found !== undefined)
        context.forward(record.withValue(requireSynchronous(joiner(value, found?.value ?? null, key, keyOf && other))))
    }

    const joinDelayed = (key: unknown, value: unknown, from: RecordContext, bytes: RecordBytes): void =>
      context.asRecord(from, bytes, () => join(new StreamRecord(key, value, from.timestamp, from.headers), key))
    // The table's history expires by the watermark, so a record must not wait for the next one of its stream.
    const closeTime = (): number => (Number.isFinite(context.watermark) ? context.watermark : streamTime) - graceMs
    const release = (): void => {
      if (waiting !== undefined) context.runLoop(waiting.takeUntil(closeTime(), joinDelayed))
    }
    // The table accepts no more updates for earlier records, and is about to drop the versions that they need.
    const beforeHistoryExpires = (historyStart: number): void => {
      streamTime = Math.max(streamTime, historyStart - 1 + graceMs)
      release()
    }

    return {
      init(given: TaskContext) {
        context = taskContext(given) as TaskContext
        reader = view.open(context)
        if (buffer !== undefined) waiting = given.getStateStore(buffer.name)
      },
      process(record: StreamRecord) {
        const { key, value, timestamp } = record
        const other = keyOf === undefined || value === null ? key : (requireSynchronous(keyOf(key, value)) ?? null)
        if (value === null || (other === null && !isLeft))
          return context.dropped('it has no key to join by, or no value')

        streamTime = Math.max(streamTime, timestamp)
        if (waiting === undefined || key === null || timestamp < closeTime()) return join(record, other)
        waiting.put(timestamp, record, context.record)
        release()
      },
      advanceTime(time: number) {
        streamTime = Math.max(streamTime, time)
        release()
      },
      ...(buffer !== undefined && { beforeHistoryExpires })
    }
  }
  return { get, stores: () => (buffer === undefined ? [] : [buffer]) } as ProcessorSupplier
}
