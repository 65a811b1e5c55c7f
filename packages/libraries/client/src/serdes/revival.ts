// Searches for the types that a schema names. A Standard Schema can be run but not inspected, so each part that it
// rejects is replaced with the next type that is written in that part's JSON form, until the schema accepts the value.
// The search follows the paths of the issues, and never their messages.
import { parseBuffer } from '@odradek/base'
import { builtInKind, type Fields, isCollection, isFields } from './json-values.ts'
import { hasDigitsOfNumber } from './longs.ts'
import type { SchemaIssue } from './standard-schema.ts'

/** Returns the value that is written as `json`, or undefined if this type has none. */
type Reader = (json: never) => unknown

/**
 * zod nests the issues of a union's options, and those of a Map whose keys cannot be part of a path. valibot nests the
 * issues of all options in one list.
 */
interface Issue extends SchemaIssue {
  readonly code?: string
  readonly type?: string
  readonly expected?: unknown
  readonly errors?: readonly (readonly Issue[])[]
  readonly issues?: readonly Issue[]
  readonly key?: unknown
}

const ISO_DATE = /^(\d{4}|[+-]\d{6})-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/
const TEMPORAL_TYPES = [
  'Instant',
  'ZonedDateTime',
  'PlainDateTime',
  'PlainDate',
  'PlainTime',
  'PlainYearMonth',
  'PlainMonthDay',
  'Duration'
] as const
const TYPED_ARRAYS = [
  Float32Array,
  Float64Array,
  Float16Array,
  Int8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  BigInt64Array,
  BigUint64Array
]
const ERROR_TYPES = [EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError, AggregateError]
const DECOYS_MAX = 16

const readDate = (json: unknown): unknown =>
  typeof json === 'string' && ISO_DATE.test(json) ? new Date(json) : parseBuffer(json)

const readNumber = (json: unknown): unknown =>
  typeof json === 'bigint' && Number.isFinite(Number(json)) ? Number(json) : undefined

const readSentNumber = (json: unknown): unknown =>
  typeof json === 'bigint' && hasDigitsOfNumber(json) ? Number(json) : undefined

/** Most validators report only the path of a union, so these readers convert everything below it at once. */
const UNION_READERS = [
  readDate,
  readSentNumber,
  (json: unknown) => readDate(json) ?? readSentNumber(json),
  readNumber,
  (json: unknown) => readDate(json) ?? readNumber(json)
].map((read) => (json: unknown) => replaceParts(json, read))

const READERS: Record<string, readonly Reader[]> = {
  number: [(json: number) => (/^-?\d+$/.test(String(json)) ? BigInt(String(json)) : undefined)],
  bigint: [readNumber],
  string: [readDate, readTemporal, (json: string) => (URL.parse(json)?.href === json ? new URL(json) : undefined)],
  array: [
    ...UNION_READERS,
    (json: unknown[]) => (json.every((item) => Array.isArray(item) && item.length === 2) ? new Map() : undefined),
    () => new Set()
  ],
  object: [
    ...UNION_READERS,
    readError,
    () => new Map(),
    ...TYPED_ARRAYS.map((type) => (json: Fields) => readTypedArray(json, type))
  ]
}

/** A copy of `json` with the parts that `read` converts, or undefined if there are none. */
function replaceParts(json: unknown, read: (json: unknown) => unknown): unknown {
  const whole = read(json)
  if (whole !== undefined || (!isFields(json) && !Array.isArray(json))) return whole

  let copy: Fields | undefined
  for (const [key, part] of Object.entries(json)) {
    const replaced = replaceParts(part, read)
    if (replaced === undefined) continue
    copy ??= (Array.isArray(json) ? [...json] : { ...json }) as Fields
    copy[key] = replaced
  }
  return copy
}

/** The parsers of Temporal drop what their type cannot hold, so the type must write the same string again. */
function readTemporal(json: string): unknown {
  if (!/^[\d+P-]/.test(json)) return undefined

  for (const name of TEMPORAL_TYPES) {
    try {
      const value = Temporal[name].from(json)
      if (value.toJSON() === json || (name === 'Instant' && json.endsWith('Z'))) return value
    } catch {
      // The string has the form of another type.
    }
  }
  return undefined
}

