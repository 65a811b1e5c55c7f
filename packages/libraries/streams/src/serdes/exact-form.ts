// The exact form: a tree of JSON values that keeps the built-in types. Each list in it begins with a tag, which names
// its type: `{"min":["Number","Infinity"],"seen":["Set",1,2]}`. Tags are a stored format, so none may change.
//
// An instance whose data is all in its own enumerable fields becomes those fields. Any other value that the form would
// not restore is refused. Types are recognized by their string tag, because `instanceof` misses the objects of another
// realm, as under Jest.
import { builtInKind, isFields } from '@odradek/client/internal'
import { findHiddenData } from './hidden-data.ts'

type Fields = Record<string, unknown>
type Encode = (part: unknown, key: string | number) => unknown

interface BuiltInType<T = never> {
  /** Returns what follows the tag. */
  encode(value: T, encodePart: Encode): unknown[]
  decode(parts: never[]): unknown
}

/** Above this depth, nothing is checked for cycles. */
const UNCHECKED_DEPTH = 64
const PATH_PARTS_MAX = 20

const ERRORS = ['Error', 'EvalError', 'RangeError', 'ReferenceError', 'SyntaxError', 'TypeError', 'URIError']
const INTEGER_ARRAYS = ['Int8', 'Uint8Clamped', 'Int16', 'Uint16', 'Int32', 'Uint32', 'BigInt64', 'BigUint64']
const TYPED_ARRAYS = [...INTEGER_ARRAYS, 'Float16', 'Float32', 'Float64'].map((name) => `${name}Array`)
const PLAIN_TIMES = ['Instant', 'PlainDate', 'PlainDateTime', 'PlainMonthDay', 'PlainTime', 'PlainYearMonth'] as const
const DATE_UNITS = ['years', 'months', 'weeks', 'days'] as const
const TIME_UNITS = ['hours', 'minutes', 'seconds', 'milliseconds', 'microseconds', 'nanoseconds'] as const

const construct = (name: string, ...args: unknown[]): object => Reflect.construct(Reflect.get(globalThis, name), args)
const toBase64 = ({ buffer, byteOffset, byteLength }: ArrayBufferView): string =>
  Buffer.from(buffer, byteOffset, byteLength).toString('base64')
const toArrayBuffer = (base64: string): ArrayBuffer => new Uint8Array(Buffer.from(base64, 'base64')).buffer

/** By tag, which is the string tag of the type's values. */
const TYPES = new Map<string, BuiltInType>([
  ['Date', { encode: (date: Date) => [String(date.getTime())], decode: ([ms]) => new Date(Number(ms)) }],
  [
    'Set',
    {
      encode: (set: Set<unknown>, encodePart) => Array.from(set, encodePart),
      decode: (items) => new Set(items.map(fromExactForm))
    }
  ],
  [
    'Map',
    {
      encode: (map: Map<unknown, unknown>, encodePart) => Array.from(map, encodePart),
      decode: (entries) => new Map(entries.map(fromExactForm) as [unknown, unknown][])
    }
  ],
  [
    'RegExp',
    {
      encode: ({ source, flags, lastIndex }: RegExp) => [source, flags, lastIndex],
      decode: ([source, flags, lastIndex]) => Object.assign(new RegExp(source, flags), { lastIndex })
    }
  ],
  [
    'ArrayBuffer',
    {
      encode: (buffer: ArrayBuffer) => [toBase64(new Uint8Array(buffer))],
      decode: ([base64]) => toArrayBuffer(base64)
    }
  ],
  [
    'Temporal.Duration',
    {
      // Its string would turn 1,500 milliseconds into a second and 500 milliseconds.
      encode: (duration: Temporal.Duration) => [...DATE_UNITS, ...TIME_UNITS].map((unit) => duration[unit]),
      decode: (amounts) => new Temporal.Duration(...amounts)
    }
  ],
  [
    'Temporal.ZonedDateTime',
    {
      // Its string would become invalid when the rules of the time zone change.
      encode: (time: Temporal.ZonedDateTime) => [String(time.epochNanoseconds), time.timeZoneId, time.calendarId],
      decode: ([nanoseconds, zone, calendar]) => new Temporal.ZonedDateTime(BigInt(nanoseconds), zone, calendar)
    }
  ],
  ...PLAIN_TIMES.map((name): [string, BuiltInType] => [
    `Temporal.${name}`,
    { encode: (time) => [String(time)], decode: ([text]) => Temporal[name].from(text) }
  ]),
  ...['URL', 'URLSearchParams'].map((name): [string, BuiltInType] => [
    name,
    { encode: (value) => [String(value)], decode: ([text]) => construct(name, text) }
  ]),
  ...['DataView', ...TYPED_ARRAYS].map((name): [string, BuiltInType] => [
    name,
    { encode: (view) => [toBase64(view)], decode: ([base64]) => construct(name, toArrayBuffer(base64)) }
  ])
])

