// The columns of one version of a table, with what the sink remembers about them. That is in a property of the table,
// which changes in the same commit as the schema:
//
//   odradek.columns = {"version":1,"rules":{"at":"timestamptz"},"origins":{"7":{"source":"long"}},"keyIds":[1,7]}

import {
  ConfigError,
  DataError,
  isChangeEvent,
  isObject,
  type Schema,
  type Settings,
  type SinkRecord
} from '@odradek/connect'
import { columnsByPath, fieldNames } from './columns/bindings.ts'
import { CarriedRules, type RuledFields } from './columns/headerless/carried-rules.ts'
import { EarlierChanges } from './columns/headerless/earlier-changes.ts'
import { describeIdleRenames, findDueRenames, renamesToFormerName } from './columns/headerless/given-renames.ts'
import { OmittedFields } from './columns/headerless/omitted-fields.ts'
import { type ColumnOptions, childPath, type SourceRow } from './columns/options.ts'
import { type Plan, planSchema } from './columns/plan.ts'
import { RowMaker } from './columns/record-columns.ts'
import { RowConverter } from './columns/rows.ts'
import { type Advise, effectiveRule, leafType, parseRules } from './columns/rules.ts'
import { timeSources } from './data/partitions.ts'
import { highestFieldId, isStruct, mapFields } from './data/schema.ts'
import type { Origin, Row, StructType, TableSchema } from './data/types.ts'
import type { IcebergSettings } from './settings.ts'
import { currentSchema, type TableMetadata, type Update } from './table/metadata.ts'

export const CREATED_PROPERTY = 'odradek.created'
/** Whether maintenance may leave position deletes by default. */
export const POSITION_DELETES_PROPERTY = 'odradek.position-deletes'
const PROPERTY = 'odradek.columns'
const VERSION = 1

interface Stored {
  readonly version: number
  readonly rules?: Settings | undefined
  /** By path, the rules that later ones have replaced. The topic may still have the records of their time. */
  readonly replacedRules?: Record<string, readonly string[]> | undefined
  readonly ruledFields?: RuledFields | undefined
  readonly omitted?: readonly string[] | undefined
  readonly origins?: Record<number, Origin> | undefined
  /** The key after a change, since Iceberg's identifier fields would have to be required in all files. */
  readonly keyIds?: readonly number[] | undefined
}

function readStored(name: string, metadata: TableMetadata | undefined): Stored {
  const text = metadata?.properties[PROPERTY]
  const stored: Stored = text === undefined ? { version: VERSION } : JSON.parse(text)
  if (stored.version !== VERSION)
    throw new Error(`${PROPERTY} of ${name} has version ${stored.version}: use a later Odradek`)
  return stored
}

/** `changedPaths` are those whose rule the settings replace. */
function findReplacedRules(
  stored: Stored,
  { changedPaths, schema }: { changedPaths: readonly string[]; schema: TableSchema | undefined }
): Map<string, readonly string[]> {
  const replaced = new Map(Object.entries(stored.replacedRules ?? {}))
  const storedRules = new Map(Object.entries(stored.rules ?? {}))
  const columns = columnsByPath(changedPaths.length > 0 ? schema : undefined)

  for (const path of changedPaths) {
    const column = columns.get(path)
    const text = effectiveRule(storedRules.get(path), column && leafType(column.type))
    if (text !== undefined) replaced.set(path, [...new Set(replaced.get(path)).add(text)])
  }
  return replaced
}

export const recordKeyNames = ({ key }: SinkRecord): string[] => (isObject(key) ? Object.keys(key) : [])

/** The ids of the plain columns outside lists and maps, by the path of their fields. */
export function columnIds(struct: StructType, prefix = '', found = new Map<string, number>()): Map<string, number> {
  for (const column of struct.fields) {
    if (column.origin?.isRetired) continue
    const path = childPath(prefix, fieldNames(column)[0])
    if (isStruct(column.type)) columnIds(column.type, path, found)
    else if (typeof column.type === 'string') found.set(path, column.id)
  }
  return found
}

