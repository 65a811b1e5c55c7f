// Compiles a schema to a function that encodes the serde's values. It writes a value that its reader would return, or
// throws with the path of the first part that would change.
//
// A record's function is generated source, because V8 is several times faster with a constant property name. The
// source contains a schema's names only as quoted strings.
import { closest, type JsonObject, numberDigits } from '@odradek/base'
import { isBytes, isFields, readKind } from '../fields.ts'
import { instantNanos, localNanos } from '../times.ts'
import { AvroOutput } from './binary.ts'
import { type AvroField, type AvroType, isDefault, strings } from './model.ts'
import { branchKey, isWrapped, type Longs, valueType } from './value-types.ts'

type Write = (output: AvroOutput, value: unknown) => void

interface TimeType {
  readonly toNanos: (value: unknown) => bigint | undefined
  readonly nanosPerTick: bigint
}

const UNITS = { millis: 1_000_000n, micros: 1_000n, nanos: 1n }
const plainTime = (value: unknown) => localNanos(value, 'PlainTime')
/** By the underlying and the logical type. */
const TIME_TYPES = new Map<string, TimeType>([
  ['int date', { toNanos: (value) => localNanos(value, 'PlainDate'), nanosPerTick: 86_400_000_000_000n }],
  ['int time-millis', { toNanos: plainTime, nanosPerTick: UNITS.millis }],
  ['long time-micros', { toNanos: plainTime, nanosPerTick: UNITS.micros }],
  ...Object.entries(UNITS).flatMap(([unit, nanosPerTick]): [string, TimeType][] => [
    [`long timestamp-${unit}`, { toNanos: instantNanos, nanosPerTick }],
    [`long local-timestamp-${unit}`, { toNanos: (value) => localNanos(value, 'PlainDateTime'), nanosPerTick }]
  ])
])
const PATH_PARTS_MAX = 20
const KEPT_BYTES_MAX = 1024 * 1024

/** All writers share one buffer. It is absent while in use, because a getter may serialize another value. */
let idleOutput: AvroOutput | undefined

/** The result of the returned function is valid until the next call of any writer. */
export function compileWriter(root: AvroType, longs: Longs): (value: unknown) => Buffer {
  const write = new WriterCompiler(longs).compile(root)
  return (value) => {
    const output = idleOutput ?? new AvroOutput()
    idleOutput = undefined
    try {
      write(output, value)
    } catch (error) {
      throw error instanceof Misfit ? error.withPath() : error
    }
    if (output.capacity <= KEPT_BYTES_MAX) idleOutput = output
    return output.finish()
  }
}

class Misfit extends Error {
  /** From the inside out. */
  readonly #path: (string | number)[] = []

  static below(step: string | number, error: unknown): Misfit {
    const misfit = error instanceof Misfit ? error : new Misfit((error as Error)?.message, { cause: error })
    if (misfit.#path.length <= PATH_PARTS_MAX) misfit.#path.push(step)
    return misfit
  }

  withPath(): this {
    const steps = this.#path
      .slice(0, PATH_PARTS_MAX)
      .map((step) => (typeof step === 'number' ? `[${step}]` : `.${step}`))
    const start = this.#path.length > PATH_PARTS_MAX ? 'value…' : 'value'
    if (steps.length > 0) this.message = `${start}${steps.reverse().join('')}: ${this.message}`
    return this
  }
}

/** A string may be confidential, so only its type is reported. */
function refuse(value: unknown, expected: string): never {
  const isShown = value === null || ['undefined', 'number', 'bigint', 'boolean'].includes(typeof value)
  const kind = typeof value === 'object' && readKind(value) !== 'Object' ? readKind(value) : typeof value
  throw new Misfit(`expected ${expected}, but got ${isShown ? value : `a value of the type ${kind}`}`)
}

function writeString(output: AvroOutput, value: unknown): void {
  if (typeof value !== 'string') refuse(value, 'a string')
  if (!output.string(value)) throw new Misfit('the string has half of a surrogate pair, which UTF-8 cannot encode')
}

const PRIMITIVES: Readonly<Record<string, Write>> = {
  null: (_, value) => value === null || refuse(value, 'null'),
  boolean: (output, value) => (typeof value === 'boolean' ? output.boolean(value) : refuse(value, 'a boolean')),
  float(output, value) {
    const fits = typeof value === 'number' && Number.isFinite(Math.fround(value)) === Number.isFinite(value)
    output.float(fits ? value : refuse(value, 'a number in the range of a float'))
  },
  double: (output, value) => (typeof value === 'number' ? output.double(value) : refuse(value, 'a number')),
  string: writeString,
  bytes: (output, value) => (isBytes(value) ? output.sized(value) : refuse(value, 'a Uint8Array'))
}

const findTimeType = ({ kind, properties }: AvroType) => TIME_TYPES.get(`${kind} ${properties.logicalType}`)

class WriterCompiler {
  readonly #longs: Longs
  readonly #records = new Map<AvroType, Write>()

