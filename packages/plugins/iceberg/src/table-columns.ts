// The columns of one version of a table, with what the sink remembers about them. That is in a property of the table,
// which changes in the same commit as the schema:
//
//   odradek.columns = {"version":1,"rules":{"at":"timestamptz"},"origins":{"7":{"source":"long"}},"keyIds":[1,7]}

import { ConfigError, DataError, isObject, type Schema, type Settings, type SinkRecord } from '@odradek/connect'
import { columnsByPath, fieldNames } from './columns/bindings.ts'
import { resolveFeatures } from './columns/features.ts'
import { Heuristics, type StoredHeuristics } from './columns/headerless/heuristics.ts'
import { planGeneration } from './columns/numbered/generation.ts'
import { alignColumns, planMigration } from './columns/numbered/migration.ts'
import { ShapeTracker } from './columns/numbered/shape-tracker.ts'
import { followName, followRules, isBoundPath, isSameTable, type SourceTable } from './columns/numbered/source-table.ts'
import { type ColumnOptions, childPath, type SourceRow } from './columns/options.ts'
import { type Plan, planSchema } from './columns/plan.ts'
import { RowMaker } from './columns/record-columns.ts'
import { RowConverter } from './columns/rows.ts'
import { type Advise, effectiveRule, leafType, parseRules } from './columns/rules.ts'
import { isTimeTransform, timeSources } from './data/partitions.ts'
import { findColumn, highestFieldId, isStruct, mapFields } from './data/schema.ts'
import type { Origin, Row, StructType, TableSchema } from './data/types.ts'
import type { IcebergSettings } from './settings.ts'
import { currentSchema, type TableMetadata, type Update } from './table/metadata.ts'

export const CREATED_PROPERTY = 'odradek.created'
/** Whether maintenance may leave position deletes by default. */
export const POSITION_DELETES_PROPERTY = 'odradek.position-deletes'
const PROPERTY = 'odradek.columns'
const VERSION = 1

interface Stored extends StoredHeuristics {
  readonly version: number
  /** By path, the rules that later ones have replaced. The topic may still have the records of their time. */
  readonly replacedRules?: Record<string, readonly string[]> | undefined
  readonly origins?: Record<number, Origin> | undefined
  /** The key after a change, since Iceberg's identifier fields would have to be required in all files. */
  readonly keyIds?: readonly number[] | undefined
  readonly source?: SourceTable | undefined
}

interface Environment {
  readonly settings: IcebergSettings
  readonly advise: Advise
}

/** The key fields of each topic that has written to the table. source-watch.ts maintains the property. */
function readTopicKeys(metadata: TableMetadata | undefined): Map<string, readonly string[]> {
  const topics: Record<string, { key?: string[]; lostKey?: string[] }> =
    JSON.parse(metadata?.properties['odradek.sources'] ?? '{}').topics ?? {}
  return new Map(Object.entries(topics).map(([topic, { key, lostKey }]) => [topic, lostKey ?? key ?? []]))
}