function readTypedArray(json: Fields, type: (typeof TYPED_ARRAYS)[number]): unknown {
  if (!Object.keys(json).every((key, at) => key === String(at))) return undefined

  const isBig = type === BigInt64Array || type === BigUint64Array
  const items = Object.values(json)
  if (!items.every((item) => typeof item === 'bigint' || (isBig ? Number.isInteger(item) : typeof item === 'number')))
    return undefined

  const wanted = items.map((item) => (isBig ? BigInt(item as number) : Number(item)))
  const array: ArrayLike<unknown> = Reflect.construct(type, [wanted])
  return wanted.every((item, at) => item === array[at]) ? array : undefined
}

function readError(json: unknown): Error | undefined {
  if (!isFields(json) || typeof json.name !== 'string' || typeof json.message !== 'string') return undefined

  const error = new Error(json.message)
  Object.setPrototypeOf(error, (ERROR_TYPES.find((type) => type.name === json.name) ?? Error).prototype)
  for (const [name, part] of Object.entries(json)) {
    if (name === 'message' || (name === 'name' && part === error.name)) continue

    const isStandard = name === 'cause' || (name === 'errors' && error instanceof AggregateError)
    const readInner = (inner: unknown): unknown => readError(inner) ?? inner
    const value = !isStandard ? part : Array.isArray(part) ? part.map(readInner) : readInner(part)
    Object.defineProperty(error, name, { value, enumerable: !isStandard, writable: true, configurable: true })
  }
  return error
}

/**
 * The common case, which needs no search: replaces each rejected string with its Date and each rejected bigint with its
 * number, and validates again. Returns undefined, and leaves the value as it was, unless that is enough.
 */
export function withDatesAndNumbers<R>(
  value: unknown,
  issues: readonly SchemaIssue[],
  attempt: () => R | undefined
): R | undefined {
  const replaced: [parent: Fields, key: string, json: unknown][] = []
  for (const { path = [] } of issues) {
    let parent = value as Fields | undefined
    for (let at = 0; at < path.length - 1; at++) parent = parent?.[toKey(path[at]) as string] as Fields | undefined

    const key = path.length === 0 ? '' : (toKey(path[path.length - 1]) as string)
    const json = path.length > 0 && typeof parent === 'object' ? parent?.[key] : undefined
    const revived = typeof json === 'string' ? readDate(json) : readNumber(json)
    if (revived === undefined || !Reflect.set(parent as Fields, key, revived)) break
    replaced.push([parent as Fields, key, json])
  }

  const result = replaced.length === issues.length ? attempt() : undefined
  if (result !== undefined) return result
  for (const [parent, key, json] of replaced) Reflect.set(parent, key, json)
  return undefined
}

/** One part of the value, with the types that have been tried for it. */
class Place {
  readonly #parent: object
  readonly #key: PropertyKey
  readonly #json: unknown
  #nextReader = 0
  #children: Map<PropertyKey, Place> | undefined
  value: unknown
  /** What holds the children. For a Set it is the array of its items, and for a Map that of its entries. */
  #content: unknown
  /** For a Map: the position of each key in `#content`. */
  #positions: Map<unknown, number> | undefined
  /** The round in which this part has last changed. */
  round = -1
  /** For each union at this place, from the outermost: the options that remain. */
  unions: number[][] | undefined
  /** The message with which the schema has rejected the JSON form. */
  rejection: string | undefined

  constructor(parent: object, key: PropertyKey) {
    this.#parent = parent
    this.#key = key
    this.#json = this.#content = this.value = Reflect.get(parent, key)
  }

  get isRevived(): boolean {
    return this.value !== this.#json
  }

