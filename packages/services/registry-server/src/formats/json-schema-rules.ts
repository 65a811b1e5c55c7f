// Checks whether a reader's JSON Schema accepts every value that a writer's schema accepts. There is no general
// algorithm, so each keyword has a rule, and anything that no rule covers is incompatible. There are three exceptions:
// `format` is an annotation, a property with a default may become required, and the branches of a `oneOf` count as
// distinct unless they provably overlap.
import { RE2JS } from 're2js'
import { isObject, isSameJson, type JsonObject } from '../json.ts'
import { type FormatOptions, Pairs, REASONS_MAX, type Reason } from './format.ts'
import { Branches, valueKey } from './json-branches.ts'

/** Lookarounds, atomic groups, backreferences and possessive loops. */
const BEYOND_RE2 = /\(\?(<?[=!]|>)|\\[1-9k]|[*+?]\+/
const PROOF_STEPS_MAX = 100_000
const TYPES = ['null', 'boolean', 'string', 'number', 'integer', 'array', 'object']
/** A reader may drop these keywords, or keep them as they are. It may also widen those in WIDENABLE. */
const UNCHANGEABLE: Readonly<Record<string, readonly string[]>> = {
  string: ['pattern'],
  array: ['uniqueItems', 'contains'],
  object: ['propertyNames'],
  any: ['if', 'then', 'else', '$dynamicRef', '$recursiveRef']
}
const WIDENABLE = ['then', 'else', 'contains', 'propertyNames']
/** These keywords can reject a value because another keyword matches less or more of it. */
const ENTANGLED = ['maxContains', 'unevaluatedItems', 'unevaluatedProperties']
const COUNTS: Readonly<Record<string, readonly string[]>> = {
  string: ['Length'],
  array: ['Items', 'Contains'],
  object: ['Properties']
}

const asList = (value: unknown): unknown[] => (Array.isArray(value) ? value : [])
const asMap = (value: unknown): Map<string, unknown> => new Map(Object.entries(isObject(value) ? value : {}))
const upper = (keyword: string): string => keyword.replace('$', '').replace(/[A-Z]/g, '_$&').toUpperCase()

type Pair<T> = { readonly reader: T; readonly writer: T }
/** A value fits a schema if it fits all of its parts: the schema's own keywords, and one branch of each list. */
type Part = JsonObject | unknown[]

interface Options extends FormatOptions {
  /** The target of the schema's `$ref`. */
  resolve(schema: JsonObject): unknown
  draft(schema: JsonObject): number
  /** Makes no exception for `format` and defaults, and does not look for overlaps. */
  readonly isProof?: boolean
}

export function compareSchemas(pair: Pair<unknown>, options: Options): Reason[] {
  return new Comparison(options).schemas(pair.reader, pair.writer, '#')
}

const reason = (errorType: string, path: string, text: string): Reason[] => [
  { errorType, description: `At path '${path}' ${text}` }
]

function typeName(value: unknown): string {
  if (value === null || Array.isArray(value)) return value === null ? 'null' : 'array'
  return Number.isInteger(value) ? 'integer' : typeof value
}

const allowedValues = (schema: JsonObject): unknown[] | undefined =>
  'const' in schema ? [schema.const] : Array.isArray(schema.enum) ? schema.enum : undefined

const isConstant = (schema: unknown): schema is JsonObject => isObject(schema) && 'const' in schema

function allowedTypes(schema: JsonObject): string[] {
  if (schema.type !== undefined) return [schema.type].flat().map(String)
  return [...new Set(allowedValues(schema)?.map(typeName) ?? TYPES)]
}

class Comparison {
  readonly #pairs: Pairs<unknown>
  readonly #options: Options
  readonly #patterns = new Map<string, RE2JS>()
  readonly #branches = new Map<unknown[], Branches>()
  readonly #valueKeys = new Map<JsonObject, ReadonlySet<string>>()
  /** Has its own limit on work, so that a search for overlaps cannot make schemas too complex to compare. */
  #proof: Comparison | undefined

  constructor(options: Options) {
    this.#options = options
    this.#pairs = new Pairs(options.isProof ? PROOF_STEPS_MAX : undefined)
    this.#proof = options.isProof ? undefined : new Comparison({ ...options, isProof: true })
  }

  schemas(reader: unknown, writer: unknown, path: string): Reason[] {
    if (reader === true || writer === false) return []
    return this.#pairs.compare({ reader, writer }, () => {
      const reasons = this.#parts(reader).flatMap((part) => this.#anyWriterPart(part, this.#parts(writer), path))
      return reasons.length === 0 && this.#hasNewOverlap({ reader, writer })
        ? reason('ONE_OF_OVERLAPS', path, "a value of the writer fits several branches of the reader's oneOf")
        : reasons
    })
  }

  #hasNewOverlap(pair: Pair<unknown>): boolean {
    if (this.#proof === undefined) return false
    try {
      return this.#proof.#provesOverlap(pair)
    } catch {
      // An interrupted comparison leaves its assumptions behind, so it cannot prove anything more.
      this.#proof = undefined
      return false
    }
  }

  /** Looks for values that the writer accepts, and that a `oneOf` of the reader rejects because two branches fit. */
  #provesOverlap({ reader, writer }: Pair<unknown>): boolean {
    const fits = (schema: unknown, sample: unknown) => this.schemas(schema, sample, '').length === 0
    const oneOfs = (schema: unknown) =>
      this.#parts(schema).flatMap((part) => (isObject(part) && Array.isArray(part.oneOf) ? [part.oneOf] : []))
    const fitsTwice = (lists: unknown[][], sample: unknown) =>
      lists.some((branches) => {
        const candidates = isConstant(sample) ? this.#index(branches).candidates(sample.const) : branches
        return candidates.filter((branch) => fits(branch, sample)).length > 1
      })
    const read = oneOfs(reader)
    if (read.length === 0) return false
    const written = [...this.#samples(writer)].flatMap(oneOfs)

    // Constants are cheap to try, so they come first, before the limit on work is reached.
    const samples = [...this.#samples(reader, this.#samples(writer))]
    return [...samples.filter(isConstant), ...samples.filter((sample) => !isConstant(sample))].some(
      (sample) => fitsTwice(read, sample) && fits(writer, sample) && !fitsTwice(written, sample)
    )
  }

  /** Sets of values to try: the schema, its branches, and each of their types and listed values. */
  #samples(schema: unknown, found = new Set<unknown>()): Set<unknown> {
    if (!isObject(schema) || found.has(schema)) return found
    found.add(schema)
    for (const part of this.#parts(schema)) {
      if (Array.isArray(part)) {
        for (const branch of part) this.#samples(branch, found)
        continue
      }
      const { $ref: _, allOf: __, anyOf: ___, oneOf: ____, ...own } = part
      const values = allowedValues(part)?.map((value) => ({ const: value }))
      for (const sample of values ?? asList(part.type).map((type) => ({ ...own, type }))) found.add(sample)
    }
    return found
  }

  /** A list without branches accepts nothing. */
  #parts(schema: unknown, seen = new Set<unknown>()): Part[] {
    this.#pairs.step()
    if (!isObject(schema) || seen.has(schema)) return schema === false ? [[]] : []
    seen.add(schema)
    // Drafts before 2019-09 ignore the keywords beside a `$ref`, but Ajv and this project's serde apply them.
    const { resolve, draft, hasConfluentJsonRules } = this.#options
    if (hasConfluentJsonRules && typeof schema.$ref === 'string' && draft(schema) < 2019)
      return this.#parts(resolve(schema), seen)
    const included = [...asList(schema.allOf), ...(typeof schema.$ref === 'string' ? [resolve(schema)] : [])]
    const lists = [schema.anyOf, schema.oneOf].filter((each) => Array.isArray(each))
    return [...included.flatMap((each) => this.#parts(each, seen)), ...lists, schema]
  }

  #anyWriterPart(reader: Part, writers: Part[], path: string): Reason[] {
    let first: Reason[] | undefined
    for (const writer of writers.length === 0 ? [{}] : writers) {
      const reasons = this.#part(reader, writer, path)
      if (reasons.length === 0) return reasons
      first ??= reasons
    }
    return first ?? []
  }

  #part(reader: Part, writer: Part, path: string): Reason[] {
    this.#pairs.step()
    if (Array.isArray(writer))
      return this.#pairs.compare({ reader, writer }, () => this.#everyBranch(reader, writer, path))
    const isUntypedObject = this.#options.hasConfluentJsonRules && writer.type === undefined && 'properties' in writer
    const types = isUntypedObject && allowedValues(writer) === undefined ? ['object'] : allowedTypes(writer)
    if (!Array.isArray(reader)) return this.#keywords({ reader, writer }, types, path)
    return types.flatMap((type) => {
      const canRead = this.#anyBranch(reader, writer, type, path)
      return canRead
        ? []
        : reason('SUM_TYPE_NARROWED', path, `no alternative of the reader accepts the writer's ${type}`)
    })
  }

  #everyBranch(reader: Part, branches: unknown[], path: string): Reason[] {
    const found: Reason[] = []
    for (const branch of branches) {
      const reasons = this.#anyWriterPart(reader, this.#parts(branch), path)
      // A branch with allOf or $ref has several parts, and the reader's branch may need them all.
      const isRead =
        reasons.length === 0 || asList(reader).some((each) => this.schemas(each, branch, path).length === 0)
      if (!isRead) found.push(...reasons)
      if (found.length >= REASONS_MAX) break
    }
    return found
  }

  #index(branches: unknown[]): Branches {
    const listValues = (branch: unknown) => {
      const values = this.#parts(branch).filter(isObject).map(allowedValues).find(Boolean)
      this.#pairs.step(values?.length ?? 0)
      return values
    }
    return this.#branches.getOrInsertComputed(branches, () => new Branches(branches, listValues))
  }

  #anyBranch(branches: unknown[], writer: JsonObject, type: string, path: string, seen = new Set<unknown>()): boolean {
    if (seen.has(branches)) return false
    const inner = new Set(seen).add(branches)
    return this.#index(branches).some(allowedValues(writer), (branch) =>
      this.#parts(branch).every((reader) =>
        Array.isArray(reader)
          ? this.#anyBranch(reader, writer, type, path, inner)
          : this.#keywords({ reader, writer }, [type], path).length === 0
      )
    )
  }

  /** `types` are those that the writer may write. */
  #keywords(pair: Pair<JsonObject>, types: string[], path: string): Reason[] {
    const { reader, writer } = pair
    const accepted = reader.type === undefined ? TYPES : allowedTypes(reader)
    const lost = types.filter(
      (type) => !accepted.includes(type) && !(type === 'integer' && accepted.includes('number'))
    )
    if (lost.length > 0) return reason('TYPE_CHANGED', path, `the reader does not accept ${lost.join(', ')}`)
    const reasons = [...this.#values(pair, path)]
    const keywords = [...types, 'any'].flatMap((type) => UNCHANGEABLE[type] ?? [])
    for (const keyword of this.#options.isProof ? [...keywords, 'format'] : keywords) {
      if (reader[keyword] === undefined || (keyword === 'uniqueItems' && !reader[keyword])) continue
      if (writer[keyword] === undefined)
        reasons.push(...reason(`${upper(keyword)}_ADDED`, path, `only the reader has ${keyword}`))
      else if (!this.#isKept(pair, keyword, path))
        reasons.push(...reason(`${upper(keyword)}_CHANGED`, path, `the reader has a different ${keyword}`))
    }
    if (reader.not !== undefined && this.schemas(writer.not ?? false, reader.not, `${path}/not`).length > 0)
      reasons.push(...reason('NOT_TYPE_EXTENDED', path, 'the reader excludes more'))
    for (const name of types.flatMap((type) => COUNTS[type] ?? [])) reasons.push(...compareCounts(pair, name, path))
    if (types.includes('number') || types.includes('integer')) reasons.push(...compareNumbers(pair, path))
    if (types.includes('array')) reasons.push(...this.#items(pair, path))
    if (types.includes('object')) reasons.push(...this.#properties(pair, path), ...this.#requirements(pair, path))
    return reasons
  }

  /** The same text is not enough, because a `$ref` in it may lead to a changed schema. */
  #isKept({ reader, writer }: Pair<JsonObject>, keyword: string, path: string): boolean {
    const [read, written] = [reader[keyword], writer[keyword]]
    if (WIDENABLE.includes(keyword) && !ENTANGLED.some((each) => each in reader))
      return this.schemas(read, written, path).length === 0
    if (!isObject(read) || !isObject(written)) return isSameJson(read, written)
    return this.schemas(read, written, path).length === 0 && this.schemas(written, read, path).length === 0
  }

  #values({ reader, writer }: Pair<JsonObject>, path: string): Reason[] {
    const read = allowedValues(reader)
    const written = allowedValues(writer)
    if (read === undefined) return []
    if (written === undefined) return reason('ENUM_ADDED', path, 'only the reader has a list of values')
    this.#pairs.step(written.length + (this.#valueKeys.has(reader) ? 0 : read.length))
    const texts = this.#valueKeys.getOrInsertComputed(reader, () => new Set(read.map(valueKey)))
    const missing = written.map(valueKey).filter((each) => !texts.has(each))
    return missing.length === 0
      ? []
      : reason('ENUM_ARRAY_NARROWED', path, `the reader lacks ${missing.slice(0, 10).join(', ')}`)
  }

  #items(pair: Pair<JsonObject>, path: string): Reason[] {
    const [reader, writer] = [pair.reader, pair.writer].map((schema) => ({
      tuple: asList(schema.prefixItems ?? schema.items),
      rest: (Array.isArray(schema.items) ? schema.additionalItems : schema.items) ?? schema.unevaluatedItems ?? true
    }))
    const length = Math.max(reader.tuple.length, writer.tuple.length)
    return Array.from({ length: length + 1 }, (_, at) =>
      this.schemas(
        reader.tuple[at] ?? reader.rest,
        writer.tuple[at] ?? writer.rest,
        `${path}/items${at < length ? `/${at}` : ''}`
      )
    ).flat()
  }

  #properties(pair: Pair<JsonObject>, path: string): Reason[] {
    const [reader, writer] = [pair.reader, pair.writer].map((schema) => ({
      named: asMap(schema.properties),
      patterns: asMap(schema.patternProperties),
      rest: schema.additionalProperties ?? schema.unevaluatedProperties ?? true
    }))
    const schemasFor = ({ named, patterns, rest }: typeof reader, name: string): unknown[] => {
      // Where the writer has both the name and the pattern, each is compared by itself, whether or not they match.
      const matches = (pattern: string) =>
        this.#matches(pattern, { name, isNeeded: !writer.named.has(name) || !writer.patterns.has(pattern) })
      const matching = [...patterns].filter(([pattern]) => matches(pattern)).map(([, schema]) => schema)
      return named.has(name) ? [named.get(name), ...matching] : matching.length > 0 ? matching : [rest]
    }
    const reasons: Reason[] = []
    for (const name of new Set([...reader.named.keys(), ...writer.named.keys()])) {
      this.#pairs.step()
      const at = `${path}/properties/${name}`
      const written = schemasFor(writer, name)
      const found = schemasFor(reader, name).flatMap((schema) => {
        const results = written.map((each) => this.schemas(schema, each, at))
        return results.some((each) => each.length === 0) ? [] : results[0]
      })
      if (found.length > 0 && !writer.named.has(name) && written[0] === true)
        reasons.push(
          ...reason(
            'PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL',
            at,
            'the writer may have any value, because it allows additional properties'
          )
        )
      else if (found.length > 0 && !reader.named.has(name) && reader.rest === false)
        reasons.push(...reason('PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL', at, 'the reader allows no such property'))
      else reasons.push(...found)
    }
    for (const [pattern, schema] of reader.patterns) {
      // A new pattern may match what any other pattern of the writer matches.
      const written = writer.patterns.has(pattern)
        ? [writer.patterns.get(pattern)]
        : [writer.rest, ...writer.patterns.values()]
      reasons.push(...written.flatMap((each) => this.schemas(schema, each, `${path}/patternProperties/${pattern}`)))
    }
    const others = [...writer.patterns].filter(([pattern]) => !reader.patterns.has(pattern)).map(([, schema]) => schema)
    if ([writer.rest, ...others].some((each) => this.schemas(reader.rest, each, path).length > 0))
      reasons.push(...reason('ADDITIONAL_PROPERTIES_NARROWED', path, 'the reader accepts fewer additional properties'))
    return reasons
  }

  #requirements({ reader, writer }: Pair<JsonObject>, path: string): Reason[] {
    const required = new Set(asList(writer.required))
    const properties = asMap(reader.properties)
    const reasons = asList(reader.required)
      .filter(
        (name) => !required.has(name) && (this.#options.isProof || !asMap(properties.get(String(name))).has('default'))
      )
      .flatMap((name) =>
        reason('REQUIRED_ATTRIBUTE_ADDED', path, `only the reader requires ${name}, which has no default`)
      )
    for (const keyword of ['dependencies', 'dependentRequired', 'dependentSchemas']) {
      const written = asMap(writer[keyword])
      for (const [name, needs] of asMap(reader[keyword])) {
        const old = written.get(name)
        const isKept = Array.isArray(needs)
          ? needs.every((each) => asList(old).includes(each))
          : this.schemas(needs, Array.isArray(old) ? true : (old ?? true), path).length === 0
        if (!isKept)
          reasons.push(...reason('DEPENDENCY_EXTENDED', path, `the reader requires more properties alongside ${name}`))
      }
    }
    return reasons
  }

  /** RE2 takes linear time. It throws for a pattern that needs more, which makes the schemas incompatible. */
  #matches(pattern: string, { name, isNeeded }: { name: string; isNeeded: boolean }): boolean {
    this.#pairs.step(1 + (pattern.length * name.length) / 100)
    if (!isNeeded && BEYOND_RE2.test(pattern)) return false
    const compiled = this.#patterns.getOrInsertComputed(pattern, () => RE2JS.compile(pattern))
    return compiled.matcher(name).find()
  }
}

