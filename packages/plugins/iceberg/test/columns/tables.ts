// A table's schema in memory, which changes for each record as it does in the sink.
import { JsonConverter, type SchemaAndValue } from '@odradek/connect'
import type { ColumnOptions, SourceRow } from '../../src/columns/options.ts'
import { planSchema } from '../../src/columns/plan.ts'
import { RowConverter } from '../../src/columns/rows.ts'
import { highestFieldId, typeText } from '../../src/data/schema.ts'
import type { Row, TableSchema, Type, Value } from '../../src/data/types.ts'

/** The options of `odradek table`. */
export const COMMAND: ColumnOptions = {
  evolves: true,
  forceOptional: true,
  hasLogicalTypes: true,
  fallsBackToText: true
}

const exactJson = new JsonConverter({ 'schemas.enable': 'false' }, { isExact: true })
export const json = (text: string): SchemaAndValue => exactJson.toConnect(Buffer.from(text))

export class MemoryTable {
  schema: TableSchema | undefined
  options: ColumnOptions
  readonly notes: string[] = []

  constructor(options: ColumnOptions = COMMAND, schema?: TableSchema) {
    this.options = options
    this.schema = schema
  }

  /** The type of each column of the top level. */
  get columns(): Record<string, string> {
    return Object.fromEntries(this.schema?.fields.map(({ name, type }) => [name, typeText(type)]) ?? [])
  }

  /** One delivery of records. Returns their rows without the nulls of structs, by the names of the columns. */
  write(...records: SourceRow[]): Record<string, unknown>[] {
    return records.map((record, at) => {
      const lastColumnId = this.schema === undefined ? 0 : highestFieldId(this.schema)
      const { schema, notes } = planSchema(this.schema, records.slice(at), { ...this.options, lastColumnId })
      this.schema = schema
      this.notes.push(...notes)
      return named(schema, new RowConverter(schema, this.options).convert(record)) as Record<string, unknown>
    })
  }
}

function named(type: Type, value: Value): unknown {
  if (typeof type === 'string' || value === null) return value
  const items = value as Row
  if (type.type === 'list') return items.map((item) => named(type.element, item))
  if (type.type === 'map') return new Map((items as Row[]).map(([key, item]) => [key, named(type.value, item)]))
  return Object.fromEntries(
    type.fields.flatMap(({ name, type: inner }, at) => (items[at] === null ? [] : [[name, named(inner, items[at])]]))
  )
}
