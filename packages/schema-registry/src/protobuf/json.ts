// Protobuf records in ProtoJSON. protobufjs maps the well-known types. Other messages are mapped here, because people
// search for fields that have their default, and a refusal must name its path.
import { isJsonObject, type JsonObject, parseExactJson } from '@odradek/base'
import protobufjs from 'protobufjs'
import protojson from 'protobufjs/ext/protojson.js'
import { messageOf } from '../errors.ts'
import { type JsonMapping, parseCell, readBase64, readFloat, readScaled, showScalar } from '../json-values.ts'
import type { SchemaTexts } from '../types.ts'
import { CompiledFile } from './serde.ts'

/** Any JSON is a value of these. */
const FREE_FORM = /^\.google\.protobuf\.(Struct|Value|ListValue)$/
const WRAPPER = /^\.google\.protobuf\.(Double|Float|U?Int(32|64)|Bool|String|Bytes)Value$/
const SPECIAL = /^\.google\.protobuf\.(Timestamp|Duration|FieldMask|Any)$/
const NULLABLE = /^\.google\.protobuf\.(Null)?Value$/
const KIND = /^(null|number|string|bool|struct|list)(Value|_value)$/
const EXACT = { longs: BigInt }

const mapValues = (value: JsonObject, convert: (each: unknown, key: string) => unknown): JsonObject =>
  Object.fromEntries(Object.entries(value).map(([key, each]) => [key, convert(each, key)]))
const printedName = ({ declaringField: extension, jsonName }: protobufjs.Field): string =>
  extension ? `[${extension.fullName.slice(1).replace(/\w+$/, extension.protoName ?? '$&')}]` : String(jsonName)
const findField = ({ fieldsArray }: protobufjs.Type, key: string): protobufjs.Field | undefined =>
  fieldsArray.find((field) => printedName(field) === key) ??
  fieldsArray.find(({ name, protoName }) => name === key || protoName === key)

export function protobufMapping(schema: SchemaTexts, message: string | undefined): JsonMapping {
  const file = new CompiledFile(schema)
  const { type: written, write } = file.writer(message)
  return {
    print(payload) {
      const { type, bytes } = file.message(payload)
      return JSON.stringify(showMessage(type, type.toObject(type.decode(bytes), EXACT)))
    },
    encode: (text) => write(readMessage(written, parseExactJson(text), '')),
    readCell(name, cell) {
      const field = findField(written, name)
      if (field === undefined || field.repeated || field.map) return parseCell(cell)
      if (/^(string|bytes)$/.test(field.type)) return cell === '' && field.partOf ? null : cell
      return /\.(String|Bytes)Value$/.test(field.type) ? cell || null : parseCell(cell)
    }
  }
}

/** The Values of a Struct or a Value whose JSON looks like its fields, as a serde has them; otherwise undefined. */
function valuesByFields({ name }: protobufjs.Type, json: unknown): JsonObject[] | undefined {
  const isValue = (each: unknown): each is JsonObject => {
    if (!isJsonObject(each)) return false
    const { kind, ...rest } = each
    const key = Object.keys(rest).join()
    return KIND.test(key) && (kind ?? key) === key
  }
  if (name === 'Value') return isValue(json) ? [json] : undefined
  if (!isJsonObject(json) || Object.keys(json).length !== 1 || !isJsonObject(json.fields)) return undefined
  const values = Object.values(json.fields)
  return values.every(isValue) ? values : undefined
}

/** Earlier releases printed and took a Struct by its fields. Only `kind` tells that from plain JSON. */
function isGivenByFields(type: protobufjs.Type, json: unknown, path: string): boolean {
  if (type.name === 'ListValue') return isJsonObject(json)
  const values = valuesByFields(type, json)
  if (values === undefined) return false
  if (values.some((each) => 'kind' in each)) return true
  throw new Error(
    `${path || 'the value'} may be plain JSON or the fields of a ${type.name}: write it as plain JSON without these ` +
      'fields, or give each value its kind, as in {"stringValue":"a","kind":"stringValue"}'
  )
}