  constructor(longs: Longs) {
    this.#longs = longs
  }

  compile(type: AvroType): Write {
    switch (type.kind) {
      case 'int':
        return (output, value) =>
          output.long(typeof value === 'number' && value === (value | 0) ? value : this.#toInteger(type, value))
      case 'long':
        return (output, value) =>
          output.long(Number.isSafeInteger(value) ? (value as number) : this.#toInteger(type, value))
      case 'enum': {
        const indexes = new Map<unknown, number>(strings(type.properties.symbols).map((symbol, at) => [symbol, at]))
        const expected = `one of the symbols ${[...indexes.keys()].slice(0, 10).join(', ')}${indexes.size > 10 ? '…' : ''}`
        return (output, value) => output.long(indexes.get(value) ?? refuse(value, expected))
      }
      case 'fixed': {
        const { size } = type.properties
        return (output, value) =>
          output.fixed(isBytes(value) && value.length === size ? value : refuse(value, `a Uint8Array of ${size} bytes`))
      }
      case 'array':
        return arrayWriter(this.compile(type.inner[0]))
      case 'map':
        return mapWriter(this.compile(type.inner[0]))
      case 'union':
        return isWrapped(type, this.#longs) ? this.#wrappedUnion(type) : this.#union(type)
      case 'record':
        return this.#records.get(type) ?? this.#record(type)
      default:
        return PRIMITIVES[type.kind]
    }
  }

  /** For anything but a number in the type's range. */
  #toInteger(type: AvroType, value: unknown): bigint {
    const { kind, properties } = type
    const name = String(properties.logicalType ?? kind)
    const integer = typeof value === 'bigint' ? value : toTicks(type, value)
    if (integer === undefined)
      refuse(
        value,
        kind === 'int' ? `an integer of 32 bits as the ${name}` : `a safe integer or a bigint as the ${name}`
      )
    if (BigInt.asIntN(kind === 'int' ? 32 : 64, integer) !== integer)
      throw new Misfit(`${value} is beyond the range of the ${name}`)
    if (this.#longs === 'number' && !Number.isSafeInteger(Number(integer)))
      throw new Misfit(`the long ${integer} needs longs: 'bigint'`)
    return integer
  }

  #union({ inner }: AvroType): Write {
    const writers = inner.map((branch) => this.compile(branch))
    const find = (wanted: string) => inner.findIndex((branch) => valueType(branch, this.#longs) === wanted)
    const [ofNull, ofString, ofBoolean, ofArray, ofBytes, ofObject, ofNumber, ofBigint] = [
      ...['null', 'string', 'boolean', 'array', 'bytes', 'object', 'number', 'bigint'].map(find)
    ]
    const time = inner.map(findTimeType)[ofNumber]
    const select = (value: unknown): number => {
      if (value === null) return ofNull
      if (typeof value === 'string') return ofString
      if (typeof value === 'number') return ofNumber < 0 ? ofBigint : ofNumber
      if (typeof value === 'boolean') return ofBoolean
      if (typeof value === 'bigint') return ofBigint < 0 ? ofNumber : ofBigint
      if (typeof value !== 'object') return -1
      if (Array.isArray(value)) return ofArray
      if (isBytes(value)) return ofBytes
      return time?.toNanos(value) === undefined ? ofObject : ofNumber
    }
    return (output, value) => {
      const index = select(value)
      if (index < 0) refuse(value, inner.map(branchKey).join(' or '))
      output.long(index)
      if (value !== null) writers[index](output, value)
    }
  }

  #wrappedUnion({ inner }: AvroType): Write {
    const writers = inner.map((branch) => this.compile(branch))
    const indexes = new Map(inner.map((branch, at) => [branchKey(branch), at]))
    const forms = [...indexes.keys()]
      .map((key) => (key === 'null' ? key : `{ ${JSON.stringify(key)}: … }`))
      .join(' or ')
    return (output, value) => {
      const keys = value === null ? ['null'] : isFields(value) ? Object.keys(value) : []
      const index = keys.length === 1 ? indexes.get(keys[0]) : undefined
      if (index === undefined && keys.length === 1 && value !== null)
        throw new Misfit(`${JSON.stringify(keys[0])} is not a branch: expected ${forms}`)
      output.long(index ?? refuse(value, forms))
      writers[index as number](output, value && (value as JsonObject)[keys[0]])
    }
  }

  #record(type: AvroType): Write {
    // A recursive type refers to its writer before that exists.
    this.#records.set(type, (output, value) => write(output, value))
    const { fields } = type
    const names = fields.map(({ name }) => name)
    const writers = fields.map((field) => this.compile(field.type))
    const defaults = fields.map(encodeDefault)
    const steps = names.map((name, at) => {
      const key = JSON.stringify(name)
      // A missing field such as `constructor` must not be taken from Object.prototype.
      const field =
        name in Object.prototype ? `Object.hasOwn(value, ${key}) ? value[${key}] : undefined` : `value[${key}]`
      const orDefault = defaults[at] === undefined ? '' : `if (field === undefined) output.fixed(defaults[${at}]); else`
      return `at = ${at}; field = ${field}; ${orDefault} write${at}(output, field)`
    })
    const source = `
      const [${writers.map((_, at) => `write${at}`)}] = writers
      return (output, value) => {
        if (value?.constructor !== Object) checkInstance(value)
        let at = 0, field
        for (const key in value) {
          if (key !== names[at++]) checkField(value, key)
        }
        try { ${steps.join('\n')} } catch (error) { throw below(names[at], error) }
      }`
    const scope = { writers, names, defaults, below: Misfit.below, ...createRecordChecks(type, names) }
    const write: Write = new Function(...Object.keys(scope), source)(...Object.values(scope))
    this.#records.set(type, write)
    return write
  }
}

function toTicks(type: AvroType, value: unknown): bigint | undefined {
  const time = findTimeType(type)
  const nanos = time?.toNanos(value)
  if (time === undefined || nanos === undefined) return undefined
  if (nanos % time.nanosPerTick === 0n) return nanos / time.nanosPerTick

  const unit = time.nanosPerTick === UNITS.millis ? 'millisecond' : 'microsecond'
  throw new Misfit(`${value} is too precise for a ${type.properties.logicalType}. Pass time.round('${unit}')`)
}

function createRecordChecks({ fullName = 'the record' }: AvroType, names: readonly string[]) {
  const known = new Set(names)
  return {
    checkInstance(value: unknown): void {
      if (!isFields(value, names)) refuse(value, `an object with the fields of ${fullName}`)
    },
    checkField(value: JsonObject, key: string): void {
      if (known.has(key) || value[key] === undefined || typeof value[key] === 'function') return
      const meant = closest(key, names)
      const advice =
        meant === undefined ? 'Remove it from the value, or add it to the schema' : `Did you mean ${meant}?`
      throw new Misfit(`${fullName} has no field ${JSON.stringify(key)}. ${advice}`)
    }
  }
}

function arrayWriter(writeItem: Write): Write {
  return (output, value) => {
    if (!Array.isArray(value)) refuse(value, 'an array')
    const { length } = value
    if (length > 0) output.long(length)
    let at = 0
    try {
      for (; at < length; at++) writeItem(output, value[at])
    } catch (error) {
      throw Misfit.below(at, error)
    }
    output.long(0)
  }
}

function mapWriter(writeItem: Write): Write {
  return (output, value) => {
    if (!isFields(value)) refuse(value, 'an object with the entries of a map')
    const keys = Object.keys(value)
    if (keys.length > 0) output.long(keys.length)
    let at = 0
    try {
      for (; at < keys.length; at++) {
        writeString(output, keys[at])
        writeItem(output, value[keys[at]])
      }
    } catch (error) {
      throw Misfit.below(keys[at], error)
    }
    output.long(0)
  }
}

/** Undefined if the field has no default, or one that is not a value of its type, as registries have accepted. */
export function encodeDefault({ type, properties }: AvroField): Buffer | undefined {
  if (!('default' in properties)) return undefined
  const output = new AvroOutput(16)
  return writeDefault(output, type, properties.default) ? output.finish() : undefined
}

function writeDefault(output: AvroOutput, type: AvroType, json: unknown): boolean {
  if (!isDefault(type, json)) return false
  const { kind, inner, fields, properties } = type
  if (kind === 'record') {
    const given = json as JsonObject
    return fields.every(({ name, type, properties }) =>
      writeDefault(output, type, Object.hasOwn(given, name) ? given[name] : properties.default)
    )
  }
  if (kind === 'union') {
    const index = inner.findIndex((branch) => isDefault(branch, json))
    output.long(index)
    return writeDefault(output, inner[index], json)
  }
  if (kind === 'array' || kind === 'map') {
    const entries = Object.entries(json as object)
    if (entries.length > 0) output.long(entries.length)
    const isValid = entries.every(
      ([key, item]) => (kind === 'array' || output.string(key)) && writeDefault(output, inner[0], item)
    )
    output.long(0)
    return isValid
  }
  if (kind === 'enum') {
    const index = strings(properties.symbols).indexOf(json as string)
    output.long(index)
    return index >= 0
  }

  if (kind === 'bytes' || kind === 'fixed')
    output[kind === 'bytes' ? 'sized' : kind](Buffer.from(String(json), 'latin1'))
  else if (kind === 'int' || kind === 'long') output.long(BigInt(String(numberDigits(json))))
  else if (kind === 'float' || kind === 'double') output[kind](Number(numberDigits(json) ?? json))
  else PRIMITIVES[kind](output, json)
  return kind !== 'fixed' || String(json).length === properties.size
}
