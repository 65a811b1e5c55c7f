// The JSON Schema format of the schema registry converters, with the `connect.*` keywords of Confluent's converter.

import { numberDigits, parseExactJson, rawJson } from '@odradek/base'
import {
  type ConnectValue,
  DataError,
  DECIMAL,
  exactValue,
  type Field,
  hasRecursion,
  isJsonObject,
  isObject,
  type Json,
  JsonConverter,
  NumberText,
  objectFromEntries,
  parseExactly,
  parseJson,
  readField,
  type Schema,
  type SchemaType,
  ServiceError,
  type Settings,
  someSchema,
  WrongType,
  withoutMark
} from '@odradek/connect'
import { stringsInHashOrder } from '@odradek/java'
import type { ResolvedSchema } from '@odradek/schema-registry'
import { JsonSchemaModel } from '@odradek/schema-registry/json-schema-model'
import {
  enumSymbols,
  type Format,
  fieldValue,
  hasTextKeys,
  invalid,
  itemSchema,
  JSON_TEXT,
  mapEntries,
  ONE_OF,
  Structs,
  unsupported
} from './format.ts'
import { confluentNumber, inConfluentOrder } from './json-schema-order.ts'
import { UndeclaredProperties } from './json-undeclared.ts'
import { jsonSchemaSettings } from './settings.ts'

const NAMESPACE = 'io.confluent.connect.json'
const ENUM = `${NAMESPACE}.Enum`
/** The schema parameter that marks a string as holding the JSON of an untyped subschema. */
const FREE_FORM = 'odradek.free.form'
const UNTYPED: Schema = { type: 'STRING', name: JSON_TEXT, optional: true, parameters: { [FREE_FORM]: 'true' } }
const NULL_SYMBOL = '<NULL>'
/** Low match scores: an untyped branch is chosen only if no typed branch matches, and "NaN" is a number only as a last resort. */
const UNTYPED_MATCH_SCORE = 0.5
const NON_FINITE_MATCH_SCORE = 0.25
const TYPES_MAX = 100_000
const MERGE_DEPTH_MAX = 200

interface Node {
  readonly [keyword: string]: unknown
  readonly properties?: Readonly<Record<string, Node>>
  readonly required?: readonly string[]
}

interface Options {
  readonly isNumeric: boolean
  readonly isOpen: boolean
  readonly hasOptionals: boolean
  /** Keywords and properties are in the order of Confluent's converter. */
  readonly usesConfluentOrder: boolean
  readonly printsJavaNumbers: boolean
  /** A constant string is a string, and not an enum with one symbol. */
  readonly ignoresStringConstants: boolean
  /** Also reads undeclared properties, which Confluent's converter drops, and a whole schema without a type. */
  readonly isExact: boolean
}

