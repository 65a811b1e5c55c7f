// Generates an example record for a schema, for users to edit. Recursive types are omitted, and the number of values is
// limited. JSON Schema patterns and rarely used constraints are ignored.
import { isJsonObject, type JsonObject, parseExactJson } from '@odradek/base'
import protobufjs from 'protobufjs'
import { bytesMeaning, integerMeaning } from './avro/logical-types.ts'
import { AvroModel, type AvroType } from './avro/model.ts'
import { JsonSchemaModel } from './json-schema/model.ts'
import { protobufMapping } from './protobuf/json.ts'
import { CompiledFile } from './protobuf/serde.ts'
import type { ResolvedSchema } from './types.ts'

const VALUES_MAX = 1000
const LENGTH_MAX = 1000
const TEXTS: Readonly<Record<string, string>> = {
  date: '2024-08-13',
  time: '09:42:00Z',
  'date-time': '2024-08-13T09:42:00Z',
  uuid: '00000000-0000-4000-8000-000000000000',
  email: 'name@example.com',
  uri: 'https://example.com'
}
const AVRO_TIMES = [TEXTS.date, TEXTS['date-time'], '2024-08-13T09:42:00', '09:42:00']
const SCALARS: JsonObject = { null: null, boolean: false, bool: false, string: 'text', bytes: Buffer.of() }
const WELL_KNOWN: JsonObject = {
  Timestamp: { seconds: BigInt(Date.parse(TEXTS['date-time']) / 1000) },
  Value: { stringValue: 'text' },
  Any: undefined
}

const scalar = (type: string): unknown => (Object.hasOwn(SCALARS, type) ? SCALARS[type] : 0)
const listed = (item: unknown): unknown[] => (item === undefined ? [] : [item])

/** Indented JSON in the logical form. */
export function exampleRecord(schema: ResolvedSchema, message?: string): string {
  return JSON.stringify(new Example().create(schema, message) ?? null, undefined, 2)
}

class Example {
  readonly #open = new Set<unknown>()
  #count = 0

  create(schema: ResolvedSchema, message: string | undefined): unknown {
    if (schema.schemaType === 'AVRO') return this.#avro(new AvroModel(schema, { isLenient: true }).root)
    if (schema.schemaType === 'JSON') {
      const model = new JsonSchemaModel(schema)
      return this.#json(model, model.root)
    }
    const { type, write } = new CompiledFile(schema).writer(message)
    return parseExactJson(protobufMapping(schema).print(Buffer.concat(write(this.#message(type)))))
  }

  #within(type: unknown, create: () => unknown): unknown {
    if (this.#open.has(type) || ++this.#count > VALUES_MAX) return undefined
    this.#open.add(type)
    const value = create()
    this.#open.delete(type)
    return value
  }

  #avro(type: AvroType): unknown {
    const { kind, fields, inner, properties } = type
    return this.#within(type, () => {
      switch (kind) {
        case 'record':
          return Object.fromEntries(fields.map((field) => [field.name, this.#avro(field.type)]))
        case 'array':
          return listed(this.#avro(inner[0]))
        case 'map':
          return { key: this.#avro(inner[0]) }
        case 'enum':
          return (properties.symbols as string[])[0]
        case 'union': {
          const branches = inner.filter((each) => each.kind !== 'null')
          const branch = branches.find((each) => !this.#open.has(each))
          if (branch === undefined) return null
          return branches.length > 1 ? { [branch.fullName ?? branch.kind]: this.#avro(branch) } : this.#avro(branch)
        }
        case 'int':
        case 'long':
          return AVRO_TIMES.find((text) => integerMeaning(type).read(text) !== undefined) ?? 0
        case 'bytes':
        case 'fixed':
          return bytesMeaning(type).show(
            Buffer.alloc(kind === 'fixed' ? Math.min(Number(properties.size), LENGTH_MAX) : 0)
          )
        default:
          return kind === 'string' && properties.logicalType === 'uuid' ? TEXTS.uuid : scalar(kind)
      }
    })
  }

  #message(type: protobufjs.Type): unknown {
    // A date of zeros would fail every sink that reads the topic.
    if (type.fullName === '.google.type.Date') return { year: 2024, month: 8, day: 13 }
    if (type.fullName.startsWith('.google.protobuf.')) return type.name in WELL_KNOWN ? WELL_KNOWN[type.name] : {}
    const entries = (field: protobufjs.Field): [string, unknown][] => {
      const value = field.partOf && field.partOf.oneof[0] !== field.name ? undefined : this.#field(field)
      if (value === undefined) return []
      if (!(field instanceof protobufjs.MapField)) return [[field.name, field.repeated ? [value] : value]]
      return [[field.name, { [field.keyType === 'string' ? 'key' : String(scalar(field.keyType))]: value }]]
    }
    return this.#within(type, () => Object.fromEntries(type.fieldsArray.flatMap(entries)))
  }

  #field(field: protobufjs.Field): unknown {
    const { resolvedType, long, type } = field
    return this.#within(field, () => {
      if (resolvedType instanceof protobufjs.Type) return this.#message(resolvedType)
      return resolvedType === null ? (long ? 0n : scalar(type)) : Object.keys(resolvedType.values)[0]
    })
  }

  #json(model: JsonSchemaModel, schema: unknown): unknown {
    if (!isJsonObject(schema)) return undefined
    return this.#within(schema, () => {
      const given = [[schema.const], schema.examples, [schema.default ?? undefined], schema.enum]
        .flat()
        .find((each) => each !== undefined)
      if (given !== undefined) return given
      const choice = [schema.oneOf, schema.anyOf].flat().find((each) => isJsonObject(each) && each.type !== 'null')
      const parts = [schema.$ref && model.resolve(schema), schema.allOf, choice].flat()
      const values = [...parts.map((part) => this.#json(model, part)), this.#jsonByType(model, schema)].flatMap(listed)
      return values.length > 1 && values.every(isJsonObject)
        ? Object.fromEntries(values.flatMap(Object.entries))
        : values[0]
    })
  }

  #jsonByType(model: JsonSchemaModel, schema: JsonObject): unknown {
    const { properties, minimum, exclusiveMinimum, maximum = 0, minLength = 0, maxLength = LENGTH_MAX } = schema
    const types = [schema.type ?? (properties && 'object')].flat()
    const type = types.find((each) => each !== 'null') ?? types[0]
    switch (type) {
      case undefined:
        return undefined
      case 'object':
        return Object.fromEntries(
          Object.entries(properties ?? {}).map(([name, each]) => [name, this.#json(model, each)])
        )
      case 'array':
        return listed(this.#json(model, schema.items))
      case 'string':
        return (
          TEXTS[String(schema.format)] ??
          'text'.padEnd(Math.min(Number(minLength), LENGTH_MAX), 'x').slice(0, Number(maxLength))
        )
      case 'number':
      case 'integer':
        return typeof exclusiveMinimum === 'number' ? exclusiveMinimum + 1 : (minimum ?? Math.min(0, Number(maximum)))
      default:
        return scalar(String(type))
    }
  }
}