function compareCounts({ reader, writer }: Pair<JsonObject>, name: string, path: string): Reason[] {
  const min = `min${name}`
  const max = `max${name}`
  const least = name === 'Contains' && 'contains' in reader ? 1 : 0
  return [
    ...(Number(reader[min] ?? least) > Number(writer[min] ?? least)
      ? reason(`${upper(min)}_INCREASED`, path, `the reader has a higher ${min}`)
      : []),
    ...(Number(reader[max] ?? Infinity) < Number(writer[max] ?? Infinity)
      ? reason(`${upper(max)}_DECREASED`, path, `the reader has a lower ${max}`)
      : [])
  ]
}

function compareNumbers({ reader, writer }: Pair<JsonObject>, path: string): Reason[] {
  const reasons: Reason[] = []
  for (const [keyword, exclusive, sign] of [
    ['maximum', 'exclusiveMaximum', 1],
    ['minimum', 'exclusiveMinimum', -1]
  ] as const) {
    // Draft 04 has a boolean that makes the other bound exclusive.
    const [read, written] = [reader, writer].map((schema) => {
      const closed = typeof schema[keyword] === 'number' ? sign * schema[keyword] : Infinity
      const open = typeof schema[exclusive] === 'number' ? sign * schema[exclusive] : Infinity
      return { limit: Math.min(closed, open), isOpen: open <= closed || schema[exclusive] === true }
    })
    if (read.limit < written.limit || (read.limit === written.limit && read.isOpen && !written.isOpen))
      reasons.push(
        ...reason(
          `${upper(keyword)}_${sign > 0 ? 'DECREASED' : 'INCREASED'}`,
          path,
          `the reader has a narrower ${keyword}`
        )
      )
  }
  if (
    reader.multipleOf !== undefined &&
    !Number.isInteger(Number((Number(writer.multipleOf) / Number(reader.multipleOf)).toPrecision(14)))
  )
    reasons.push(
      ...reason('MULTIPLE_OF_CHANGED', path, `the writer's numbers need not be multiples of ${reader.multipleOf}`)
    )
  return reasons
}
