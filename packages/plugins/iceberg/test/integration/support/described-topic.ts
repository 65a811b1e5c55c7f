// The records of a database table with generation and column headers, and the rows that they should produce.
import {
  type ConnectObject,
  columnsHeader,
  encodeInitialValue,
  generationHeader,
  JsonConverter,
  type Schema,
  type SinkRecord
} from '@odradek/connect'

export const PARTITIONS = 3
export type SourceRow = Record<string, string | number>

const json = new JsonConverter({})
const typeOf = (value: unknown): Schema => ({ type: typeof value === 'number' ? 'INT32' : 'STRING', optional: true })
const struct = (row: SourceRow): Schema => ({
  type: 'STRUCT',
  optional: true,
  fields: Object.entries(row).map(([name, value]) => ({ name, schema: typeOf(value) }))
})

/** Every row has a unique `id`, even if another column is the key. */
export class DescribedTopic {
  readonly records: SinkRecord[] = []
  readonly ends: number[] = Array(PARTITIONS).fill(0)
  readonly #topic: string
  readonly #rows = new Map<unknown, SourceRow>()
  #columns: { number: number; name: string; initial?: string | undefined }[] = []
  #generation = { id: 0, isComplete: false }
  #key = 'id'
  #version = 0
  #sent = 0

  constructor(topic = 't') {
    this.#topic = topic
  }

  get rows(): SourceRow[] {
    return [...this.#rows.values()].sort((a, b) => Number(a.id) - Number(b.id))
  }

  /** Starts a generation, and leaves it loading. */
  load(rows: readonly SourceRow[], key = 'id'): this {
    this.#generation = { id: this.#generation.id + 1_000_000, isComplete: false }
    this.#key = key
    const added = Object.keys(rows[0] ?? {}).filter((name) => !this.#columns.some((each) => each.name === name))
    for (const name of added) this.#columns.push({ number: this.#columns.length + 1, name })

    this.truncate()
    for (const row of rows) this.put(row)
    return this
  }

  complete(): this {
    this.#generation = { ...this.#generation, isComplete: true }
    return this.#rows.size === 0 ? this.truncate() : this.put(this.rows[0])
  }

  put(row: SourceRow): this {
    this.#rows.set(row.id, row)
    return this.#append(this.#generation.isComplete ? 'u' : 'r', row)
  }

  delete(id: number): this {
    const row = this.#rows.get(id)
    return this.#rows.delete(id) ? this.#append('d', row).#append(undefined, row) : this
  }

  truncate(): this {
    this.#rows.clear()
    return this.#append('t')
  }

  addColumn(name: string, value: number): this {
    const initial = encodeInitialValue({ schema: typeOf(value), value })
    this.#columns.push({ number: this.#columns.length + 1, name, initial })
    return this.#alter((row) => ({ ...row, [name]: value }))
  }

  rename({ from, to }: { from: string; to: string }): this {
    this.#columns = this.#columns.map((column) => (column.name === from ? { ...column, name: to } : column))
    if (this.#key === from) this.#key = to
    return this.#alter(({ [from]: value, ...row }) => ({ ...row, [to]: value }))
  }

  /** The records since the last call, for a producer. */
  takeEncoded() {
    const records = this.records.slice(this.#sent)
    this.#sent = this.records.length
    return records.map(({ partition, keySchema, key, valueSchema, value, headers, timestamp }) => ({
      partition,
      timestamp: timestamp ?? 0,
      key: json.fromConnect(keySchema, key),
      value: json.fromConnect(valueSchema, value),
      headers: headers.map((header) => ({ key: header.name, value: Buffer.from(String(header.value)) }))
    }))
  }

  #alter(change: (row: SourceRow) => SourceRow): this {
    this.#version++
    for (const [id, row] of this.#rows) this.#rows.set(id, change(row))
    return this.put(this.rows[0])
  }

  /** Without `op`, the record is a tombstone. */
  #append(op: string | undefined, row?: SourceRow): this {
    const partition = Number(row?.id ?? 0) % PARTITIONS
    const key = row ? { [this.#key]: row[this.#key] } : null
    const value: ConnectObject = { op: op ?? '', source: {}, before: null, after: null }
    const fields = [
      { name: 'op', schema: typeOf('') },
      { name: 'source', schema: struct({}) },
      ...['before', 'after'].map((name) => ({ name, schema: struct(row ?? {}) }))
    ]
    const shape = columnsHeader({ version: this.#version, tableId: 1, columns: this.#columns })
    this.records.push({
      topic: this.#topic,
      topicId: 'A',
      partition,
      offset: this.ends[partition]++,
      timestamp: this.#generation.id + this.records.length,
      key,
      keySchema: key && struct(key),
      value: op ? { ...value, [op === 'd' ? 'before' : 'after']: row ?? null } : null,
      valueSchema: op ? { type: 'STRUCT', fields } : null,
      headers: [generationHeader(this.#generation), ...(row ? [shape] : [])]
    })
    return this
  }
}