function showMessage(type: protobufjs.Type, message: JsonObject): unknown {
  if (FREE_FORM.test(type.fullName)) {
    const json = protojson.toJson(type, message)
    // JSON that looks like fields could not be sent again.
    return valuesByFields(type, json) ? type.toObject(type.fromObject(message), { oneofs: true, objects: true }) : json
  }
  try {
    if (SPECIAL.test(type.fullName)) return protojson.toJson(type, message)
  } catch {
    // An Any of an unknown type and a time beyond the year 9999 are shown by their fields.
  }
  const entries = type.fieldsArray.flatMap((field): [string, unknown][] => {
    const value = Object.hasOwn(message, field.name) ? message[field.name] : undefined
    const show = (each: unknown) => showField(field, each)
    if (field.map) return [[printedName(field), mapValues((value ?? {}) as JsonObject, show)]]
    if (field.repeated) return [[printedName(field), ((value ?? []) as unknown[]).map(show)]]
    const hasPresence = field.hasPresence || field.resolvedType instanceof protobufjs.Type
    if (value === undefined && hasPresence && !WRAPPER.test(type.fullName)) return []
    return [[printedName(field), show(value ?? (field.long ? 0 : field.bytes ? '' : field.typeDefault))]]
  })
  return WRAPPER.test(type.fullName) ? entries[0][1] : Object.fromEntries(entries)
}

function showField({ resolvedType }: protobufjs.Field, value: unknown): unknown {
  if (resolvedType instanceof protobufjs.Type) return showMessage(resolvedType, (value ?? {}) as JsonObject)
  if (resolvedType === null) return showScalar(value)
  return NULLABLE.test(resolvedType.fullName) ? null : (resolvedType.valuesById[value as number] ?? value)
}

/** Only converts: the writer refuses what does not fit. A time and a wrapper may also be given by their fields. */
function readMessage(
  type: protobufjs.Type,
  value: unknown,
  path: string,
  outer?: protobufjs.NamespaceBase | null
): unknown {
  // All within a Struct that is given by its fields is given so too.
  const isFreeForm =
    FREE_FORM.test(type.fullName) && !FREE_FORM.test(outer?.fullName ?? '') && !isGivenByFields(type, value, path)
  if (isFreeForm || (SPECIAL.test(type.fullName) && (!isJsonObject(value) || '@type' in value))) {
    const keepLong = (digits: string, number: number) =>
      isFreeForm || digits === String(number) || !/^-?\d{16,}$/.test(digits) ? number : digits
    try {
      return type.toObject(protojson.fromJson(type, parseExactJson(JSON.stringify(value), keepLong)), EXACT)
    } catch (error) {
      throw new Error(`${path || 'the value'} is not a valid ${type.name}: ${messageOf(error)}`)
    }
  }
  if (!isJsonObject(value))
    return WRAPPER.test(type.fullName) && value !== null ? readMessage(type, { value }, path) : false
  const message = new Map<string, unknown>()
  for (const [key, each] of Object.entries(value)) {
    const field = findField(type, key)
    const at = path === '' ? key : `${path}.${key}`
    if (field === undefined) {
      // The name of a oneof may only repeat which of its fields is set.
      if (type.oneofs?.[key]?.oneof?.includes(each as string)) continue
      throw new Error(`${at} is not a field of ${type.name}`)
    }
    if (message.has(field.name)) throw new Error(`${at} is given twice`)
    const read = (one: unknown, step: string | number) => readField(field, one, `${at}[${step}]`)
    const isList = field.map || field.repeated
    if (each === null && (isList || !NULLABLE.test(field.resolvedType?.fullName ?? ''))) continue
    // The serde would write a long of 0, which other writers leave out. A key must keep its bytes.
    if (field.long && !isList && !field.hasPresence && readScaled(each) === 0n) continue
    if (field.map) message.set(field.name, isJsonObject(each) && mapValues(each, read))
    else message.set(field.name, isList ? Array.isArray(each) && each.map(read) : readField(field, each, at))
  }
  return Object.fromEntries(message)
}

function readField({ resolvedType, type, parent }: protobufjs.Field, value: unknown, path: string): unknown {
  if (resolvedType instanceof protobufjs.Type) return readMessage(resolvedType, value, path, parent)
  if (resolvedType !== null) return value === null && NULLABLE.test(resolvedType.fullName) ? 0 : value
  if (type.endsWith('64')) return readScaled(value) ?? value
  if (type.endsWith('32')) return Number(readScaled(value))
  if (type === 'float' || type === 'double') return readFloat(value, type) ?? false
  if (type !== 'bytes' || typeof value !== 'string') return value
  return (
    readBase64(
      value
        .replaceAll('-', '+')
        .replaceAll('_', '/')
        .padEnd(Math.ceil(value.length / 4) * 4, '=')
    ) ?? value
  )
}