export function jsonSchemaFormat(
  settings: Settings,
  { isExact = false, keepsValues = false, checksUndeclared = false, isNew = false } = {}
): Format {
  const decimalFormat = jsonSchemaSettings.get(settings, 'decimal.format')
  const usesDefaults = !jsonSchemaSettings.get(settings, 'ignore.default.for.nullables')
  const values = new JsonValues(
    new JsonConverter(
      { 'decimal.format': decimalFormat, 'replace.null.with.default': 'false' },
      { isExact, keepsValues }
    ),
    usesDefaults
  )
  const matchConfluent = jsonSchemaSettings.get(settings, 'match.confluent')
  const byDefault = matchConfluent || !checksUndeclared ? 'drop' : isNew ? 'keep' : 'stop'
  const undeclared = jsonSchemaSettings.get(settings, 'odradek.undeclared.properties') ?? byDefault
  const options: Options = {
    isExact,
    usesConfluentOrder: matchConfluent,
    printsJavaNumbers: matchConfluent,
    ignoresStringConstants: matchConfluent,
    isNumeric: decimalFormat === 'NUMERIC',
    isOpen: jsonSchemaSettings.get(settings, 'object.additional.properties'),
    hasOptionals: jsonSchemaSettings.get(settings, 'use.optional.for.nonrequired')
  }
  return {
    schemaType: 'JSON',
    describe(schema) {
      if (schema === null || withoutMark(schema) === null) throw unsupported('A value without a schema')
      if (hasRecursion(schema)) throw unsupported('Writing a recursive type')
      const node = describeNode(schema, { ...options, values })
      return { text: JSON.stringify(options.usesConfluentOrder ? inConfluentOrder(node) : node), name: schema.name }
    },
    writer: (schema) => (value) => Buffer.from(values.write(itemSchema(schema), value)),
    reader(registered, version) {
      const schema = {
        ...(version !== undefined && { version }),
        ...new SchemaReader(registered, values, options).root()
      }
      const hasDecimals = registered.schema.includes(DECIMAL)
      const parse = (payload: Buffer) =>
        isExact && !hasDecimals ? parseExactly(payload) : parseJson(payload, hasDecimals)
      const onUndeclared = undeclared === 'stop' ? stopAtUndeclared : () => undefined
      const properties =
        undeclared === 'drop' ? undefined : new UndeclaredProperties(schema, { findBranch, onUndeclared })
      return (payload) => {
        const json = parse(payload)
        const whole = properties?.schemaFor(json) ?? schema
        return { schema: whole, value: values.read(whole, json) }
      }
    }
  }
}

/** An existing sink has dropped such properties so far, and they may be private. */
function stopAtUndeclared(path: string): never {
  throw new ServiceError(
    `The record has the property ${path}, which its JSON Schema does not declare. ` +
      'Set odradek.undeclared.properties for the value converter: keep delivers such properties, and drop omits them'
  )
}

function describeNode(schema: Schema, options: Options & { values: JsonValues }): Node {
  const { type, name, fields = [] } = schema
  const indexed = (inner: Schema, index: number): Node => ({ ...describeNode(inner, options), 'connect.index': index })
  const nullable = schema.optional === true ? [{ type: 'null' }] : []
  if (name === ONE_OF)
    return { oneOf: [...nullable, ...fields.map((field, at) => indexed({ ...field.schema, optional: false }, at))] }
  const object = (members: [string, Schema][]): Node => ({
    type: 'object',
    properties: Object.fromEntries(members.map(([key, inner], at) => [key, indexed(inner, at)]))
  })
  let base: Node
  if (type === 'STRUCT')
    base = {
      ...object(fields.map((field) => [field.name, field.schema])),
      ...(!options.isOpen && { additionalProperties: false })
    }
  else if (type === 'ARRAY') base = { type: 'array', items: describeNode(itemSchema(schema.values), options) }
  else if (type === 'MAP' && hasTextKeys(schema))
    base = {
      type: 'object',
      'connect.type': 'map',
      additionalProperties: describeNode(itemSchema(schema.values), options)
    }
  else if (type === 'MAP')
    base = {
      type: 'array',
      'connect.type': 'map',
      items: object([
        ['key', itemSchema(schema.keys)],
        ['value', itemSchema(schema.values)]
      ])
    }
  else if (schema.parameters?.[ENUM] !== undefined)
    base = { enum: enumSymbols(schema, ENUM).map(([symbol]) => (symbol === NULL_SYMBOL ? null : symbol)) }
  else if (type === 'STRING' || type === 'BOOLEAN') base = { type: type.toLowerCase() }
  else {
    const isNumber = type.startsWith('FLOAT') || (name === DECIMAL && options.isNumeric)
    base = { type: isNumber ? 'number' : type === 'BYTES' ? 'string' : 'integer', 'connect.type': type.toLowerCase() }
  }
  const parameters = Object.entries(schema.parameters ?? {}).filter(
    ([key]) => !key.startsWith(NAMESPACE) && key !== FREE_FORM
  )
  const node = {
    ...base,
    title: name,
    description: schema.doc,
    default:
      schema.default === undefined || schema.default === null
        ? undefined
        : parseExactJson(
            options.values.write(schema, schema.default),
            options.printsJavaNumbers ? confluentNumber : keepLong
          ),
    'connect.version': schema.version,
    'connect.parameters': parameters.length === 0 ? undefined : Object.fromEntries(parameters)
  }
  return nullable.length === 0 ? node : { oneOf: [...nullable, node] }
}

