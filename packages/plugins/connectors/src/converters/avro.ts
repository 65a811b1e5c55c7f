// The Avro format of the schema registry converters.

import {
  ConfigError,
  type ConnectObject,
  type ConnectValue,
  DataError,
  floatMark,
  isLong,
  isObject,
  markAt,
  markedObject,
  type Schema,
  type SchemaAndValue,
  type Settings,
  setMark,
  withoutMark
} from '@odradek/connect'
import { AvroModel, type AvroType, encodeLong } from '@odradek/schema-registry/avro-model'
import { AvroReader, AvroWriter } from './avro-binary.ts'
import { type AvroOptions, AvroSchemaBuilder, anythingSchema } from './avro-from-connect.ts'
import { ConnectSchemaBuilder } from './avro-to-connect.ts'
import { ANYTHING } from './avro-types.ts'
import { type Format, invalid, mapEntries } from './format.ts'
import { avroSettings } from './settings.ts'

const isDecimal = ({ kind, properties }: AvroType): boolean => kind === 'bytes' && properties.logicalType === 'decimal'

export function avroFormat(settings: Settings, { isExact = false, isNew = false, registers = false } = {}): Format {
  const matchConfluent = avroSettings.get(settings, 'match.confluent')
  const options: AvroOptions = {
    isExact,
    printsJavaFloats: matchConfluent,
    hasMetadata: avroSettings.get(settings, 'connect.meta.data'),
    isEnhanced: avroSettings.get(settings, 'enhanced.avro.schema.support'),
    scrubsNames: avroSettings.get(settings, 'scrub.invalid.names'),
    usesDefaults: !avroSettings.get(settings, 'ignore.default.for.nullables')
  }
  // Java's serializer writes bare bytes without their length.
  const isBare = ({ kind, properties }: AvroType): boolean => kind === 'bytes' && properties.logicalType === undefined
  // Decimals need a setting, because topics contain them both with and without a length, and the bytes can be
  // ambiguous.
  const isBareDecimal = (type: AvroType, { isOwnSchema }: { isOwnSchema: boolean }): boolean => {
    if (!isDecimal(type)) return false
    if (settings['odradek.bare.decimals'] !== undefined) return avroSettings.get(settings, 'odradek.bare.decimals')
    if (matchConfluent || !isNew) return matchConfluent
    if (isOwnSchema) return true
    throw new ConfigError(
      'A key or value that is only a decimal has two Avro encodings. Set odradek.bare.decimals for this converter: ' +
        'false if a connector created before Odradek 0.12 writes the topic, otherwise true'
    )
  }
  const withLength = (payload: Buffer, hasBareDecimals: boolean): Buffer => {
    if (hasBareDecimals) return Buffer.concat([encodeLong(payload.length), payload])
    const hasLength = [1, 2, 3].some((size) => payload.subarray(0, size).equals(encodeLong(payload.length - size)))
    if (hasLength) return payload
    throw new DataError('The decimal has no length before it: set odradek.bare.decimals=true for this converter')
  }
  return {
    schemaType: 'AVRO',
    describe(schema) {
      const given = withoutMark(schema)
      const text = JSON.stringify(given === null ? anythingSchema() : new AvroSchemaBuilder(options).type(given))
      const type = new AvroModel({ schema: text, imports: [] }).root
      return { text, name: type.fullName ?? type.inner.find(({ kind }) => kind === 'record')?.fullName }
    },
    writer(schema, registered) {
      const type = new AvroModel(registered).root
      const hasBareDecimals = isBareDecimal(type, { isOwnSchema: registers })
      return (value) => {
        if (isBare(type)) return value instanceof Uint8Array ? value : invalid('BYTES', value)
        const writer = new AvroWriter(options)
        if (withoutMark(schema) === null) writer.write(type, null, toAnything(schema, value))
        else writer.write(type, schema, value)
        const bytes = writer.finish()
        return hasBareDecimals ? new AvroReader(bytes, options).take() : bytes
      }
    },
    reader(registered, version) {
      const type = new AvroModel(registered).root
      const hasBareDecimals = isBareDecimal(type, { isOwnSchema: false })
      const read = (payload: Buffer): ConnectValue =>
        isBare(type)
          ? payload
          : new AvroReader(isDecimal(type) ? withLength(payload, hasBareDecimals) : payload, options).read(type)
      if (type.fullName === ANYTHING) return (payload) => fromAnything(read(payload) as ConnectObject)
      const schema = { ...(version !== undefined && { version }), ...new ConnectSchemaBuilder(options).schema(type) }
      return (payload) => ({ schema, value: read(payload) })
    }
  }
}

function toAnything(mark: Schema | null, value: ConnectValue): ConnectObject {
  if (value === null || value === undefined) return {}
  if (typeof value === 'number')
    return { [mark?.type === 'FLOAT32' ? 'float' : mark === null && isLong(value) ? 'long' : 'double']: value }
  if (typeof value !== 'object') return { [typeof value === 'bigint' ? 'long' : typeof value]: value }
  if (value instanceof Uint8Array) return { bytes: value }
  if (Array.isArray(value)) return { array: value.map((item, at) => toAnything(markAt(value, at, item), item)) }
  if (!(value instanceof Map) && !isObject(value)) invalid('a value without a schema', value)
  return {
    map: new Map(
      mapEntries(value).map(([key, item]) => [toAnything(null, key), toAnything(markAt(value, key, item), item)])
    )
  }
}

function fromAnything(anything: ConnectObject): SchemaAndValue {
  const [kind, value = null] = Object.entries(anything).find(([, item]) => item !== null) ?? []
  if (kind === 'float' || kind === 'double')
    return { schema: floatMark(value as number, kind === 'float' ? 32 : 64), value }
  if (kind === 'array') {
    const items = (value as ConnectObject[]).map(fromAnything)
    const array = items.map((item) => item.value)
    for (const [at, item] of items.entries()) setMark(array, at, item.schema)
    return { schema: null, value: array }
  }
  if (kind !== 'map') return { schema: null, value }
  const entries = [...(value as Map<ConnectObject, ConnectObject>)].map(
    ([key, item]) => [fromAnything(key).value, fromAnything(item)] as const
  )
  const map = entries.every(([key]) => typeof key === 'string')
    ? markedObject(entries.map(([key, item]) => [key as string, item.value, item.schema]))
    : new Map(entries.map(([key, item]) => [key, item.value]))
  return { schema: null, value: map }
}
