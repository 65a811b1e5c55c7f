// Encodes and decodes Avro directly from and to Connect values. The serde's values have different representations of
// unions, longs and logical types.

import {
  type ConnectObject,
  type ConnectValue,
  DATE,
  DataError,
  Decimal,
  isObject,
  objectFromEntries,
  type Schema,
  toTicks
} from '@odradek/connect'
import { AvroInput, AvroOutput, type AvroType } from '@odradek/schema-registry/avro-model'
import { type AvroOptions, avroName } from './avro-from-connect.ts'
import { defaultValue, logicalSchema, soleNonNullBranch } from './avro-to-connect.ts'
import { branchName, isMapEntries } from './avro-types.ts'
import { DAY_MS, fieldValue, invalid, mapEntries } from './format.ts'

const DEPTH_MAX = 200

export class AvroReader extends AvroInput {
  readonly #options: AvroOptions

  constructor(bytes: Buffer, options: AvroOptions) {
    super(bytes, DataError)
    this.#options = options
  }

  read(type: AvroType, depth = 0): ConnectValue {
    if (depth > DEPTH_MAX) throw new DataError(`Avro data is nested more than ${DEPTH_MAX} deep`)
    const { kind, inner, properties } = type
    switch (kind) {
      case 'null':
        return null
      case 'boolean':
        return this.boolean()
      case 'float':
        return this.float()
      case 'double':
        return this.double()
      case 'string':
        return this.string()
      case 'enum':
        return this.choice(properties.symbols as string[])
      case 'record':
        return objectFromEntries(type.fields.map((field) => [field.name, this.read(field.type, depth + 1)]))
      case 'map':
        return objectFromEntries(this.items(() => [this.string(), this.read(inner[0], depth + 1)] as const))
      case 'array': {
        const items = this.items(() => this.read(inner[0], depth + 1))
        return isMapEntries(type) ? new Map((items as ConnectObject[]).map(({ key, value }) => [key, value])) : items
      }
      case 'union': {
        const branch = this.choice(inner)
        const value = this.read(branch, depth + 1)
        if (value === null || soleNonNullBranch(type) !== undefined) return value
        const others = inner.filter((one) => one.kind !== 'null')
        return objectFromEntries(
          others.map((one) => [branchName(one, this.#options.isEnhanced), one === branch ? value : null])
        )
      }
      default:
        return this.#logical(type)
    }
  }

  #logical(type: AvroType): ConnectValue {
    const logical = logicalSchema(type)
    if (type.kind === 'bytes' || type.kind === 'fixed') {
      const bytes = this.take(Number(type.kind === 'fixed' ? type.properties.size : this.long()))
      return logical === undefined ? bytes : Decimal.fromBytes(bytes, Number(logical.parameters?.scale))
    }
    const number = this.long()
    if (logical === undefined) return number
    const date = new Date(Number(number) * (logical.name === DATE ? DAY_MS : 1))
    if (Number.isNaN(date.getTime())) throw new DataError(`The time ${number} is beyond the year 275760`)
    return date
  }
}

export class AvroWriter extends AvroOutput {
  readonly #options: AvroOptions

  constructor(options: AvroOptions) {
    super()
    this.#options = options
  }

  /** `schema` provides the field defaults, and the field names before scrubbing. */
  write(type: AvroType, schema: Schema | null | undefined, value: ConnectValue): void {
    const { kind, inner, properties } = type
    if (kind === 'union') this.#union(type, schema, value)
    else if (value === null || value === undefined) {
      if (kind !== 'null') throw new DataError('Found null value for non-optional schema')
    } else if (kind === 'record') this.#record(type, schema, isObject(value) ? value : invalid('STRUCT', value))
    else if (kind === 'map' || isMapEntries(type))
      this.#items(mapEntries(value), ([key, item]) => {
        if (kind === 'map') this.string(typeof key === 'string' ? key : invalid('STRING', key))
        else this.write(inner[0].fields[0].type, schema?.keys, key)
        this.write(kind === 'map' ? inner[0] : inner[0].fields[1].type, schema?.values, item)
      })
    else if (kind === 'array')
      this.#items(Array.isArray(value) ? value : invalid('ARRAY', value), (item) =>
        this.write(inner[0], schema?.values, item)
      )
    else if (kind === 'enum') {
      const index = (properties.symbols as ConnectValue[]).indexOf(value)
      if (index < 0) throw new DataError(`A value is not a symbol of the enum ${type.fullName}`)
      this.long(index)
    } else this.#primitive(type, value)
  }

  #primitive(type: AvroType, given: ConnectValue): void {
    const { kind } = type
    const logical = logicalSchema(type)
    if (kind === 'bytes' || kind === 'fixed') {
      this.#bytes(type, logical, given)
      return
    }
    const value = logical === undefined ? given : toTicks(logical, given)
    if (kind === 'string' && typeof value === 'string') this.string(value)
    else if (kind === 'boolean' && typeof value === 'boolean') this.boolean(value)
    else if ((kind === 'float' || kind === 'double') && typeof value === 'number') this[kind](value)
    else if ((kind === 'int' || kind === 'long') && (typeof value === 'bigint' || Number.isInteger(value))) {
      const whole = BigInt(value as number)
      if (BigInt.asIntN(kind === 'int' ? 32 : 64, whole) !== whole)
        throw new DataError(`${whole} is too large for Avro's ${kind}`)
      this.long(whole)
    } else invalid(kind, value)
  }

  #bytes({ kind, properties }: AvroType, logical: Schema | undefined, value: ConnectValue): void {
    if (value instanceof Decimal && value.scale !== Number(logical?.parameters?.scale))
      throw new DataError('Decimal value has mismatching scale for given Decimal schema')
    const bytes =
      value instanceof Decimal ? value.toBytes() : value instanceof Uint8Array ? value : invalid('BYTES', value)
    if (kind === 'bytes') {
      this.sized(bytes)
      return
    }
    const missing = Number(properties.size) - bytes.length
    if (missing < 0 || (missing > 0 && logical === undefined))
      throw new DataError(`${bytes.length} bytes do not fit a fixed size of ${properties.size}`)
    this.fixed(Buffer.alloc(missing, bytes[0] >= 0x80 ? 0xff : 0))
    this.fixed(bytes)
  }

  #union(type: AvroType, schema: Schema | null | undefined, value: ConnectValue): void {
    const select = (branch: AvroType | undefined, itemSchema: Schema | null | undefined, item: ConnectValue): void => {
      if (branch === undefined) throw new DataError('A value matches no branch of its union')
      this.long(type.inner.indexOf(branch))
      this.write(branch, itemSchema, item)
    }
    const isUnion = soleNonNullBranch(type) === undefined && isObject(value)
    const [name, item] = isUnion ? (Object.entries(value).find(([, one]) => one !== null) ?? []) : [undefined, value]
    if (item === null || item === undefined)
      select(
        type.inner.find(({ kind }) => kind === 'null'),
        schema,
        null
      )
    else if (name === undefined) select(soleNonNullBranch(type), schema, value)
    else {
      // A union is represented as a struct with one field per branch, in branch order.
      const index = schema?.fields?.findIndex((field) => field.name === name) ?? -1
      const others = type.inner.filter(({ kind }) => kind !== 'null')
      select(
        others.find((one) => branchName(one, this.#options.isEnhanced) === name) ?? others[index],
        schema?.fields?.[index]?.schema,
        item
      )
    }
  }

  /**
   * The subject's latest schema may have more fields than the value, and those get their defaults. It must not have
   * fewer.
   */
  #record({ fields, fullName }: AvroType, schema: Schema | null | undefined, value: ConnectObject): void {
    const own = schema?.fields
    let found = 0
    for (const [at, field] of fields.entries()) {
      const source =
        own?.[at]?.name === field.name ? own[at] : own?.find(({ name }) => avroName(name, this.#options) === field.name)
      found += Number(source !== undefined)
      const item =
        own !== undefined && source === undefined
          ? defaultValue(field.type, field.properties.default)
          : fieldValue(value, source?.name ?? field.name, source?.schema, this.#options.usesDefaults)
      this.write(field.type, source?.schema, item)
    }
    if (found < (own?.length ?? 0))
      throw new DataError(`A value has fields that the registered schema ${fullName} lacks`)
  }

  #items<T>(items: readonly T[], write: (item: T) => void): void {
    if (items.length > 0) this.long(items.length)
    for (const item of items) write(item)
    this.long(0)
  }
}
