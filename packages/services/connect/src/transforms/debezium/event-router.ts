// EventRouter: turns rows inserted into an outbox table into events, and routes each event to a topic by its aggregate
// type.

import { isChangeEvent } from '../../data/change-event.ts'
import { DataError, findField, type Schema, type SchemaAndValue } from '../../data/schema.ts'
import { type ConnectObject, type ConnectValue, isObject, objectFromEntries } from '../../data/value.ts'
import { ConfigError, type Settings, withDefaults } from '../../settings.ts'
import {
  chooseDefaulted,
  type Defaulted,
  ownField,
  type Transform,
  type TransformContext,
  valueOrDefault
} from '../transform.ts'
import { type Expansion, expandJson } from './expand-json.ts'
import { renamer } from './renamer.ts'
import { outboxSettings } from './settings.ts'

const PLACEMENTS = 'table.fields.additional.placement'
const UNITS_PER_MS = new Map<string | undefined, bigint>([
  ['io.debezium.time.Timestamp', 1n],
  ['io.debezium.time.MicroTimestamp', 1000n],
  ['io.debezium.time.NanoTimestamp', 1_000_000n]
])

/** A row of the outbox. */
class Row {
  readonly schema: Schema | null
  readonly #fields: ConnectObject

  constructor(schema: Schema | null, fields: ConnectObject) {
    this.schema = schema
    this.#fields = fields
  }

