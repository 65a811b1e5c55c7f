// Runs the source without a worker, so that a test decides when records are taken and which offset is stored.
import assert from 'node:assert/strict'
import type { ConnectObject, SinkConnector, SourceConnector, SourceRecord } from '@odradek/connect'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import { createNodeWorld } from '@odradek/world/node'

const connectors = ownConnectors(createNodeWorld(), '1')
export const source = connectors.find(({ name }) => name === 'odradek.PostgresSource') as SourceConnector
export const sink = connectors.find(({ name }) => name === 'odradek.PostgresSink') as SinkConnector

export type Event = { op: string; before: ConnectObject | null; after: ConnectObject | null; source: ConnectObject }

export const eventOf = ({ value }: Pick<SourceRecord, 'value'>): Event => value as Event
const valuesOf = (row: unknown): string => (row === null ? '-' : Object.values(row as object).join('|'))

/** The operation, the key, the old row and the new row. */
export function summary(record: SourceRecord): string {
  if (record.value === null) return `tombstone ${valuesOf(record.key)}`
  const { op, before, after } = eventOf(record)
  return [op, ...[record.key, before, after].map(valuesOf)].join(' ')
}

export class Reader implements AsyncDisposable {
  readonly warnings: string[] = []
  /** The offset of the last record that was taken. */
  offset: ConnectObject | undefined
  readonly #abort = new AbortController()
  readonly #limit = setTimeout(() => this.#abort.abort(), 120_000)
  readonly #batches: AsyncIterator<SourceRecord | readonly SourceRecord[]>
  #records: SourceRecord[] = []
  #onCommitted: (partition: ConnectObject, offset: ConnectObject) => void = () => undefined

  constructor(settings: Record<string, string>, offset?: ConnectObject, isExactlyOnce = true) {
    this.offset = offset
    const batches = source.read({
      settings,
      isExactlyOnce,
      signal: this.#abort.signal,
      offsetOf: async () => offset,
      onCommitted: (listener) => {
        this.#onCommitted = listener
      },
      onDelivered: () => undefined,
      log: (message, level) => level === 'WARN' && this.warnings.push(message)
    })
    this.#batches = batches[Symbol.asyncIterator]()
  }

  async next(): Promise<SourceRecord> {
    if (this.#records.length === 0) {
      const { done, value } = await this.#batches.next()
      assert.ok(!done, `the source has no more records; its warnings: ${this.warnings}`)
      this.#records = [value].flat().reverse()
    }
    const record = this.#records.pop() as SourceRecord
    this.offset = record.offset
    return record
  }

  async take(count: number): Promise<SourceRecord[]> {
    const records: SourceRecord[] = []
    while (records.length < count) {
      const record = await this.next()
      if (!record.isOffsetOnly) records.push(record)
    }
    return records
  }

  async expect(...summaries: string[]): Promise<SourceRecord[]> {
    const records = await this.take(summaries.length)
    assert.deepEqual(records.map(summary), summaries)
    return records
  }

  store(offset: ConnectObject): void {
    this.#onCommitted({}, offset)
  }

  /** Returns the offset for the next reader. */
  async stop(): Promise<ConnectObject | undefined> {
    clearTimeout(this.#limit)
    this.#abort.abort()
    await this.#batches.return?.()
    return this.offset
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }
}

/**
 * Applies events to an empty table with REPLICA IDENTITY FULL. An event that is doubled, missing or out of order fails
 * here, or changes the rows.
 */
export function replay(events: readonly Event[]): string[] {
  const counts = new Map<string, number>()
  for (const { op, before, after } of events) {
    if (before !== null) assert.ok(counts.get(valuesOf(before)), `${op} of the absent row ${valuesOf(before)}`)
    if (before !== null) counts.set(valuesOf(before), Number(counts.get(valuesOf(before))) - 1)
    if (after !== null) counts.set(valuesOf(after), (counts.get(valuesOf(after)) ?? 0) + 1)
  }
  return [...counts].flatMap(([row, count]) => Array<string>(count).fill(row)).sort()
}