const isLongInteger = (digits: string): boolean => /^-?\d+$/.test(digits) && !Number.isSafeInteger(Number(digits))
const keepLong = (digits: string, value: number): unknown => (isLongInteger(digits) ? rawJson(digits) : value)

/** Replaces the defaults that JSON.parse rounded in `rounded` with their digits from `exact`. */
function restoreLongDefaults(rounded: unknown, exact: unknown): void {
  if (typeof rounded !== 'object' || rounded === null) return
  for (const [key, inner] of Object.entries(rounded)) {
    const other = (exact as Node)[key]
    const digits = key === 'default' ? (numberDigits(other) ?? '') : ''
    if (isLongInteger(digits)) Object.assign(rounded, { default: new NumberText(digits) })
    else restoreLongDefaults(inner, other)
  }
}

/** Use one instance per schema. */
class SchemaReader {
  readonly #model: JsonSchemaModel
  readonly #values: JsonValues
  readonly #options: Options
  readonly #structs = new Structs<Field>()
  /**
   * The field lists that are still being built, and the merged lists that must wait for them, with their merge
   * callbacks.
   */
  readonly #unfinished = new Map<Schema['fields'], (() => void) | undefined>()
  /** The nodes visited since entering the innermost struct, to detect cycles. */
  #open = new Set<Node>()
  #count = 0

  constructor(schema: ResolvedSchema, values: JsonValues, options: Options) {
    this.#model = new JsonSchemaModel(schema)
    restoreLongDefaults(this.#model.root, this.#model.exact)
    this.#values = values
    this.#options = options
  }

  root(): Schema {
    const schema = this.#schema(this.#model.root as Node)
    if (schema.parameters?.[FREE_FORM] !== undefined && !this.#options.isExact)
      throw unsupported('A JSON Schema without a type')
    for (const finish of this.#unfinished.values()) finish?.()
    return schema
  }

  #fields(type: object, build: () => Field[]): readonly Field[] {
    return this.#structs.members(type, (list) => {
      const outer = this.#open
      this.#open = new Set()
      this.#unfinished.set(list, undefined)
      const fields = build()
      this.#unfinished.delete(list)
      this.#open = outer
      return fields
    })
  }