/** A value that would not come back as it is. */
export class Refusal extends Error {
  readonly keys: (string | number)[] = []

  /** For example, `value.items[0] is a symbol`. */
  describe(): string {
    const keys = this.keys.slice(0, PATH_PARTS_MAX)
    const path = keys.map((key) => (/^[A-Za-z_$][\w$]*$/.test(`${key}`) ? `.${key}` : `[${JSON.stringify(key)}]`))
    const subject = keys.length === 0 ? 'the value' : `value${path.join('')}`
    return `${subject}${keys.length < this.keys.length ? '…' : ''} is ${this.message}`
  }
}

export class ExactEncoder {
  /** False while ordinary JSON would keep as much as the exact form. */
  needsTags = false
  hasNegativeZero = false
  readonly #rejectsClasses: boolean
  readonly #ancestors: object[] = []

  /** With `rejectsClasses`, an instance that would come back as a plain object is refused too. */
  constructor({ rejectsClasses }: { rejectsClasses: boolean }) {
    this.#rejectsClasses = rejectsClasses
  }

  /** Throws a Refusal. */
  encode(value: unknown): unknown {
    if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value
    if (typeof value === 'number') return this.#encodeNumber(value)
    if (typeof value === 'bigint') return this.#tagged('BigInt', [String(value)])
    if (value === undefined) return this.#tagged('Undefined', [])
    if (typeof value !== 'object') throw new Refusal(`a ${typeof value}`)

    const ancestors = this.#ancestors
    if (ancestors.length === UNCHECKED_DEPTH + 1 || ancestors.length % 1000 === 999) {
      if (new Set(ancestors).size < ancestors.length) throw new Refusal('part of a circular structure')
    }
    ancestors.push(value)
    const encoded = this.#encodeObject(value)
    ancestors.pop()
    return encoded
  }

  readonly #encodePart: Encode = (part, key) => {
    try {
      return this.encode(part)
    } catch (error) {
      if (error instanceof Refusal) error.keys.unshift(key)
      throw error
    }
  }

  #tagged(tag: string, parts: unknown[]): unknown[] {
    this.needsTags = true
    return [tag, ...parts]
  }

  #encodeNumber(value: number): unknown {
    if (!Number.isFinite(value)) return this.#tagged('Number', [String(value)])
    if (!Object.is(value, -0)) return value

    this.hasNegativeZero = true
    return ['Number', '-0']
  }

  #encodeObject(value: object): unknown {
    if (Array.isArray(value)) {
      refuseHiddenData(value)
      return ['Array', ...Array.from(value, this.#encodePart)]
    }
    if (isFields(value) && typeof value.toJSON !== 'function') return this.#encodeFields(value)

    const kind = builtInKind(value)
    if (Error.isError(value)) return this.#encodeError(value)
    // Releases that know only Buffer ignore the last part.
    if (kind === 'Uint8Array') {
      return this.#tagged('Buffer', [toBase64(value as Uint8Array), ...(Buffer.isBuffer(value) ? [] : [kind])])
    }

    const type = TYPES.get(kind)
    if (type === undefined) return this.#encodeInstance(value)
    if (!isDirectInstance(value)) throw new Refusal(`${describeInstance(value)}, which would come back as a ${kind}`)
    return this.#tagged(kind, type.encode(value as never, this.#encodePart))
  }

  /** A function in a field is a method, and JSON omits both that and an undefined field. */
  #encodeFields(fields: Fields): Fields {
    return mapFields(fields, (field, name) =>
      field === undefined || typeof field === 'function' ? ['Undefined'] : this.#encodePart(field, name)
    )
  }

  #encodeInstance(value: object): unknown {
    refuseHiddenData(value)

    const json: unknown = 'toJSON' in value && typeof value.toJSON === 'function' ? value.toJSON() : value
    if (json !== value && !isFields(json)) {
      throw new Refusal(`${describeInstance(value)}, which would come back as the result of its toJSON method`)
    }
    if (this.#rejectsClasses) throw new Refusal(`${describeInstance(value)}, which would come back as a plain object`)
    return this.#encodeFields(json as Fields)
  }

  /** An error of a user's class becomes one of the nearest built-in class, with the same name. */
  #encodeError(error: Error): unknown {
    if (!(error instanceof DOMException)) refuseHiddenData(error)

    const names = ['name', 'message', ...Object.getOwnPropertyNames(error)]
    const unlisted = names.filter((name) => !Object.prototype.propertyIsEnumerable.call(error, name))
    const properties = Object.fromEntries(unlisted.map((name) => [name, Reflect.get(error, name)]))
    return this.#tagged('Error', [
      findErrorClass(error),
      this.#encodeFields(properties),
      this.#encodeFields({ ...error })
    ])
  }
}