export class TableColumns {
  /** Undefined before the table is created. */
  readonly schema: TableSchema | undefined
  options: ColumnOptions
  /** The key that the table itself names. */
  readonly ownKeyIds: readonly number[]
  /** The paths of the rules that the table has not stored yet. */
  readonly newRules: readonly string[]
  readonly replacedRules: ReadonlyMap<string, readonly string[]>
  readonly omitted: OmittedFields

  readonly #name: string
  readonly #metadata: TableMetadata | undefined
  readonly #stored: Stored
  readonly #carried: CarriedRules
  readonly #earlierChanges: EarlierChanges
  readonly #idColumns: readonly string[]
  readonly #keyNames: (record: SinkRecord) => readonly string[]
  #maker: RowMaker
  /** The schemas of records that need no change of the table. */
  readonly #covered = new WeakSet<Schema>()
  /** Whether a setting is about a column's former name. A record without a schema that has it would fit unnoticed. */
  readonly #awaitsFormerName: boolean
  #converter: RowConverter | undefined

  constructor(
    { settings, advise }: { settings: IcebergSettings; advise: Advise },
    name: string,
    metadata: TableMetadata | undefined
  ) {
    this.#name = name
    this.#metadata = metadata
    const stored = readStored(name, metadata)
    this.#stored = stored
    const { idColumns, partitionBy } = settings.forTable(name)
    this.#idColumns = idColumns

    const withOrigin =
      metadata && mapFields(currentSchema(metadata), (field) => ({ ...field, origin: stored.origins?.[field.id] }))
    this.schema = withOrigin
    this.#earlierChanges = new EarlierChanges(withOrigin)
    this.ownKeyIds = stored.keyIds ?? withOrigin?.['identifier-field-ids'] ?? []

    const rules = { ...stored.rules, ...settings.columnRules }
    this.#carried = new CarriedRules(rules, stored.ruledFields, settings.columnOptions.formerNames)
    this.omitted = new OmittedFields(stored.omitted ?? [], this.#carried.rules, advise)
    this.newRules = Object.keys(settings.columnRules).filter((path) => rules[path] !== stored.rules?.[path])
    this.replacedRules = findReplacedRules(stored, { changedPaths: this.newRules, schema: withOrigin })
    this.omitted.expect(this.#newRulesWithColumns())

    const partitionFields = metadata?.['partition-specs'].flatMap(({ fields }) => fields) ?? []
    const ids = withOrigin && columnIds(withOrigin)
    const givenKeyIds = settings.upserts ? idColumns.flatMap((path) => ids?.get(path) ?? []) : []
    this.options = {
      ...settings.columnOptions,
      evolves: metadata === undefined || settings.columnOptions.evolves,
      advise,
      ...this.#readRules(),
      nameMapping: metadata?.properties['schema.name-mapping.default'],
      isHandMade: metadata !== undefined && !metadata.properties[CREATED_PROPERTY],
      fixedIds: [...this.ownKeyIds, ...givenKeyIds, ...partitionFields.map((field) => field['source-id'])],
      keyIds: [...this.ownKeyIds, ...givenKeyIds],
      partitionNames: new Map(partitionFields.map((field) => [field.name, field['source-id']])),
      timePaths: metadata === undefined ? timeSources(partitionBy) : []
    }

    this.#awaitsFormerName = renamesToFormerName(withOrigin, this.options.formerNames)

    const keyNames = settings.upserts ? this.#findKeyNames() : []
    const takesRecordKey = settings.upserts && keyNames.length === 0
    this.#keyNames = takesRecordKey ? recordKeyNames : () => keyNames
    this.#maker = new RowMaker(this.options, this.#keyNames)
  }

  get hasUnstoredRules(): boolean {
    return this.newRules.length > 0 || this.#carried.changes > 0 || this.omitted.needsPlan
  }

  /** By path, the rules of the table and of the settings. */
  get rules(): Settings {
    return this.#carried.rules
  }

  /** What a user should know of the rules that the table has not stored yet. */
  get ruleNotes(): string[] {
    const late = this.#newRulesWithColumns().filter((path) => this.options.rules?.get(path)?.kind === 'omit')
    const notes = late.map((path) => `The field ${path} is left out from here on. Earlier rows keep their values`)
    return [...notes, ...this.#carried.notes]
  }

  #newRulesWithColumns(): string[] {
    const paths = this.schema === undefined || this.newRules.length === 0 ? [] : [...columnIds(this.schema).keys()]
    return this.newRules.filter((path) => paths.some((each) => each === path || each.startsWith(`${path}.`)))
  }

  /** Whether the table has another key than at its creation. */
  get isRekeyed(): boolean {
    return this.#stored.keyIds !== undefined
  }

  get converter(): RowConverter {
    this.#converter ??= new RowConverter(this.schema as TableSchema, this.options)
    return this.#converter
  }

  /** Why renames of the settings have no effect. */
  get renameNotes(): string[] {
    return describeIdleRenames(this.schema, this.options.formerNames)
  }

  makeRow(record: SinkRecord, given: SourceRow): SourceRow {
    const row = this.#earlierChanges.withPresentNames(given)
    if (this.#carried.see(row.schema, { followsNumbers: !row.isChange && !isChangeEvent(row.value) })) {
      this.options = { ...this.options, ...this.#readRules() }
      this.#maker = new RowMaker(this.options, this.#keyNames)
      this.#converter = undefined
    }
    this.omitted.see(row)
    return this.#maker.make(record, row)
  }

  /**
   * Undefined when the table must change first. A record that would not fit after the change either throws a DataError.
   */
  convert(source: SourceRow): Row | undefined {
    const { schema } = source
    const isUnchecked =
      this.hasUnstoredRules || (schema === null ? this.#mayRename(source) : !this.#covered.has(schema))
    if (isUnchecked && (this.#needsChange(source) || this.hasUnstoredRules)) return undefined
    if (isUnchecked && schema !== null) this.#covered.add(schema)

    let row: Row
    try {
      row = this.converter.convert(source)
    } catch (error) {
      if (this.options.retypes?.size && this.#needsChange(source)) return undefined
      throw error
    }
    if (!this.converter.wantsChange) return row
    if (this.#needsChange(source)) return undefined

    // Only in Apache's way does a field wait for its first value.
    if (this.options.fallsBackToText) throw new DataError('The record has a value for which no column can be made')
    return row
  }

  plan(
    rows: readonly SourceRow[],
    { base = this.schema, keyPaths = [] }: { base?: TableSchema; keyPaths?: readonly string[] } = {}
  ): Plan {
    return planSchema(base, rows, {
      ...this.options,
      keyPaths,
      lastColumnId: this.#metadata?.['last-column-id'] ?? 0
    })
  }

  /** The paths of the key's fields: those of the settings, or else of the table. Empty if neither names one. */
  #findKeyNames(): readonly string[] {
    if (this.#idColumns.length > 0 || this.schema === undefined) return this.#idColumns
    return [...columnIds(this.schema)].filter(([, id]) => this.ownKeyIds.includes(id)).map(([path]) => path)
  }

  /** The paths of the fields by which an upsert finds its row. */
  keyNames(record: SinkRecord): readonly string[] {
    return this.#keyNames(record)
  }

  /** The key of upserts: that of the settings, or else of the table, or else of the record. */
  keyIds(record: SinkRecord): readonly number[] {
    if (this.#idColumns.length === 0 && this.ownKeyIds.length > 0) return this.ownKeyIds
    const ids = columnIds(this.schema as TableSchema)
    return this.wantedKey(record).map((path) => {
      const id = ids.get(path)
      if (id === undefined) throw new ConfigError(`The table ${this.#name} has no plain column ${path} for its key`)
      return id
    })
  }

  /** Whether an upsert would go by another key than the table's own. In a table that a person has made, it may. */
  get wantsOtherKey(): boolean {
    if (this.options.isHandMade) return false
    if (this.ownKeyIds.length === 0) return true

    const ids = columnIds(this.schema as TableSchema)
    const given = this.#idColumns.map((path) => ids.get(path))
    const isOwn = given.length === this.ownKeyIds.length && this.ownKeyIds.every((id) => given.includes(id))
    return given.length > 0 && !isOwn
  }

  /** The key that a new table would get. */
  wantedKey(record: SinkRecord): readonly string[] {
    const names = this.#idColumns.length > 0 ? this.#idColumns : recordKeyNames(record)
    if (names.length > 0) return names
    throw new ConfigError('Upserts need iceberg.tables.default-id-columns, or records whose keys have fields', {
      reason: 'UPSERT_KEY_MISSING',
      details: {}
    })
  }

  /** Iceberg's form of the schema, and the property with the rest. A table that needs no property gets none. */
  split(schema: TableSchema, keyIds = this.#stored.keyIds): { schema: TableSchema; properties: Settings } {
    const origins: Record<number, Origin> = {}
    const plain = mapFields(schema, ({ origin, ...field }) => {
      if (origin !== undefined) origins[field.id] = origin
      return field
    })

    const { rules, fields: ruledFields } = this.#carried
    const omitted = this.omitted.known.length > 0 ? this.omitted.known : undefined
    const replacedRules = this.replacedRules.size > 0 ? Object.fromEntries(this.replacedRules) : undefined
    const stored: Stored = { version: VERSION, rules, replacedRules, ruledFields, omitted, origins, keyIds }
    const text = JSON.stringify(stored)
    const before = this.#metadata?.properties[PROPERTY] ?? JSON.stringify({ version: VERSION, rules: {}, origins: {} })
    return { schema: plain, properties: text === before ? {} : { [PROPERTY]: text } }
  }

  /** What makes the table have this schema and key. Empty if it has them. */
  updates(next: TableSchema, keyIds?: readonly number[]): Update[] {
    const metadata = this.#metadata as TableMetadata
    const { schema, properties } = this.split(next, keyIds)
    const setProperties: Update[] =
      Object.keys(properties).length > 0 ? [{ action: 'set-properties', updates: properties }] : []

    // Naming the present schema again makes the commit fail if another writer has changed it.
    if (isSameSchema(schema, currentSchema(metadata))) {
      const keepSchema: Update = { action: 'set-current-schema', 'schema-id': metadata['current-schema-id'] }
      return setProperties.length === 0 ? [] : [keepSchema, ...setProperties]
    }

    const id = Math.max(...metadata.schemas.map((each) => each['schema-id'])) + 1
    const lastColumnId = Math.max(metadata['last-column-id'], highestFieldId(schema))
    return [
      { action: 'add-schema', schema: { ...schema, 'schema-id': id }, 'last-column-id': lastColumnId },
      { action: 'set-current-schema', 'schema-id': -1 },
      ...setProperties
    ]
  }

  /** For a record without a schema, which might fit the table as it is, or lack the required former name. */
  #mayRename({ value }: SourceRow): boolean {
    const { formerNames } = this.options
    if (!formerNames?.size || !isObject(value)) return false
    return this.#awaitsFormerName || findDueRenames(this.schema?.fields ?? [], Object.keys(value), formerNames).size > 0
  }

  #readRules(): Pick<ColumnOptions, 'rules' | 'decidedPaths'> {
    const { rules } = this.#carried
    return { rules: parseRules(rules), decidedPaths: new Set(Object.keys(rules)) }
  }

  #needsChange(source: SourceRow): boolean {
    return this.plan([source]).schema !== this.schema
  }
}

/** The order of the members of JSON's objects is the catalog's own. */
function isSameSchema(a: TableSchema, b: TableSchema): boolean {
  const sorted = (_: string, value: unknown) =>
    value?.constructor === Object
      ? Object.fromEntries(Object.entries(value).sort(([x], [y]) => (x < y ? -1 : 1)))
      : value
  return JSON.stringify(a, sorted) === JSON.stringify(b, sorted)
}