  #isUnfinished(schema: Schema): boolean {
    return this.#structs.hasRecursion && someSchema(schema, ({ fields }) => this.#unfinished.has(fields))
  }

  #schema(node: Node): Schema {
    if (this.#open.has(node)) throw unsupported('A JSON Schema that contains itself outside of an object or a oneOf')
    if (++this.#count > TYPES_MAX) throw unsupported(`A schema of more than ${TYPES_MAX} types`)
    this.#open.add(node)
    const base = this.#base(node)
    this.#open.delete(node)
    const { title, description, 'connect.version': version, 'connect.parameters': parameters } = node
    const schema: Schema = {
      ...(typeof title === 'string' && { name: title }),
      ...base,
      ...(this.#options.isExact && base.type === 'STRUCT' && { isOpen: true }),
      ...(typeof version === 'number' && { version }),
      ...(typeof description === 'string' && { doc: description }),
      ...(parameters !== undefined && { parameters: { ...base.parameters, ...parameters } })
    }
    // A default cannot be decoded while the type's fields are still unknown.
    if (node.default !== undefined && JSON.stringify(node.default) !== '[]' && this.#isUnfinished(schema)) return schema
    // Connect replaces null with the default, so Confluent's converter drops the default of a nullable schema.
    return node.default === undefined || node.default === null || base.optional === true
      ? schema
      : { ...schema, default: this.#values.read(schema, node.default as Json) }
  }

  #base(node: Node): Schema {
    const { $ref, type, properties = {}, required = [], 'connect.type': own } = node
    const inner = (one: unknown): Schema => this.#schema((one ?? {}) as Node)
    if (typeof $ref === 'string') return inner(this.#model.resolve(node))
    if (Array.isArray(node.allOf)) return this.#merged(node, node.allOf)
    const { title: _, default: __, ...rest } = node
    const choices = Array.isArray(type) ? type.map((one): Node => ({ ...rest, type: one })) : this.#branches(node)
    if (choices !== undefined) {
      const others = choices.filter((one) => one.type !== 'null')
      const optional = others.length < choices.length
      if (others.length === 1) return { ...inner(others[0]), optional }
      return {
        type: 'STRUCT',
        name: ONE_OF,
        optional,
        fields: this.#fields(Array.isArray(type) ? type : choices, () =>
          others.map((one, at) => ({ name: `${ONE_OF}.field.${at}`, schema: { ...inner(one), optional: true } }))
        )
      }
    }
    const isConstant = node.const !== undefined && !(this.#options.ignoresStringConstants && type === 'string')
    const symbols = (node.enum ?? (isConstant ? [node.const] : undefined)) as unknown[] | undefined
    if (symbols?.every((symbol) => typeof symbol === 'string' || symbol === null)) {
      const entries = symbols.map((symbol) => [`${ENUM}.${symbol ?? NULL_SYMBOL}`, symbol ?? NULL_SYMBOL])
      return {
        type: 'STRING',
        optional: symbols.includes(null),
        parameters: { [ENUM]: '', ...Object.fromEntries(entries) }
      }
    }
    const entry = (node.items as Node | undefined)?.properties
    if (own === 'map' && type === 'array') return { type: 'MAP', keys: inner(entry?.key), values: inner(entry?.value) }
    if (own === 'map') return { type: 'MAP', keys: { type: 'STRING' }, values: inner(node.additionalProperties) }
    if (type === 'array') return { type: 'ARRAY', values: inner(node.items) }
    if (type === 'object' || node.properties !== undefined) {
      const names = Object.keys(properties)
      const members = (this.#options.usesConfluentOrder ? stringsInHashOrder(names) : names).map((name, at) => ({
        name,
        one: properties[name],
        index: Number(properties[name]['connect.index'] ?? at)
      }))
      const build = () =>
        members
          .sort((a, b) => a.index - b.index)
          .map(({ name, one }) => ({
            name,
            schema:
              this.#options.hasOptionals && !required.includes(name) ? { ...inner(one), optional: true } : inner(one)
          }))
      return { type: 'STRUCT', fields: this.#fields(properties, build) }
    }
    const found = /^(?:int(?:8|16|32|64)|float(?:32|64)|bytes)$/.test(String(own))
      ? String(own)
      : { integer: 'int64', number: 'float64', string: 'string', boolean: 'boolean' }[String(type)]
    return found === undefined ? UNTYPED : { type: found.toUpperCase() as SchemaType }
  }

  #hasType(node: Node): boolean {
    return this.#model.parts(node).some((one) => one.type ?? one.properties ?? one.enum ?? one.const)
  }

  /** The branches of oneOf or anyOf, unless they only add conditions, such as `required`, to the node's own type. */
  #branches(node: Node): Node[] | undefined {
    const branches = (node.oneOf ?? node.anyOf) as Node[] | undefined
    if (branches === undefined) return undefined
    if (node.properties !== undefined) {
      const parts = branches.flatMap((branch) => this.#model.parts(branch))
      if (parts.some(({ type = 'object', properties }) => type !== 'object' || properties !== undefined))
        throw unsupported('A JSON Schema with properties beside oneOf or anyOf')
      return undefined
    }
    // Existing Iceberg tables have a column for each untyped branch.
    const isPrimitive = /^(?:string|integer|number|boolean)$/.test(String(node.type)) && !this.#options.isExact
    return isPrimitive && !branches.some((branch) => this.#hasType(branch)) ? undefined : branches
  }

  /** Resolves allOf: merges the fields of all subschemas, or returns the first subschema if it is not a struct. */
  #merged({ allOf: _, default: __, ...own }: Node, parts: readonly Node[]): Schema {
    const schemas = [...parts, own].filter((part) => this.#hasType(part)).map((part) => this.#schema(part))
    if (schemas.length === 0) return UNTYPED
    const optional = schemas.every((one) => one.optional)
    if (schemas.length === 1 || schemas[0].type !== 'STRUCT') return { ...schemas[0], optional }
    if (schemas.some(({ type, name }) => type !== 'STRUCT' || name === ONE_OF))
      throw unsupported('allOf with oneOf or anyOf')
    if (!schemas.some((one) => this.#isUnfinished(one)))
      return { type: 'STRUCT', optional, fields: this.#mergeFields(schemas) }
    const fields: Field[] = []
    this.#unfinished.set(fields, () => {
      this.#unfinished.set(fields, refuseRecursiveMerge)
      fields.push(...this.#mergeFields(schemas))
      this.#unfinished.delete(fields)
    })
    return { type: 'STRUCT', optional, fields }
  }

  #mergeFields(structs: readonly Schema[], depth = 0): Field[] {
    if (depth > MERGE_DEPTH_MAX || ++this.#count > TYPES_MAX) refuseRecursiveMerge()
    for (const { fields } of structs) this.#unfinished.get(fields)?.()
    const all = structs.flatMap(({ fields = [] }) => fields)
    return Array.from(
      Map.groupBy(all, ({ name }) => name),
      ([name, same]) => {
        const schemas = same.map(({ schema }) => schema)
        const differ = schemas[0].type === 'STRUCT' && schemas.some(({ fields }) => fields !== schemas[0].fields)
        return { name, schema: differ ? { ...schemas[0], fields: this.#mergeFields(schemas, depth + 1) } : schemas[0] }
      }
    )
  }
}

function refuseRecursiveMerge(): never {
  throw unsupported('allOf with several recursive types for one property')
}

/** Differs from the JsonConverter for unions, maps with non-string keys, and absent fields. */
class JsonValues {
  readonly #leaves: JsonConverter
  readonly #usesDefaults: boolean

  constructor(leaves: JsonConverter, usesDefaults: boolean) {
    this.#leaves = leaves
    this.#usesDefaults = usesDefaults
  }

  write(schema: Schema, value: ConnectValue): string {
    const { type, fields = [] } = schema
    const item = (one: ConnectValue): string => this.write(itemSchema(schema.values), one)
    if (value === null || value === undefined) return this.#leaves.writeValue(schema, null)
    if (type === 'ARRAY' && Array.isArray(value)) return `[${value.map(item).join()}]`
    if (type === 'MAP' && hasTextKeys(schema))
      return `{${mapEntries(value)
        .map(([key, one]) => `${JSON.stringify(key)}:${item(one)}`)
        .join()}}`
    if (type === 'MAP')
      return `[${mapEntries(value)
        .map(([key, one]) => `{"key":${this.write(itemSchema(schema.keys), key)},"value":${item(one)}}`)
        .join()}]`
    if (type !== 'STRUCT') return this.#leaves.writeValue(schema, value)
    const struct = isObject(value) ? value : invalid('STRUCT', value)
    const members = fields.map((field) => ({
      field,
      one: fieldValue(struct, field.name, field.schema, this.#usesDefaults)
    }))
    if (schema.name !== ONE_OF) {
      const given = members.filter(({ field, one }) => one !== null || field.schema.optional === true)
      return `{${given.map(({ field, one }) => `${JSON.stringify(field.name)}:${this.write(field.schema, one)}`).join()}}`
    }
    const chosen = members.find(({ one }) => one !== null)
    return chosen === undefined ? 'null' : this.write(chosen.field.schema, chosen.one)
  }

  read(schema: Schema, json: Json | undefined): ConnectValue {
    const { type, fields = [] } = schema
    const item = (one: Json | undefined): ConnectValue => this.read(itemSchema(schema.values), one)
    if (json === null && schema.optional === true && !this.#usesDefaults) return null
    if (json === undefined || json === null)
      return schema.default ?? (json === undefined ? null : this.#leaves.readValue(schema, null))
    if (schema.parameters?.[FREE_FORM] !== undefined) return formatJson(json)
    if (schema.name === ONE_OF) {
      const chosen = findBranch(schema, json)
      if (chosen === undefined) throw new DataError('Did not find matching oneof field for data')
      return objectFromEntries(
        fields.map((field) => [field.name, field === chosen ? this.read(field.schema, json) : null])
      )
    }
    // Java would silently read a value of the wrong type as 0, false or null.
    if (matchScore(schema, json) === 0 && !(type === 'STRUCT' && isJsonObject(json))) throw new WrongType(schema)
    if (Array.isArray(json))
      return type === 'ARRAY'
        ? json.map(item)
        : new Map(json.map((entry) => [this.read(itemSchema(schema.keys), entry?.key), item(entry?.value)]))
    if (!isJsonObject(json)) return this.#leaves.readValue(schema, json)
    if (type === 'MAP') return objectFromEntries(Object.entries(json).map(([key, one]) => [key, item(one)]))
    const read = ({ name, schema: inner }: Field) =>
      this.read(inner, Object.hasOwn(json, name) ? json[name] : undefined)
    const declared = fields.map((field): [string, ConnectValue] => [field.name, readField(field, read)])
    const struct = objectFromEntries(declared)
    if (!schema.isOpen) return struct
    const others = Object.keys(json).filter((name) => !Object.hasOwn(struct, name))
    if (others.length === 0) return struct
    return objectFromEntries([...declared, ...others.map((name) => [name, exactValue(json[name])] as const)])
  }
}

function findBranch({ fields = [] }: Schema, json: Json): Field | undefined {
  return fields
    .filter((field) => matchScore(field.schema, json) > 0)
    .sort((a, b) => matchScore(b.schema, json) - matchScore(a.schema, json))[0]
}

const formatJson = (json: Json): string =>
  JSON.stringify(json, (_, value) => (value instanceof NumberText ? rawJson(value.text) : value))

/** Scores how well a value matches a schema: 0 for a different type, and for a struct the number of matching fields. */
function matchScore(schema: Schema, json: Json): number {
  const { type, name, fields = [] } = schema
  if (schema.parameters?.[FREE_FORM] !== undefined) return UNTYPED_MATCH_SCORE
  if (type === 'STRUCT') {
    const present = isJsonObject(json) ? fields.filter((field) => Object.hasOwn(json, field.name)) : []
    return present.reduce(
      (sum, field) =>
        sum +
        1 +
        (field.schema.type === 'STRUCT' ? matchScore(field.schema, (json as Record<string, Json>)[field.name]) : 0),
      0
    )
  }
  const number = json instanceof NumberText ? Number(json.text) : json
  const isText = typeof json === 'string'
  if (isText && type.startsWith('FLOAT') && /^(?:NaN|-?Infinity)$/.test(json)) return NON_FINITE_MATCH_SCORE
  let fits = type === 'BOOLEAN' ? typeof json === 'boolean' : isText || (name === DECIMAL && typeof number === 'number')
  if (type.startsWith('INT')) fits = Number.isInteger(number)
  else if (type.startsWith('FLOAT')) fits = typeof number === 'number'
  else if (type === 'ARRAY' || type === 'MAP')
    fits = type === 'MAP' && hasTextKeys(schema) ? isJsonObject(json) : Array.isArray(json)
  return fits ? Number.MAX_SAFE_INTEGER : 0
}