export function fromExactForm(encoded: unknown): unknown {
  if (typeof encoded !== 'object' || encoded === null) return encoded
  if (!Array.isArray(encoded)) return mapFields(encoded as Fields, fromExactForm)

  const tag = encoded[0]
  const parts = encoded.slice(1) as never[]
  switch (tag) {
    case 'Array':
      return parts.map(fromExactForm)
    case 'Number':
      return Number(parts[0])
    case 'BigInt':
      return BigInt(parts[0])
    case 'Undefined':
      return undefined
    case 'Buffer':
      return parts.length === 1 ? Buffer.from(parts[0], 'base64') : new Uint8Array(toArrayBuffer(parts[0]))
    case 'Error':
      return decodeError(parts[0], parts.slice(1).map(fromExactForm) as Fields[])
  }

  const type = TYPES.get(tag)
  if (type === undefined) throw new TypeError(`A stored value has the unknown type ${tag}`)
  return type.decode(parts)
}

function refuseHiddenData(instance: object): void {
  const hidden = findHiddenData(instance)
  if (hidden !== undefined) throw new Refusal(`${describeInstance(instance)}, ${hidden}`)
}

function findErrorClass(error: Error): string {
  for (let type = Object.getPrototypeOf(error); type !== null; type = Object.getPrototypeOf(type)) {
    if (isErrorClass(type.constructor?.name)) return type.constructor.name
  }
  return 'Error'
}

function isErrorClass(name: string): boolean {
  return ERRORS.includes(name) || ['AggregateError', 'SuppressedError', 'DOMException'].includes(name)
}

function decodeError(className: string, [unlisted, fields]: Fields[]): Error {
  if (!isErrorClass(className)) throw new TypeError(`A stored value has the unknown type ${className}`)

  const args = className === 'DOMException' ? [unlisted.message, unlisted.name] : className === 'Error' ? [] : [[]]
  const error = construct(className, ...args) as Error
  for (const name of Object.getOwnPropertyNames(error)) Reflect.deleteProperty(error, name)
  for (const [name, value] of Object.entries(unlisted)) {
    const isInherited = (name === 'name' || name === 'message') && error[name] === value
    if (!isInherited) Object.defineProperty(error, name, { value, writable: true, configurable: true })
  }
  return Object.defineProperties(error, Object.getOwnPropertyDescriptors(fields))
}

/** False for an instance of a subclass. The prototype of a typed array has one more ancestor than the others. */
function isDirectInstance(value: object): boolean {
  const parent = Object.getPrototypeOf(Object.getPrototypeOf(value))
  return Object.getPrototypeOf(parent) === null || parent.constructor.name === 'TypedArray'
}

function describeInstance(value: object): string {
  return isFields(value) ? 'an object' : `an instance of ${value.constructor?.name || 'a class'}`
}

export function mapFields(fields: Fields, map: (field: unknown, name: string) => unknown): Fields {
  // A copy has own properties, so assigning to `__proto__` does not set its prototype.
  const mapped = { ...fields }
  for (const name of Object.keys(mapped)) mapped[name] = map(mapped[name], name)
  return mapped
}