  has(name: string): boolean {
    return Object.hasOwn(this.#fields, name)
  }

  get(name: string, defaulted: Defaulted = 'all'): SchemaAndValue {
    if (!this.has(name))
      throw new DataError(`the outbox has no column ${name}; it has ${Object.keys(this.#fields).join(', ')}`)
    const schema = (this.schema && findField(this.schema, name)?.schema) ?? null
    const value = ownField(this.#fields, name)
    return { schema, value: schema === null ? value : valueOrDefault(schema, value, defaulted) }
  }
}

export function eventRouter(settings: Settings, context?: TransformContext): Transform {
  const columns = {
    id: outboxSettings.get(settings, 'table.field.event.id'),
    key:
      outboxSettings.get(settings, 'table.field.event.key') ||
      outboxSettings.get(settings, 'table.field.event.payload.id'),
    payload: outboxSettings.get(settings, 'table.field.event.payload'),
    route: outboxSettings.get(settings, 'route.by.field'),
    timestamp: outboxSettings.get(settings, 'table.field.event.timestamp'),
    version: outboxSettings.get(settings, 'table.field.event.schema.version')
  }
  const route = renamer(withDefaults(outboxSettings.descriptions, settings), {
    regex: 'route.topic.regex',
    replacement: 'route.topic.replacement'
  })
  // The columns that choose the topic, key and partition always use their defaults.
  const defaulted = chooseDefaulted(context)
  const placements = readPlacements(settings)
  const expansion = readExpansion(settings)
  const skipsMissing =
    outboxSettings.get(settings, 'table.field.additional.missing') === 'ignore' ||
    !outboxSettings.get(settings, 'table.fields.additional.error.on.missing')
  const reportUpdate = createUpdateReporter(settings, context)
  const hasTombstones = outboxSettings.get(settings, 'route.tombstone.on.empty.payload')
  const hasEnvelope = placements.some(({ target }) => target === 'envelope')
  return (record) => {
    const { value: event, valueSchema } = record
    if (event === null) return null
    if (!isChangeEvent(event)) return record
    if (event.op === 'u') reportUpdate(record.topic)
    if (event.op === 'u' || !isObject(event.after)) return null
    const row = new Row((valueSchema && findField(valueSchema, 'after')?.schema) ?? null, event.after)
    const placed = (wanted: string) =>
      placements
        .filter(({ target, field }) => target === wanted && (!skipsMissing || row.has(field)))
        .map(({ field, name }) => ({ name, ...row.get(field, wanted === 'partition' ? 'all' : defaulted) }))
    const kind = row.get(columns.route).value
    if (typeof kind !== 'string')
      throw new DataError(`the column ${columns.route} holds the topic name, and must be a string`)
    const text = row.get(columns.payload, defaulted)
    const payload =
      (expansion && typeof text.value === 'string' && expandJson(text.value, columns.payload, expansion)) || text
    const version = columns.version ? Number(row.get(columns.version).value) : undefined
    let content = hasEnvelope
      ? envelope([{ name: 'payload', ...payload }, ...placed('envelope')], row.schema, { kind, version })
      : payload
    if (hasTombstones && String(text.value ?? '').trim() === '') content = { schema: null, value: null }
    const key = row.get(columns.key)
    const partition = placed('partition').at(-1)?.value ?? null
    if (partition !== null && typeof partition !== 'number') throw new DataError('a partition must be an integer')
    return {
      topic: route(kind) ?? kind,
      partition,
      keySchema: key.schema,
      key: key.value,
      valueSchema: content.schema,
      value: content.value,
      timestamp: (columns.timestamp ? toMs(row.get(columns.timestamp)) : undefined) ?? Number(event.ts_ms),
      headers: [...record.headers, { name: 'id', ...row.get(columns.id, defaulted) }, ...placed('header')]
    }
  }
}

/** An update is not an event. It fails its record, or is logged once for each table. */
function createUpdateReporter(settings: Settings, context: TransformContext | undefined): (topic: string) => void {
  const name = 'debezium.op.invalid.behavior' in settings ? 'debezium.op.invalid.behavior' : 'table.op.invalid.behavior'
  const isFatal = outboxSettings.get(settings, name) === 'fatal'
  const reported = new Set<string>()
  return (topic) => {
    const problem = `a row of the outbox in ${topic} was updated`
    if (isFatal) throw new DataError(problem)
    if (!reported.has(topic)) context?.warn?.(`EventRouter skips updates, but ${problem}. Insert a row for each event`)
    reported.add(topic)
  }
}

function envelope(
  fields: readonly (SchemaAndValue & { readonly name: string })[],
  row: Schema | null,
  { kind, version }: { kind: string; version: number | undefined }
): SchemaAndValue {
  const value = objectFromEntries(fields.map(({ name, value }): [string, ConnectValue] => [name, value]))
  if (row === null) return { schema: null, value }
  const name = row.name?.replace(/[^.]*$/, (last) => `${kind}.${last}`) ?? kind
  const schemas = fields.flatMap(({ name, schema }) => (schema === null ? [] : { name, schema }))
  return { schema: { type: 'STRUCT', name, version, fields: schemas }, value }
}

function toMs({ schema, value }: SchemaAndValue): number | undefined {
  if (value === null) return undefined
  const units = UNITS_PER_MS.get(schema?.name)
  if (units === undefined || (typeof value !== 'number' && typeof value !== 'bigint'))
    throw new DataError(
      'table.field.event.timestamp must name a timestamp without a zone, with an adaptive time.precision.mode'
    )
  return Number(BigInt(value) / units)
}

function readPlacements(settings: Settings): { field: string; target: string; name: string }[] {
  return outboxSettings.get(settings, PLACEMENTS).map((item) => {
    const [field, target = '', name = field, ...more] = item.split(':').map((part) => part.trim())
    if (!/^(?:header|envelope|partition)$/i.test(target) || more.length > 0)
      throw ConfigError.forSetting({
        setting: PLACEMENTS,
        value: item,
        problem: 'Expected COLUMN:header|envelope|partition[:NAME]'
      })
    return { field, target: target.toLowerCase(), name }
  })
}

function readExpansion(settings: Settings): Expansion | undefined {
  if (!outboxSettings.get(settings, 'table.expand.json.payload')) return undefined
  return {
    keepsNulls: outboxSettings.get(settings, 'table.json.payload.null.behavior') === 'optional_bytes',
    keepsEmptyArrays: outboxSettings.get(settings, 'table.json.payload.empty.array.behavior') === 'optional_string',
    adjustment: outboxSettings.get(settings, 'field.name.adjustment.mode')
  }
}
