// Prepares a record's value for conversion: removes excluded fields, and adds key-only fields and the requested
// metadata columns (timestamp, key, topic, partition, offset and headers).

import {
  ConfigError,
  type ConnectHeader,
  type ConnectObject,
  type ConnectValue,
  copyFloatMarks,
  DataError,
  type Field,
  isObject,
  objectFromEntries,
  type Schema,
  type SinkRecord,
  TIMESTAMP_SCHEMA
} from '@odradek/connect'
import { checkTextKey } from '@odradek/connectors/shared'
import { type Member, membersOf } from './members.ts'
import { type ColumnOptions, childPath, type SourceRow } from './options.ts'
import { type Advise, adviseSettings, COLUMN_SETTING, NO_RULE, type RecordColumn } from './rules.ts'
import { toJson, toText } from './text.ts'

const TEXT: Schema = { type: 'STRING', optional: true }
const HEADER: Schema = {
  type: 'STRUCT',
  optional: true,
  fields: [
    { name: 'key', schema: TEXT },
    { name: 'value', schema: { type: 'BYTES', optional: true } }
  ]
}

const RECORD_FIELDS: Record<`_${RecordColumn}`, { schema: Schema; read(record: SinkRecord): ConnectValue }> = {
  _time: {
    schema: { ...TIMESTAMP_SCHEMA, optional: true },
    read: ({ timestamp }) => (timestamp === null || timestamp < 0 ? null : new Date(timestamp))
  },
  _key: { schema: TEXT, read: ({ keySchema, key }) => (key === null ? null : textOrJson(key, keySchema)) },
  _topic: { schema: TEXT, read: (record) => record.originalTopic ?? record.topic },
  _partition: { schema: { type: 'INT32', optional: true }, read: ({ partition }) => partition },
  _offset: { schema: { type: 'INT64', optional: true }, read: ({ offset }) => offset },
  _headers: { schema: { type: 'ARRAY', optional: true, values: HEADER }, read: ({ headers }) => headers.map(toHeader) }
}

const textOrJson = (value: ConnectValue, schema: Schema | null): string =>
  toText(value, schema) ?? toJson({ schema, value })

function toHeader({ name, schema, value }: ConnectHeader): ConnectValue {
  const isRaw = value === null || value instanceof Uint8Array
  return { key: name, value: isRaw ? value : Buffer.from(textOrJson(value, schema)) }
}

/** An excluded field within another one. `prefix` is the path of its parent, with the dot. */
interface NestedOmit {
  readonly prefix: string
  readonly name: string
}

const fieldSchema = (struct: Schema | null, name: string): Schema | null =>
  struct?.fields?.find((field) => field.name === name)?.schema ?? null

export class RowMaker {
  readonly #keyNames: (record: SinkRecord) => readonly string[]
  readonly #advise: Advise
  readonly #hasField: (row: SourceRow, name: string) => boolean
  readonly #recordFields: (typeof RECORD_FIELDS)['_key'][] = []
  readonly #recordNames: string[] = []
  readonly #omitted = new Set<string>()
  readonly #nestedOmits: NestedOmit[] = []
  readonly #decided: ReadonlySet<string>
  /** The paths that a rule declares as maps. */
  readonly #maps = new Set<string>()
  /** The paths of the structs that have an omitted field within them. */
  readonly #omittedParents = new Set<string>()
  #last: { readonly base: Schema | null; readonly added: readonly Field[]; readonly schema: Schema } | undefined

  /** `keyNames` gives the names of the fields of a record's row that make its key. */
  constructor(
    { rules = new Map(), decidedPaths = new Set(), caseInsensitive, advise = adviseSettings }: ColumnOptions,
    keyNames: (record: SinkRecord) => readonly string[]
  ) {
    this.#keyNames = keyNames
    this.#advise = advise
    this.#decided = decidedPaths
    this.#hasField = ({ value }, name) =>
      Object.hasOwn(value as object, name) ||
      (caseInsensitive === true && Object.keys(value as object).some((own) => own.toLowerCase() === name.toLowerCase()))

    for (const [path, { kind }] of rules) {
      if (kind === 'record' && Object.hasOwn(RECORD_FIELDS, path)) {
        this.#recordNames.push(path)
        this.#recordFields.push(RECORD_FIELDS[path as keyof typeof RECORD_FIELDS])
      }
      if (kind === 'map') this.#maps.add(path)
      if (kind !== 'omit') continue
      this.#omitted.add(path)
      const nameAt = path.lastIndexOf('.') + 1
      if (nameAt > 0) this.#nestedOmits.push({ prefix: path.slice(0, nameAt), name: path.slice(nameAt) })
      this.#omittedParents.add('')
      for (const { index } of path.matchAll(/\./g)) this.#omittedParents.add(path.slice(0, index))
    }
  }