function readStored(name: string, metadata: TableMetadata | undefined): Stored {
  const text = metadata?.properties[PROPERTY]
  const stored: Stored = text === undefined ? { version: VERSION } : JSON.parse(text)
  if (stored.version !== VERSION)
    throw new Error(`${PROPERTY} of ${name} has version ${stored.version}: upgrade Odradek`)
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
  readonly omitted: Heuristics['omitted']

  readonly #name: string
  readonly #metadata: TableMetadata | undefined
  readonly #stored: Stored
  readonly #heuristics: Heuristics
  readonly #environment: Environment
  readonly #shapes: ShapeTracker
  /** For a new generation, the schema that it replaces. After `plan` it has the new generation's field names. */
  #replaced: TableSchema | undefined
  readonly #previous: TableColumns | undefined
  /** The key that a user has chosen, by the names that its columns had then. */
  readonly #chosenKey: readonly string[]
  #keyPaths: readonly string[]
  #maker: RowMaker
  /** The schemas of records that need no change of the table. */
  readonly #covered = new WeakSet<Schema>()
  /** By whether the rows are numbered. */
  readonly #converters = new Map<boolean, RowConverter>()

  /** Only `nextGeneration` passes `previous`. */
  constructor(environment: Environment, name: string, metadata: TableMetadata | undefined, previous?: TableColumns) {
    const { settings, advise } = environment
    this.#environment = environment
    this.#previous = previous
    this.#name = name
    this.#metadata = metadata
    const stored = readStored(name, metadata)
    this.#stored = previous ? { ...stored, keyIds: undefined } : stored
    this.#shapes = new ShapeTracker(stored.source, [...readTopicKeys(metadata).keys()])
    const { idColumns, partitionBy } = settings.forTable(name)
    this.#chosenKey = previous && idColumns.length === 0 ? previous.#findRememberedKey() : idColumns

    const withOrigin =
      metadata && !previous
        ? mapFields(currentSchema(metadata), (field) => ({ ...field, origin: stored.origins?.[field.id] }))
        : undefined
    this.schema = withOrigin
    this.ownKeyIds = this.#stored.keyIds ?? withOrigin?.['identifier-field-ids'] ?? []

    const rules = { ...stored.rules, ...settings.columnRules }
    const isBound = (path: string) => isBoundPath(stored.source, path)
    const { formerNames } = settings.columnOptions
    this.#heuristics = new Heuristics(withOrigin, { ...stored, rules }, { formerNames, advise, isBound })
    this.omitted = this.#heuristics.omitted
    this.newRules = Object.keys(settings.columnRules).filter((path) => rules[path] !== stored.rules?.[path])
    this.replacedRules = findReplacedRules(stored, { changedPaths: this.newRules, schema: withOrigin })
    this.omitted.expect(this.#newRulesWithColumns())

    const partitionFields = metadata?.['partition-specs'].flatMap(({ fields }) => fields) ?? []
    const ids = withOrigin && columnIds(withOrigin)
    const givenKeyIds = settings.upserts ? this.#idColumns.flatMap((path) => ids?.get(path) ?? []) : []
    this.options = {
      ...settings.columnOptions,
      ...resolveFeatures(settings.columnOptions, metadata?.properties),
      ...(metadata === undefined && { evolves: true }),
      advise,
      ...this.#readRules(),
      nameMapping: metadata?.properties['schema.name-mapping.default'],
      isHandMade: metadata !== undefined && !metadata.properties[CREATED_PROPERTY],
      fixedIds: [...this.ownKeyIds, ...givenKeyIds, ...partitionFields.map((field) => field['source-id'])],
      keyIds: [...this.ownKeyIds, ...givenKeyIds],
      partitionNames: new Map(partitionFields.map((field) => [field.name, field['source-id']])),
      timePaths: metadata === undefined ? timeSources(partitionBy) : []
    }

    this.#keyPaths = this.#findKeyNames()
    this.#maker = this.#createMaker()
  }

  /**
   * The columns for a new generation, which get their schema from `plan`. A table whose schema belongs to its user
   * keeps that schema.
   */
  nextGeneration(): TableColumns {
    const isManaged = this.schema !== undefined && this.options.evolves && !this.options.isHandMade
    return new TableColumns(this.#environment, this.#name, this.#metadata, isManaged ? this : undefined)
  }

  /** Maps the field ids of the replaced generation to those of the planned schema. */
  successorIds(planned: TableSchema): Map<number, number> {
    const ids = columnIds(planned)
    const pairs = [...columnIds(this.#replaced ?? planned)].filter(([path]) => ids.has(path))
    return new Map(pairs.map(([path, id]) => [id, ids.get(path) as number]))
  }

  /** The table's key, if it was chosen independently of the record keys. */
  #findRememberedKey(): readonly string[] {
    const columns = this.ownKeyIds.flatMap((id) => findColumn(this.schema as TableSchema, id)?.field ?? [])
    const isOwnKey = (names: readonly string[]) =>
      names.length === columns.length &&
      columns.every((column) => fieldNames(column).some((each) => names.includes(each)))
    const sourceKey = this.#shapes.stored?.key
    const recordKeys = sourceKey ? [sourceKey] : [...readTopicKeys(this.#metadata).values()]
    return recordKeys.length === 0 || recordKeys.some(isOwnKey) ? [] : this.#findKeyNames()
  }

  get #idColumns(): readonly string[] {
    return this.#chosenKey.map((name) => followName(name, this.#shapes.current))
  }

  get isNewTable(): boolean {
    return this.#metadata === undefined
  }

  /** Whether the record's fields are identified by column number. */
  isNumbered(record: SinkRecord): boolean {
    return this.readShape(record) !== undefined
  }

  /** Records of one shape return the same object. An append-only table keeps its history, so it ignores shapes. */
  readShape(record: SinkRecord): SourceTable | undefined {
    return this.#environment.settings.upserts ? this.#shapes.read(record) : undefined
  }

  /** A key or a deleted row under the table's current field names. */
  project<T extends SourceRow>(record: SinkRecord, given: T): T {
    const shape = this.readShape(record)
    return shape === undefined ? given : { ...this.#shapes.project(shape, given, 'key'), isNumbered: true }
  }

  /** The fields of the record's key, under the table's current field names. */
  recordKeyNames(record: SinkRecord): string[] {
    const { value } = this.project(record, { schema: null, value: record.key })
    return isObject(value) ? Object.keys(value) : []
  }

  get hasUnstoredRules(): boolean {
    const hasNewShape = this.#shapes.current !== this.#shapes.stored
    return hasNewShape || this.newRules.length > 0 || this.#heuristics.hasUnstoredState
  }

  /** By path, the rules of the table and of the settings. */
  get rules(): Settings {
    return followRules(this.#heuristics.rules, this.#shapes.current)
  }

  /** Warnings about the rules that the table has not stored yet. */
  get ruleNotes(): string[] {
    const late = this.#newRulesWithColumns().filter((path) => this.options.rules?.get(path)?.kind === 'omit')
    const notes = late.map((path) => `The field ${path} is excluded from now on. Earlier rows keep their values`)
    return [...notes, ...this.#heuristics.ruleNotes]
  }

  #newRulesWithColumns(): string[] {
    const paths = this.schema === undefined || this.newRules.length === 0 ? [] : [...columnIds(this.schema).keys()]
    return this.newRules.filter((path) => paths.some((each) => each === path || each.startsWith(`${path}.`)))
  }

  /** Whether the table has another key than at its creation. */
  get isRekeyed(): boolean {
    return this.#stored.keyIds !== undefined
  }

  /** Converts keys, without rename heuristics if they come from `project` or `makeRow` with column numbers. */
  get converter(): { convertKey(key: SourceRow, keyIds: readonly number[]): Row } {
    return { convertKey: (key, keyIds) => this.#findConverter(key.isNumbered === true).convertKey(key, keyIds) }
  }

  #findConverter(isNumbered: boolean): RowConverter {
    let converter = this.#converters.get(isNumbered)
    if (converter === undefined) {
      converter = new RowConverter(this.schema as TableSchema, { ...this.options, isNumbered })
      this.#converters.set(isNumbered, converter)
    }
    return converter
  }

  /** Why renames of the settings have no effect. */
  get renameNotes(): string[] {
    return this.#heuristics.renameNotes
  }

  makeRow(record: SinkRecord, given: SourceRow): SourceRow {
    const shape = this.readShape(record)
    const row =
      shape === undefined
        ? this.#heuristics.see(given, () => this.#reloadRules())
        : this.#identifyByNumber(shape, given)
    this.omitted.see(row)
    return this.#maker.make(record, row)
  }

  #identifyByNumber(shape: SourceTable, given: SourceRow): SourceRow {
    const shapes = this.#shapes
    const bound = shapes.current
    if (bound !== undefined && !isSameTable(bound, shape)) {
      const names = bound.columns.map(({ name }) => name)
      this.#heuristics.takeOver(this.rules, names)
    }
    if (shapes.bind(shape, given, () => [...Object.keys(this.#heuristics.rules), ...this.#chosenKey])) {
      this.#keyPaths = this.#findKeyNames()
      this.#reloadRules()
    }

    const before = given.before && { ...shapes.project(shape, given.before, 'key'), isNumbered: true }
    return { ...shapes.project(shape, given, 'row'), before, isNumbered: true }
  }

  #reloadRules(): void {
    this.options = { ...this.options, ...this.#readRules() }
    this.#maker = this.#createMaker()
    this.#converters.clear()
  }

  #createMaker(): RowMaker {
    return new RowMaker(this.options, (record) => this.keyNames(record))
  }

  /**
   * Undefined when the table must change first. A record that would not fit after the change either throws a DataError.
   */
  convert(source: SourceRow): Row | undefined {
    const { schema, isNumbered = false } = source
    const isUnchecked =
      this.hasUnstoredRules ||
      (schema === null ? !isNumbered && this.#heuristics.mayRename(source) : !this.#covered.has(schema))
    if (isUnchecked && (this.#needsChange(source) || this.hasUnstoredRules)) return undefined
    if (isUnchecked && schema !== null) this.#covered.add(schema)

    const converter = this.#findConverter(isNumbered)
    let row: Row
    try {
      row = converter.convert(source)
    } catch (error) {
      if ((isNumbered || this.options.retypes?.size) && this.#needsChange(source)) return undefined
      throw error
    }
    if (!converter.wantsChange) return row
    if (this.#needsChange(source)) return undefined

    // Only in Apache-compatible mode does a field wait for its first value.
    if (this.options.fallsBackToText) throw new DataError('The record has a value for which no column can be made')
    return row
  }

  plan(
    rows: readonly SourceRow[],
    { base = this.schema, keyPaths = [] }: { base?: TableSchema; keyPaths?: readonly string[] } = {}
  ): Plan {
    const { isNumbered = false } = rows[0]
    const options = { ...this.options, isNumbered, keyPaths, lastColumnId: this.#metadata?.['last-column-id'] ?? 0 }
    const { stored: from, current: to } = this.#shapes
    const migration = isNumbered && to !== undefined ? { from, to, rows } : undefined

    const previous = this.#previous?.schema
    if (previous === undefined)
      return base && migration ? planMigration(base, migration, options) : planSchema(base, rows, options)

    this.#replaced = migration ? alignColumns(previous, migration, options).schema : previous
    const partitionFields = this.#metadata?.['partition-specs'].flatMap(({ fields }) => fields) ?? []
    const timeIds = partitionFields
      .filter(({ transform }) => isTimeTransform(transform))
      .map((each) => each['source-id'])
    return planGeneration(this.#replaced, rows, { ...options, timeIds })
  }

  /** The schema against which a planned column counts as new. */
  get baseline(): TableSchema | undefined {
    return this.schema ?? this.#replaced
  }

  /** The paths of the key's fields: those of the settings, or else of the table. Empty if neither names one. */
  #findKeyNames(): readonly string[] {
    if (this.#idColumns.length > 0 || this.schema === undefined) return this.#idColumns
    return [...columnIds(this.schema)].filter(([, id]) => this.ownKeyIds.includes(id)).map(([path]) => path)
  }

  /** The paths of the fields by which an upsert finds its row. */
  keyNames(record: SinkRecord): readonly string[] {
    if (!this.#environment.settings.upserts) return []
    return this.#keyPaths.length > 0 ? this.#keyPaths : this.recordKeyNames(record)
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

  /** Whether an upsert would go by another key than the table's own. In a table that a user created, it may. */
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
    const names = this.#idColumns.length > 0 ? this.#idColumns : this.recordKeyNames(record)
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

    const { rules, ruledFields, omitted } = this.#heuristics.stored
    const replacedRules = this.replacedRules.size > 0 ? Object.fromEntries(this.replacedRules) : undefined
    const stored: Stored = {
      version: VERSION,
      rules,
      replacedRules,
      ruledFields,
      omitted,
      origins,
      keyIds,
      source: this.#shapes.current
    }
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

  #readRules(): Pick<ColumnOptions, 'rules' | 'decidedPaths'> {
    const { rules } = this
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