  get isChanged(): boolean {
    return this.isRevived || (this.#children?.values().some((child) => child.isChanged) ?? false)
  }

  child(key: PropertyKey): Place | undefined {
    const content = this.#content
    if ((!isFields(content) && !Array.isArray(content)) || !Object.hasOwn(content, key)) return undefined

    this.#children ??= new Map()
    let child = this.#children.get(key)
    if (child === undefined) {
      child = new Place(content, key)
      this.#children.set(key, child)
    }
    return child
  }

  /** The items of a Set, or the entries of a Map. */
  items(): Place[] {
    return (this.#content as unknown[]).map((_, at) => this.child(at) as Place)
  }

  entry(key: unknown): Place | undefined {
    return this.child(this.#positions?.get(key) ?? -1)
  }

  /** Changes to the next type. Returns false if none is left. */
  advance(): boolean {
    const json = this.#json
    const readers = json === null ? [] : (READERS[Array.isArray(json) ? 'array' : typeof json] ?? [])
    if (this.#nextReader >= readers.length) return false

    this.#resetChildren()
    while (this.#nextReader < readers.length) {
      const value = readers[this.#nextReader++](json as never)
      if (value === undefined) continue

      this.#set(value)
      return true
    }
    return false
  }

  reset(): void {
    this.#resetChildren()
    this.#set(this.#json)
    this.#nextReader = 0
  }

  /** Fills the collections with the current values of their items, and lists the parts that have another type. */
  settle(revived: Place[]): void {
    if (this.#children !== undefined) {
      for (const child of this.#children.values()) child.settle(revived)
    }
    if (!this.isRevived) return

    revived.push(this)
    const { value } = this
    if (value instanceof Set) {
      value.clear()
      for (const item of this.#content as unknown[]) value.add(item)
    } else if (value instanceof Map) {
      const entries = this.#content as [unknown, unknown][]
      value.clear()
      for (const [key, item] of entries) value.set(key, item)
      this.#positions = new Map(entries.map(([key], at) => [key, at]))
    }
  }

  /** Puts another value in this part's place, without counting it as a type that was tried. */
  show(value: unknown): void {
    Reflect.set(this.#parent, this.#key, value)
  }

  #set(value: unknown): void {
    const json = this.#json
    this.value = value
    this.#content = !isCollection(value) ? value : Array.isArray(json) ? json : Object.entries(json as Fields)
    this.show(value)
  }

  #resetChildren(): void {
    for (const child of this.#children?.values() ?? []) child.reset()
    this.#children = undefined
  }
}

export class Revival {
  readonly #root: Place
  #round = 0
  #revived: Place[] = []
  #visits: Map<Place, Map<string, boolean>> | undefined

  /** Changes `root.value`, and its parts. */
  constructor(root: { value: unknown }) {
    this.#root = new Place(root, 'value')
  }

  /** Tries the next type for the parts that these issues concern. Returns false if nothing is left to try. */
  advance(issues: readonly SchemaIssue[]): boolean {
    this.#round++
    this.#visits = undefined
    let hasAdvanced = false
    for (const issue of issues) hasAdvanced = this.#follow(this.#root, issue, 0, 0) || hasAdvanced
    this.#settle()
    return hasAdvanced
  }

  /**
   * False if the schema accepts a revived object only as it accepts any object: `z.object({})` takes a Set, and must
   * still reject an array. To find out, a decoy with the same properties but without the class takes its place.
   */
  isNamed(isAccepted: () => boolean): boolean {
    const suspects = new Map<string, Place>()
    for (const place of this.#revived) {
      const { value } = place
      if (typeof value !== 'object' || value instanceof Date || value instanceof Uint8Array) continue
      if (isFields(value) || Array.isArray(value) || suspects.size === DECOYS_MAX) continue
      suspects.set(`${builtInKind(value)} ${place.rejection}`, place)
    }

    for (const place of suspects.values()) {
      const real = place.value as Fields
      const get = (_: object, key: PropertyKey): unknown => (typeof key === 'string' ? real[key] : undefined)
      place.show(new Proxy({}, { get, has: (_, key) => typeof key === 'string' && key in real }))
      this.#settle()
      const takesDecoy = isAccepted()
      place.show(real)
      this.#settle()
      if (takesDecoy) return false
    }
    return true
  }

  #settle(): void {
    this.#revived = []
    this.#root.settle(this.#revived)
  }

  /** Follows the issue's path from its part `at`. `level` counts the enclosing unions at this place. */
  #follow(place: Place | undefined, issue: Issue, at: number, level: number): boolean {
    if (place === undefined) return false
    if (place.round === this.#round) return true

    const { path = [] } = issue
    const isAtEnd = at === path.length
    const followAll = (places: (Place | undefined)[], issues: readonly Issue[], from: number): boolean =>
      places.flatMap((each) => issues.map((inner) => this.#follow(each, inner, from, 0))).includes(true)

    const merged = issue.type === 'union' ? issue.issues?.filter((inner) => inner.path?.length) : undefined
    const options = merged === undefined ? issue.errors : [merged]
    if (isAtEnd && Array.isArray(options) && place.unions?.[level]?.length !== 0) {
      const isOfItems = place.value instanceof Set && place.unions?.[level] === undefined
      if (!isOfItems && this.#followUnion(place, options, level, merged !== undefined)) return true
    }
    if (place.value instanceof Set) {
      // zod omits the position of an item from the path, so one issue stands for all items.
      const from = typeof path[at] === 'object' ? at + 1 : at
      if (this.#once(place, path.slice(from), () => followAll(place.items(), [issue], from))) return true
    } else if (place.value instanceof Map) {
      const { code, issues = [] } = issue
      if (!isAtEnd) return this.#followEntry(place.entry(toKey(path[at])), issue, at + 1)
      if (code === 'invalid_element') return followAll([place.entry(issue.key)?.child(1)], issues, 0)
      if (code === 'invalid_key') {
        const listKeys = () => place.items().map((entry) => entry.child(0))
        return this.#once(place, [], () => followAll(listKeys(), issues, 0))
      }
    } else if (!isAtEnd) {
      return this.#follow(place.child(toKey(path[at])), issue, at + 1, 0)
    }
    return isAtEnd && this.#advance(place, issue)
  }

  /** Visits all items of a collection once for each round and path, although each item may have such an issue. */
  #once(place: Place, path: NonNullable<Issue['path']>, visit: () => boolean): boolean {
    this.#visits ??= new Map()
    const visits = this.#visits.getOrInsertComputed(place, () => new Map())
    return visits.getOrInsertComputed(path.map((part) => String(toKey(part))).join('.'), visit)
  }

  /** An issue at an entry itself concerns its value or its key, so all types of the value are tried for each key. */
  #followEntry(entry: Place | undefined, issue: Issue, at: number): boolean {
    const [key, value] = [entry?.child(0), entry?.child(1)]
    if (key === undefined || value === undefined) return false
    if (key.round === this.#round || this.#follow(value, issue, at, 0)) return true
    if (!this.#follow(key, issue, at, 0)) return false

    value.reset()
    value.unions = undefined
    return true
  }

  /**
   * Pursues one option until it is stuck, and then starts again from the JSON form with the next one. With `isMerged`,
   * one list has the issues of all options, so it is stuck only if none of them can be followed.
   */
  #followUnion(place: Place, options: readonly (readonly Issue[])[], level: number, isMerged: boolean): boolean {
    // An option whose issues are all further down has accepted the outer type, which makes it the likelier one.
    const rank = (at: number): number => Number(options[at].some(({ path }) => !path?.length))
    place.unions ??= []
    place.unions[level] ??= [...options.keys()].sort((a, b) => rank(a) - rank(b))

    const remaining = place.unions[level]
    while (remaining.length > 0) {
      const wasChanged = place.isChanged
      const issues = options[remaining[0]] ?? []
      const follow = (issue: Issue): boolean => this.#follow(place, issue, 0, level + 1)
      if (isMerged ? issues.map(follow).includes(true) : issues.length > 0 && issues.every(follow)) return true

      remaining.shift()
      place.unions.length = level + 1
      place.reset()
      place.round = wasChanged ? this.#round : -1
      // The issues of the other options describe the changed value.
      if (wasChanged) return true
    }
    return false
  }

  #advance(place: Place, issue: Issue): boolean {
    // The issue concerns another item of a Set.
    if (typeof place.value !== 'object' && issue.expected === typeof place.value) return false

    place.rejection ??= issue.message
    if (!place.advance()) return false

    place.round = this.#round
    return true
  }
}

const toKey = (part: NonNullable<SchemaIssue['path']>[number]): PropertyKey =>
  typeof part === 'object' ? part.key : part
