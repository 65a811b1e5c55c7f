// Runs connectors without a broker: collects the records of a source, or passes records to a sink.

import type { SinkConnector, SinkRecord, SourceConnector, SourceRecord } from './connector.ts'
import type { ConnectObject } from './data/value.ts'
import { type Settings, withDefaults } from './settings.ts'

export interface ReadOptions {
  /** The number of records to wait for. */
  readonly records: number
  /** Offsets of an earlier run, by partition. */
  readonly offsets?: readonly { readonly partition: ConnectObject; readonly offset: ConnectObject }[]
  /** Stops waiting for records. */
  readonly signal?: AbortSignal
}

/** Returns the first records of a source, and stops it. */
export async function readFrom(
  source: SourceConnector,
  given: Settings,
  options: ReadOptions
): Promise<SourceRecord[]> {
  const settings = withDefaults(source.settings, given)
  source.check?.(settings)
  const stopped = new AbortController()
  const signal = options.signal === undefined ? stopped.signal : AbortSignal.any([options.signal, stopped.signal])
  const known = new Map((options.offsets ?? []).map(({ partition, offset }) => [JSON.stringify(partition), offset]))
  const records: SourceRecord[] = []
  const [task = settings] = (await source.tasks?.(settings, 1)) ?? []
  const context = {
    settings: withDefaults(source.settings, task),
    signal,
    offsetOf: async (partition: ConnectObject) => known.get(JSON.stringify(partition)),
    onCommitted: () => undefined,
    onDelivered: () => undefined,
    log: () => undefined
  }
  for await (const some of source.read(context)) {
    for (const record of Array.isArray(some) ? some : [some as SourceRecord]) {
      if (!record.isOffsetOnly) records.push(record)
    }
    if (records.length >= options.records || signal.aborted) break
  }
  stopped.abort()
  return records.slice(0, options.records)
}

export type GivenRecord = Partial<SinkRecord> & Pick<SinkRecord, 'value'>

/** Writes records to a sink, flushes and closes it. Returns the rejected records. */
export async function writeTo(
  sink: SinkConnector,
  given: Settings,
  records: readonly GivenRecord[]
): Promise<{ readonly record: SinkRecord; readonly error: Error }[]> {
  const settings = withDefaults(sink.settings, given)
  sink.check?.(settings)
  const rejected: { record: SinkRecord; error: Error }[] = []
  const [task = settings] = (await sink.tasks?.(settings, 1)) ?? []
  const opened = await sink.open({
    settings: withDefaults(sink.settings, task),
    signal: new AbortController().signal,
    reject: async (record, error) => {
      rejected.push({ record, error })
    },
    log: () => undefined
  })
  const whole = records.map(
    (record, offset): SinkRecord => ({
      topic: 'topic',
      partition: 0,
      offset,
      keySchema: null,
      key: null,
      valueSchema: null,
      timestamp: 0,
      headers: [],
      ...record
    })
  )
  try {
    await opened.write(whole)
    await opened.flush?.({ isFinal: true })
  } finally {
    await opened.close?.()
  }
  return rejected
}