  make(record: SinkRecord, given: SourceRow): SourceRow {
    if (!isObject(given.value)) return given

    const added = this.#fromKey(record, given)
    for (const [at, { schema, read }] of this.#recordFields.entries()) {
      const name = this.#recordNames[at]
      if (this.#hasField(given, name))
        throw new DataError(`Field ${name} has the same name as a record metadata column`)
      added.push({ name, schema, value: read(record) })
    }
    if (added.length === 0 && this.#omitted.size === 0) return given

    const extended = { ...given.value, ...objectFromEntries(added.map(({ name, value }) => [name, value])) }
    const value = this.#withoutOmitted(extended, given.schema, '')
    if (this.#nestedOmits.length > 0) this.#checkNamesakes(value, given.schema, '')
    copyFloatMarks(given.value, value)
    return { ...given, schema: this.#extend(given.schema, added), value }
  }

  /** The fields of the table's key that only the record's key has. */
  #fromKey(record: SinkRecord, row: SourceRow): Member[] {
    const { key, keySchema } = record
    const names = key === null ? [] : this.#keyNames(record)
    const missing = names.filter((name) => !name.includes('.') && !this.#hasField(row, name))
    if (missing.length === 0) return []

    checkTextKey(key)
    if (isObject(key)) return membersOf(keySchema, key).filter(({ name }) => missing.includes(name))
    return names.length === 1 ? [{ name: names[0], schema: keySchema, value: key }] : []
  }

  /** Records of one schema get one object, by which it is recognized later. */
  #extend(base: Schema | null, members: readonly Member[]): Schema | null {
    const added = members.flatMap(({ name, schema }) => (schema === null ? [] : [{ name, schema }]))
    if (members.length === 0 || (base === null && added.length === 0)) return base

    const last = this.#last
    const isLast = ({ name, schema }: Field, at: number) =>
      last?.added[at].name === name && last.added[at].schema === schema
    if (last?.base === base && last.added.length === added.length && added.every(isLast)) return last.schema

    const isOpen = base?.fields === undefined || base.isOpen === true || added.length < members.length
    const schema: Schema = { ...base, type: 'STRUCT', fields: [...(base?.fields ?? []), ...added], isOpen }
    this.#last = { base, added, schema }
    return schema
  }

  /** Throws for a JSON string, such as that of a jsonb column, which has an excluded field. */
  #checkText(text: string, path: string): void {
    const isInText = (inner: string): boolean => text.includes(JSON.stringify(inner.slice(inner.lastIndexOf('.') + 1)))
    const inner = this.#omitted.values().find((each) => each.startsWith(`${path}.`) && isInText(each))
    if (inner === undefined || !/^\s*[[{]/.test(text)) return

    const advice = this.#advise([COLUMN_SETTING + path, 'omit'])
    throw new ConfigError(
      `The field ${inner} cannot be excluded, because ${path} is a JSON string. To exclude the entire string, ${advice}`
    )
  }

  /** `isItem` means that the value is within the map at `path`, and is not that map. */
  #withoutOmitted(value: ConnectValue, schema: Schema | null, path: string, isItem = false): ConnectValue {
    if (!this.#omittedParents.has(path)) return value
    const item = (each: ConnectValue) => this.#withoutOmitted(each, schema?.values ?? null, path, true)
    const isKept = ([name]: [ConnectValue, ConnectValue]) => !this.#omitted.has(childPath(path, String(name)))

    if (Array.isArray(value)) return value.map(item)
    if (value instanceof Map) return new Map([...value].filter(isKept).map(([key, each]) => [key, item(each)]))
    if (typeof value === 'string') this.#checkText(value, path)
    if (!isObject(value)) return value

    const kept = Object.entries(value).filter(isKept)
    if (schema?.type === 'MAP') return objectFromEntries(kept.map(([key, each]) => [key, item(each)]))

    const hasItems = schema === null && this.#isPlainMap(value, path, isItem)
    return objectFromEntries(
      kept.map(([name, each]) => {
        const own = this.#withoutOmitted(each, fieldSchema(schema, name), childPath(path, name))
        return [name, hasItems ? item(own) : own]
      })
    )
  }

  /** Plain JSON writes a map as an object, and PHP also a list with gaps. */
  #isPlainMap(value: ConnectObject, path: string, isItem: boolean): boolean {
    const isDeclared = this.#maps.has(path) && !isItem
    return isDeclared || (path !== '' && Object.keys(value).every((name) => /^\d+$/.test(name)))
  }

  /** An excluded field may have moved deeper, as into a union or under an id. Only the user knows. */
  #checkNamesakes(value: ConnectValue, schema: Schema | null, path: string, isItem = false): void {
    const checkItem = (item: ConnectValue) => this.#checkNamesakes(item, schema?.values ?? null, path, true)
    if (Array.isArray(value)) value.forEach(checkItem)
    if (!isObject(value) && !(value instanceof Map)) return

    const isMap =
      value instanceof Map || schema?.type === 'MAP' || (schema === null && this.#isPlainMap(value, path, isItem))
    for (const [name, inner] of value instanceof Map ? value : Object.entries(value)) {
      const own = childPath(path, String(name))
      const omitted = this.#nestedOmits.find((each) => each.name === name && own.startsWith(each.prefix))
      if (omitted !== undefined && !this.#decided.has(own)) throw this.#describeNamesake(own, omitted)

      const isWatched = this.#nestedOmits.some(({ prefix }) => own.startsWith(prefix) || prefix.startsWith(`${own}.`))
      if (isMap) checkItem(inner)
      else if (isWatched) this.#checkNamesakes(inner, fieldSchema(schema, String(name)), own)
    }
  }

  #describeNamesake(path: string, { prefix, name }: NestedOmit): ConfigError {
    const rule = (field: string, text: string) => this.#advise([COLUMN_SETTING + field, text])
    const parent = prefix.slice(0, -1)
    const asMap = this.#maps.has(parent) ? '' : `. If the names in ${parent} are ids, ${rule(parent, 'map')}`
    return new ConfigError(
      `The field ${path} has the name of the excluded ${prefix}${name}. ` +
        `To exclude it too, ${rule(path, 'omit')}. To keep it, ${rule(path, NO_RULE)}${asMap}`
    )
  }
}
